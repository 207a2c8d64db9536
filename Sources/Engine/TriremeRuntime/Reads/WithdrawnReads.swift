// The reads of one port whose remote clients have left. The listener and the reactor write it, and the threads that execute read it.
import Synchronization

/// A client that leaves takes its reads to the next replica. If this one still ran them, one bad read could end both ◆.
public final class WithdrawnReads: Sendable {
    private let numbers: Mutex<[Range<UInt64>]> = Mutex([])
    /// No read from this number on is withdrawn, so the usual read takes no lock.
    private let end: Atomic<UInt64> = Atomic(0)
    /// All reads below this number have an outcome. A worker may still hold some, if the reactor has refused them.
    private let refusedEnd: Atomic<UInt64> = Atomic(0)

    func noteRefused(before number: UInt64) { refusedEnd.store(number, ordering: .relaxed) }
    /// - Parameter ranges: all withdrawn reads that have no outcome yet, in rising order.
    func replace(with ranges: [Range<UInt64>]) {
        numbers.withLock { $0 = ranges }
        end.store(ranges.last?.upperBound ?? 0, ordering: .releasing)
    }

    public func contains(_ number: UInt64) -> Bool {
        // In this order, since the listener forgets a withdrawn read once the reactor has refused it.
        number < end.load(ordering: .acquiring) && numbers.withLock { $0.contains { $0.contains(number) } }
            || number < refusedEnd.load(ordering: .relaxed)
    }
}
