// What a machine does beside the replicas while it is measured.

package struct MachineUse: Codable, Sendable {
    package var processors = ProcessorUse()
    package var standstill = MachineStandstill()
    var threads: [ThreadUse] = []

    /// Several machines as one: their processors together, and the one that stood still most.
    static func together(_ all: [MachineUse]) -> MachineUse {
        guard var sum = all.first else { return MachineUse() }
        for use in all.dropFirst() {
            sum.processors.count += use.processors.count
            sum.processors.busy += use.processors.busy
            sum.processors.stolen += use.processors.stolen
            if use.standstill.nanoseconds > sum.standstill.nanoseconds {
                sum.standstill = use.standstill
            }
        }
        return sum
    }
}

/// From its making until ``end()``.
package final class MachineMeter {
    private let processors = ProcessorTimes()
    private let standstill = StandstillMeter()

    private let processes: [Int32]
    private let threads: ThreadTimes

    /// - Parameter processes: those whose threads it measures.
    package init(processes: [Int32]) { (self.processes, threads) = (processes, ThreadTimes(of: processes)) }

    package func end() -> MachineUse {
        MachineUse(
            processors: ProcessorTimes().use(since: processors),
            standstill: standstill?.end() ?? MachineStandstill(),
            threads: ThreadTimes(of: processes).use(since: threads))
    }
}
