// How many commands one host has had for each range. Any thread.
import Synchronization
import TriremeConfiguration

package final class UsageCounter: @unchecked Sendable {
    private let counts: UnsafeMutablePointer<Atomic<UInt32>> = .allocate(capacity: KeyRange.count)

    package init() { for range in 0..<KeyRange.count { (counts + range).initialize(to: Atomic(0)) } }
    deinit { counts.deallocate() }

    package func note(_ range: Int) { counts[range].wrappingAdd(1, ordering: .relaxed) }

    /// Returns the ranges that were used since the last call.
    package func take() -> [(range: Int, commands: UInt32)] {
        (0..<KeyRange.count).compactMap { range in
            counts[range].load(ordering: .relaxed) == 0 ? nil : (range, counts[range].exchange(0, ordering: .relaxed))
        }
    }
}
