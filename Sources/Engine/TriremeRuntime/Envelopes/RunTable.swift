// The table of envelopes at the end of a batch (docs/internals/disk-format.md). A client's thread writes it, and every replica reads it.
import TriremeCore
import TriremeStateMachine

/// Commands in a row that share an envelope, but for their numbers.
public struct EnvelopeRun: Equatable {
    public var envelope: Envelope
    public var count: Int

    @inlinable init(envelope: Envelope, count: Int) { (self.envelope, self.count) = (envelope, count) }
}

/// Reads the runs of an enveloped payload, in the order of their commands. Commands after the last run have no envelope.
///
/// The table grows downwards, so that a client can write it into the far end of a buffer while it fills the near one:
///
///     commands | … | second run | first run | u32 bytes of all runs
///     run:  [u64 deadline] | u64 first number | u64 session | u32 header | [user mark]
///     header:  count (14 bits) | is control | has deadline | last number − oldest unanswered (16 bits)
public struct RunTable {
    static var trailerBytes: Int { 4 }
    @inlinable static var runBytes: Int { 20 }
    @inlinable static var controlBit: UInt32 { 1 << 14 }
    @inlinable static var deadlineBit: UInt32 { 1 << 15 }

    @usableFromInline let base: UnsafeRawPointer
    /// Where the next run ends.
    @usableFromInline var offset: Int
    /// The commands alone.
    public let commands: UnsafeRawBufferPointer
    /// A run made no sense, so ``next()`` has stopped before it.
    @usableFromInline var hasFailed: Bool = false
    public var isMalformed: Bool { hasFailed }

    /// `nil` if the table does not fit into the payload.
    public init?(_ payload: UnsafeRawBufferPointer) {
        guard let base = payload.baseAddress, payload.count >= Self.trailerBytes else { return nil }
        self.base = base
        offset = payload.count - Self.trailerBytes
        let start = offset - Int(base.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
        guard start >= 0 else { return nil }
        commands = UnsafeRawBufferPointer(start: base, count: start)
    }

    @inlinable @inline(__always)
    public mutating func next() -> EnvelopeRun? {
        guard offset > commands.count else { return nil }
        guard offset - Self.runBytes >= commands.count else { return fail() }
        var (header, user) = (base.loadUnaligned(fromByteOffset: offset - 4, as: UInt32.self), UserMark?.none)
        // No run is empty, so a count of 0 stands for a mark.
        if header & 0xFFFF == 0 {
            let first = commands.count + Self.runBytes
            guard let mark = UserMark(endOf: UnsafeRawBufferPointer(start: base + first, count: offset - first)) else {
                return fail()
            }
            offset -= mark.byteCount
            (header, user) = (base.loadUnaligned(fromByteOffset: offset - 4, as: UInt32.self), mark)
        }
        var run = EnvelopeRun(envelope: Envelope(), count: Int(header & (Self.controlBit - 1)))
        run.envelope.session = base.loadUnaligned(fromByteOffset: offset - 12, as: UInt64.self)
        run.envelope.number = base.loadUnaligned(fromByteOffset: offset - 20, as: UInt64.self)
        run.envelope.isControl = header & Self.controlBit != 0
        run.envelope.user = user
        offset -= Self.runBytes
        if header & Self.deadlineBit != 0 {
            guard offset - 8 >= commands.count else { return fail() }
            offset -= 8
            run.envelope.deadline = base.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
        }
        guard run.count > 0, run.envelope.number <= Envelope.numberMaximum else { return fail() }
        let last = run.envelope.number + UInt64(run.count - 1)
        run.envelope.oldestUnanswered = last - min(last, UInt64(header >> 16))
        return run
    }
    @inlinable @inline(__always) mutating func fail() -> EnvelopeRun? {
        (hasFailed, offset) = (true, commands.count)
        return nil
    }

    /// Turns the deadlines of this host's monotonic clock into the agreed time. Both times are microseconds.
    static func convertLocalDeadlines(in payload: UnsafeMutableRawBufferPointer, now: UInt64, agreedTime: UInt64) {
        guard var table = RunTable(UnsafeRawBufferPointer(payload)) else { return }
        while let run = table.next() {
            guard run.envelope.hasLocalDeadline else { continue }
            let sum = (run.envelope.deadline & ~Envelope.localDeadlineBit) &+ agreedTime
            payload.storeBytes(of: max(sum, now + 1) - now, toByteOffset: table.offset, as: UInt64.self)
        }
    }
}

/// Writes the table of one buffer.
public struct RunWriter {
    /// What one call of ``add(_:first:count:end:)`` may need: a run for the commands before, one with a deadline, and the trailer.
    public static var reserveBytes: Int { 2 * RunTable.runBytes + 8 + RunTable.trailerBytes }

