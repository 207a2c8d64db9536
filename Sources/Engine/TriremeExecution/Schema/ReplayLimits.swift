// Which batches a program has the code for (PROTOCOL §21). Pure.
import TriremeSchema

struct ReplayLimits {
    let oldestVersion: Int
    /// Set where a valid command may not decode.
    var rules: SchemaRules?
    /// The cluster has begun with another state than this program does, and no snapshot has replaced this program's yet.
    var lacksStart: Bool = false

    @inline(__always) func mayRefuse(version: Int) -> Bool { version < oldestVersion || rules != nil || lacksStart }

    /// Why the program cannot execute a batch as the others did ◆, and the remedy.
    ///
    /// - Parameter isTimerDue: a batch without commands runs the service's code only for timers and for the ends of sessions.
    func obstacle(to job: ExecutionJob, isTimerDue: @autoclosure () -> Bool) -> String? {
        let remedy = "start the program that has it, and remove it when every member has a later snapshot"
        if lacksStart {
            return
                "slot \(job.slot) follows from the cluster's initial state, a part of which this program has removed: \(remedy)"
        }
        if job.version < oldestVersion, job.count > 0 || job.endsSessions || isTimerDue() {
            return
                "slot \(job.slot) needs the code of version \(job.version), and this program's oldestVersion is \(oldestVersion): \(remedy)"
        }
        guard let rules else { return nil }
        let batch = job.commands(job.payload, count: job.count, origins: job.origins)
        var commands = batch.commands
        while let command = commands.next() {
            guard let path = command.withUnsafeBytes(rules.obstacle) else { continue }
            return "slot \(job.slot) has a valid command with \(path), which this program has removed: \(remedy)"
        }
        return nil
    }

    static func misfit(oldestVersion: Int, inForce version: Int) -> String? {
        guard version < oldestVersion else { return nil }
        return
            "its oldestVersion is \(oldestVersion), and version \(version) is in force: run a release that has both on every member first"
    }
}
