// What a start says when the process before ended inside the state machine.
import TriremeCore
import TriremeRuntime

package enum CrashReport {
    package static func sentence(_ call: MachineCall, directory: String) -> Sentence {
        guard call.kind != .agent else {
            return "agent: the last process ended in an agent's call; if it trapped there, fix the agent"
        }
        let found = "state machine: the last process ended in \(call.text)"
        if call.kind == .fire || call.kind == .sessionEnded {
            return
                "\(found). If it trapped there, fix the state machine, and start all replicas with the fix: nothing is lost. Recovering before "
                + "that slot does not help, since the \(call.kind == .fire ? "timer would fire" : "session would end") again"
        }
        guard call.kind == .apply else { return "\(found); if it trapped there, fix the state machine" }
        let quoted = "'" + directory.replacing("'", with: "'\\''") + "'"
        return
            "\(found). If a command made it trap, every start traps again until the state machine is fixed. To see the commands, run: trireme log "
            + "inspect \(quoted) --lane \(call.lane) --batch \(call.batch). To go on without them, use \(.recoverBefore) \(call.slot)"
    }
}