    @inline(__always) static func reserveBytes(for envelope: Envelope?) -> Int {
        envelope.map { reserveBytes &+ ($0.user?.byteCount ?? 0) } ?? 0
    }

    /// What each further call may need, if its commands follow those of the call before.
    static var runBytesMaximum: Int { RunTable.runBytes + 8 }

    private var runsBytes = 0
    /// Commands up to the end of the last run.
    private var covered = 0
    private var last = EnvelopeRun(envelope: Envelope(), count: 0)
    /// The distance of the last run's header from the trailer.
    private var lastOffset = 0

    public init() {}

    /// Bytes of the table, with its trailer.
    public var byteCount: Int { runsBytes == 0 ? 0 : runsBytes + RunTable.trailerBytes }

    /// Gives `count` commands from number `first` of the batch on their envelope.
    ///
    /// - Parameter end: where the table ends.
    @inline(__always)
    public mutating func add(_ envelope: Envelope, first: Int, count: Int, end: UnsafeMutableRawPointer) {
        let trailer = end - RunTable.trailerBytes
        if first > covered { begin(Envelope(), count: first - covered, trailer) }
        covered = first + count
        guard continuesLastRun(envelope) else { return begin(envelope, count: count, trailer) }
        last.count += count
        last.envelope.oldestUnanswered = envelope.oldestUnanswered
        writeHeader(trailer)
    }

    /// A run has one oldest unanswered number, which must not retire its own first command.
    private func continuesLastRun(_ envelope: Envelope) -> Bool {
        envelope.session == last.envelope.session && last.count > 0 && envelope.deadline == last.envelope.deadline
            && envelope.user == last.envelope.user && !envelope.isControl && !last.envelope.isControl
            && envelope.oldestUnanswered <= last.envelope.number
            && (envelope.session == 0 || envelope.number == last.envelope.number &+ UInt64(last.count))
    }
    @inline(__always)
    private mutating func begin(_ envelope: Envelope, count: Int, _ trailer: UnsafeMutableRawPointer) {
        last = EnvelopeRun(envelope: envelope, count: count)
        if let user = envelope.user {
            runsBytes += user.byteCount
            user.copy(to: trailer - runsBytes)
        }
        lastOffset = runsBytes + 4
        writeHeader(trailer)
        runsBytes += RunTable.runBytes
        (trailer - runsBytes + 8).storeBytes(of: envelope.session, as: UInt64.self)
        (trailer - runsBytes).storeBytes(of: envelope.number, as: UInt64.self)
        if envelope.deadline != 0 {
            runsBytes += 8
            (trailer - runsBytes).storeBytes(of: envelope.deadline, as: UInt64.self)
        }
        trailer.storeBytes(of: UInt32(truncatingIfNeeded: runsBytes), as: UInt32.self)
    }
    @inline(__always)
    private func writeHeader(_ trailer: UnsafeMutableRawPointer) {
        let envelope = last.envelope
        let distance = envelope.number &+ UInt64(last.count - 1) &- envelope.oldestUnanswered
        let header =
            UInt32(truncatingIfNeeded: last.count) | UInt32(truncatingIfNeeded: distance) << 16
            | (envelope.isControl ? RunTable.controlBit : 0) | (envelope.deadline != 0 ? RunTable.deadlineBit : 0)
        (trailer - lastOffset).storeBytes(of: header, as: UInt32.self)
    }

    /// Moves the table from the end of a buffer to just after its commands. Returns the bytes of both.
    public static func close(_ buffer: UnsafeMutableRawBufferPointer, commandBytes: Int) -> Int {
        let runs = buffer.loadUnaligned(fromByteOffset: buffer.count - RunTable.trailerBytes, as: UInt32.self)
        let table = Int(runs) + RunTable.trailerBytes
        (buffer.baseAddress! + commandBytes).copyMemory(
            from: buffer.baseAddress! + buffer.count - table, byteCount: table)
        return commandBytes + table
    }
}
