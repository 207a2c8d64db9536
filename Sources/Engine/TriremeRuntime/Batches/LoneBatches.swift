// Which own batches travel as lone ones, and when such a batch is overdue (PROTOCOL §4, lone batches). Pure: time is a value, in nanoseconds.
import TriremeCore

/// A lone batch has no receipt, so its loss costs more. After each setback, more batches take the usual way.
package struct LoneBatches {
    /// How long the origin waits for its batch to come back from the sequencer, beyond the round trip.
    private static var returnNanoseconds: UInt64 { 1_000_000 }
    /// Over longer distances the saved turns do not matter, and the detour does.
    private static var roundTripMaximum: UInt64 { 1_000_000 }
    /// One of so many batches takes the usual way, so that the transport keeps measuring its paths.
    private static var usualEvery: UInt64 { 64 }
    private static var penalties: ClosedRange<Int> { 2...1_024 }
    /// The others tell their positions too rarely for a smaller limit.
    private static var leastUnacknowledged: Int { 16 }

    /// With more in flight, the CPUs or the disks are the limit, and the transport has to pace the batches.
    private static var inFlightMaximum: UInt64 { 8 }

    /// The first batches show how long a decision takes.
    private var usualLeft: Int
    private var penalty: Int = Self.penalties.lowerBound
    private let isAllowed: Bool
    private let isEager: Bool
    /// From the first to the last own batch that has travelled only as a lone one. Some may be executed by now.
    package private(set) var sequences: ClosedRange<UInt64>?
    /// The last batch that has left as a lone one, also after a setback. Its cut and its votes have no receipts.
    package private(set) var lastSent: UInt64 = 0
    /// When the next of them should be back from the sequencer; `.max` once all are.
    package private(set) var dueAt: UInt64 = .max
    private var timeout: UInt64 = 0
    private var index: LogIndex = 0
    private var sequencer: ReplicaID?

    package init(_ settings: EngineSettings) {
        isEager = settings.prefersLoneBatches
        isAllowed = isEager || settings.unacknowledgedBatches >= Self.leastUnacknowledged
        usualLeft = isEager ? 0 : 16
    }

    /// Called for each own batch. Returns whether its size and the load let it travel as a lone one.
    ///
    /// - Parameter inFlight: own batches, with this one.
    package mutating func admits(_ batch: BatchDescriptor, inFlight: UInt64, roundTrip: UInt64) -> Bool {
        if let sequences, sequences.upperBound + inFlight <= batch.sequence { (self.sequences, dueAt) = (nil, .max) }
        // A multicast batch overtakes a lone one, so the two kinds should not alternate.
        if inFlight > Self.inFlightMaximum || batch.payloadBytes > LoneBatch.payloadBytesMaximum {
            usualLeft = max(usualLeft, 3)
        }
        usualLeft = max(0, usualLeft - 1)
        return isAllowed && usualLeft == 0 && batch.count > 0 && batch.sequence % Self.usualEvery != 0
            && (isEager || roundTrip <= Self.roundTripMaximum)
    }

    /// - Parameters:
    ///   - index: of the batch's record in the log.
    ///   - roundTrip: to the sequencer; `nil` at the sequencer.
    package mutating func noteSent(
        _ sent: UInt64, to sequencer: ReplicaID, index: LogIndex, roundTrip: UInt64?, now: UInt64
    ) {
        assert(sent > sequences?.upperBound ?? 0, "a lone batch was sent twice")
        lastSent = sent
        (sequences, self.index, self.sequencer) = ((sequences?.lowerBound ?? sent)...sent, index, sequencer)
        penalty = max(Self.penalties.lowerBound, penalty - penalty / 16 - 1)
        guard let roundTrip else { return }
        timeout = roundTrip + Self.returnNanoseconds
        dueAt = min(dueAt, now + timeout)
    }

    /// Whether a batch is late, or has gone to a member that orders no more.
    package func isOverdue(sequencer present: @autoclosure () -> ReplicaID?, now: UInt64) -> Bool {
        dueAt != .max && (now >= dueAt || present() != sequencer)
    }

    /// If the sequencer lacks an earlier batch, it requests that.
    package mutating func noteReturn(of returned: UInt64, now: UInt64) {
        guard let sequences, sequences.contains(returned), dueAt != .max else { return }
        dueAt = returned == sequences.upperBound ? .max : now + timeout
    }

    /// Whether the log has nothing to write but the last batch, which then shares a write with its vote.
    package func holdsWrite(appended: LogIndex, durable: LogIndex) -> Bool {
        dueAt != .max && appended == index && durable + 1 == index
    }

    /// A datagram seems lost. Returns the batches that have to be multicast now.
    package mutating func noteSetback(executed: UInt64) -> Range<UInt64> {
        guard let lost = sequences.take() else { return 0..<0 }
        (usualLeft, dueAt) = (max(usualLeft, penalty), .max)
        if !isEager { penalty = min(4 * penalty, Self.penalties.upperBound) }
        return Range(lost).clamped(to: executed + 1 ..< .max)
    }
}
