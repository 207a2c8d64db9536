// The time after which a command must not be executed.

/// A command is executed only if the agreed time of its batch (``CommandBatch/timestamp``) is not after its deadline. Otherwise every replica
/// skips it, and its client gets ``TriremeError/Code/expired``.
public struct Deadline: Sendable, Equatable {
    /// Microseconds of the agreed time, or with ``localBit`` of this host's monotonic clock.
    package let word: UInt64
    package static var localBit: UInt64 { 1 << 63 }

    package init(word: UInt64) { self.word = word }

    /// So long from now. The replica turns that into the agreed time, so a wrong wall clock on this host does not matter.
    ///
    /// It counts from this call, also for a retry. It has no meaning on another host.
    public static func after(_ duration: Duration) -> Deadline {
        guard duration > .zero else { return .at(0) }
        return Deadline(
            word: localBit | (monotonicNanoseconds() + duration.wholeNanoseconds) / 1_000)
    }
    /// At an agreed time, in microseconds since 1970 (``Replica/agreedTime``).
    public static func at(_ timestamp: UInt64) -> Deadline {
        Deadline(word: min(max(1, timestamp), localBit - 1))
    }
}
