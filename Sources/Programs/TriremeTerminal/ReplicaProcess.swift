// A replica's process, wherever it runs.
import Glibc

package protocol ReplicaProcess: AnyObject {
    /// What messages call it.
    var name: String { get }
    var isRunning: Bool { get }
    /// How it ended, and where to look for the reason.
    var ending: String { get }
    /// Processor time that it has used so far.
    var cpuNanoseconds: UInt64 { get }
    /// Physical memory that it uses now.
    var residentBytes: UInt64 { get }
    /// Sends a signal, unless it has ended; 0 is none.
    func send(_ signal: Int32)
}

extension ChildProcess: ReplicaProcess {
    package var ending: String { "\(end?.description ?? "ended"); \(end?.advice ?? "see its message above")" }
}

extension [any ReplicaProcess] {
    /// Ends all: politely first, by force after `patience`.
    package func end(signal: Int32 = SIGTERM, patienceMilliseconds: Int) {
        for child in self { child.send(signal) }
        var waited = 0
        while contains(where: \.isRunning), waited < patienceMilliseconds {
            usleep(10_000)
            waited += 10
        }
        for child in self { child.send(SIGKILL) }
        for child in self where child.isRunning {
            for _ in 0..<500 where child.isRunning { usleep(10_000) }
        }
    }
}
