// Numbers the digests that a host asks for, and hands them out in that order. The reactor's thread.
import TriremeRuntime

struct DigestQueue {
    /// Waking a thread takes longer than such a digest.
    private static let quickNanoseconds: UInt64 = 20_000

    private let digests: StateDigests
    private(set) var lastNumber: UInt64 = 0
    /// Digests that the executing threads are done with, oldest first. Another thread may still add to them.
    private var begun: [(number: UInt64, events: UInt64, digest: TimedDigest)] = []
    private var lastNanoseconds: UInt64 = 0

    init(_ digests: StateDigests) { self.digests = digests }

    var count: Int { begun.count }
    /// Whether the next one is best computed without a worker.
    var isNextQuick: Bool { begun.isEmpty && lastNanoseconds <= Self.quickNanoseconds }

    mutating func takeNumber() -> UInt64 {
        lastNumber += 1
        return lastNumber
    }
    mutating func append(_ digest: TimedDigest, number: UInt64, eventSum: UInt64) {
        precondition(number > begun.last?.number ?? 0 && number <= lastNumber, "a digest is out of order")
        begun.append((number, eventSum, digest))
    }
    /// Returns the oldest one, if it is complete.
    mutating func take() -> TimedDigest? {
        guard let (number, events, part) = begun.first, var digest = digests.finish(number, begun: part) else {
            return nil
        }
        begun.removeFirst()
        (lastNanoseconds, digest.events) = (digest.nanoseconds, events)
        return digest
    }
    /// Another state replaces this one.
    mutating func removeAll() {
        begun = []
        digests.forget()
    }
}
