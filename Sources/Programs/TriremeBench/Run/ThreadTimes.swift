// How busy each thread of some processes is. One thread can be the bottleneck while most CPUs idle.
import CTrireme
import Glibc
import TriremeCLISupport
import TriremePlacement

package struct ThreadUse: Codable, Sendable {
    /// Its process' place in the list of those that were measured.
    let process: Int
    package var name: String
    /// The part of the time in which it ran.
    package var share: Double

    package init(process: Int = 0, name: String, share: Double) {
        (self.process, self.name, self.share) = (process, name, share)
    }

    var executes: Bool { name.contains("-exec-") }

    /// A thread that polls runs all the time, so the replica's counters have to tell how much of that was work.
    ///
    /// - Parameter executing: the shares of all execution threads together. Each is taken to have done its part of their work.
    package func working(inReplica id: Int, _ counted: Counted, executing: Double, seconds: Double) -> ThreadUse {
        if name == "trireme-\(id)" {
            return ThreadUse(
                name: "the reactor of replica \(id)",
                share: max(0, share - Double(counted["pollNanoseconds"]) / 1e9 / seconds))
        }
        guard executes else {
            return ThreadUse(name: "the thread \(name) of replica \(id)", share: share)
        }
        let each = Double(counted["executionNanoseconds"]) / Double(max(1, counted["timedCommands"]))
        let work = each * Double(counted["executedCommands"]) / 1e9 / seconds * share / max(executing, 1e-9)
        return ThreadUse(name: "an execution thread of replica \(id)", share: min(share, work))
    }
}

struct ThreadTimes {
    private let nanoseconds: UInt64 = trm_monotonic_nanoseconds()
    /// By the thread's id, with ticks of the kernel in place of a share.
    private var threads: [String: ThreadUse] = [:]

    init(of processes: [Int32]) {
        for (place, process) in processes.enumerated() {
            for id in KernelFiles.here.names(in: "/proc/\(process)/task") {
                guard let line = KernelFiles.here.text("/proc/\(process)/task/\(id)/stat"),
                    let open = line.firstIndex(of: "("),
                    let close = line.lastIndex(of: ")")
                else { continue }
                // The time in user space and in the kernel are the 12th and 13th fields after the name.
                let ticks = line[close...].split(separator: " ").dropFirst(12).prefix(2).compactMap { Double($0) }
                threads[id] = ThreadUse(
                    process: place, name: String(line[open..<close].dropFirst()), share: ticks.reduce(0, +))
            }
        }
    }

    func use(since earlier: ThreadTimes) -> [ThreadUse] {
        let ticks = Double(nanoseconds - earlier.nanoseconds + 1) / 1e9 * Double(sysconf(Int32(_SC_CLK_TCK)))
        return threads.map { id, thread in
            ThreadUse(
                process: thread.process, name: thread.name,
                share: min(1, (thread.share - (earlier.threads[id]?.share ?? 0)) / ticks))
        }
    }
}
