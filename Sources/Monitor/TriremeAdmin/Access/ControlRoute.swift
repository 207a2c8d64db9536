// POST /control: how `trireme member` and `trireme backup` reach a replica from another host.
import Synchronization
import Trireme
import TriremeControl
import TriremeCore

package final class ControlRoute: Sendable {
    private struct State {
        weak var control: (any Control)?
    }
    private let gate: AdminGate
    private let absence: String
    /// Tells this process from its successor, and from other replicas behind one load balancer.
    private let process: String = String(UInt64.random(in: 0 ... .max), radix: 16)
    private let state: Mutex<State> = Mutex(State())

    /// - Parameter absence: says why nothing is attached.
    package init(gate: AdminGate, absence: String) {
        self.gate = gate
        self.absence = absence
    }

    convenience init(gate: AdminGate, wording: Wording, isOperable: Bool) {
        let absence =
            if wording != .command, !isOperable {
                "this embedded replica takes no commands: set operable in its configuration, and restart it"
            } else {
                "the replica is starting or ending: try again when it is ready"
            }
        self.init(gate: gate, absence: absence)
    }

    /// It does not keep `control` alive.
    package func attach(_ control: any Control) { state.withLock { $0.control = control } }

    package func answer(_ request: AdminRequest) async -> AdminAnswer {
        func refusal(_ status: Int, _ sentence: String) -> AdminAnswer { .text(sentence + "\n", status: status) }
        guard gate.usesTLS, let caller = request.caller, let name = caller.name else {
            let missing = (gate.usesTLS ? [] : ["tls"]) + (gate.needsUsers ? [] : ["usersFile"])
            return refusal(
                404,
                "this replica takes no commands from other hosts: set \(missing.joined(separator: " and ")) in its cluster file, or use --data on its host"
            )
        }
        // A browser adds the credentials that it remembers to a request from any site.
        guard let wanted = request.headers.first(name: AdminProtocol.controlHeader),
            !request.headers.contains(name: "Origin")
        else { return refusal(403, "browsers cannot send commands here: use trireme member or trireme backup") }
        guard wanted == AdminProtocol.anyProcess || wanted == process else {
            return refusal(
                409,
                "another process answers at this address now: the replica has restarted, or the address is a load balancer's; ask one replica at its own address"
            )
        }
        guard request.body.count <= AdminRequest.bodyBytesMaximum, request.body.allSatisfy({ (32..<127).contains($0) })
        else {
            return refusal(400, "a request is one line of at most \(AdminRequest.bodyBytesMaximum) ASCII characters")
        }
        guard let control = state.withLock({ $0.control }) else { return refusal(503, absence) }
        let line = String(decoding: request.body, as: UTF8.self)
        guard caller.mayAdminister || control.onlyReads(line) else {
            gate.refusals.note(.notPermitted, from: request.peer, detail: "user \(name)")
            return refusal(403, "the user \(name) lacks the permission administer: name a user who has it")
        }
        let answer: AdminAnswer
        do {
            answer =
                switch try await control.answer(line, from: "user \(name) at \(request.peer)") {
                case .line(let line): .text(line + "\n")
                case .stream(let stream): .stream(stream)
                }
        } catch {
            answer = refusal(409, "\(error)")
        }
        return answer.with(AdminProtocol.controlHeader, process)
    }
}
