// The replicas' counters at one moment, and what was counted between two.
import TriremeCLISupport
import TriremeReports
import TriremeRuntime

package struct CountersSum: Sendable {
    private var replicas: [[(name: String, value: UInt64)]]

    package init() { replicas = [] }
    package init(_ readers: [CountersReader]) { replicas = readers.map(\.entries) }
    init(_ run: BenchRun) { self.init(run.counters) }

    /// What these replicas counted since `earlier`, added up; of peaks the highest.
    package func counted(since earlier: CountersSum, by chosen: [Int]) -> Counted {
        var counted = Counted()
        for replica in chosen where replica < replicas.count && replica < earlier.replicas.count {
            for (now, then) in zip(replicas[replica], earlier.replicas[replica]) {
                switch CounterRow.kind(of: now.name) {
                case .count: counted.add(now.name, now.value &- then.value)
                case .peak: counted.raise(now.name, to: now.value)
                // Reports have always had these two.
                case .gauge where ["batchesAwaitingCopies", "isProven"].contains(now.name):
                    counted.add(now.name, now.value)
                // Differences of them mean nothing.
                case .gauge: break
                }
            }
        }
        return counted
    }
}
