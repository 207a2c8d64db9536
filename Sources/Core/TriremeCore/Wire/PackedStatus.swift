// The short form of a status, for clusters of many members (docs/internals/transport.md#control-traffic).

/// Every member gets every other member's status each 5 ms, and a status tells of every lane. So the traffic grows with the square of the members.
/// This form has the same fields. Numbers take only the bytes that they need, and a lane leaves out what equals its received position.
///
/// It stands for the part of a status that comes before the marks, and for all lanes. It depends on no earlier status, so losing one costs nothing.
enum PackedStatus {
    /// Among fewer members, the time to pack would cost more than the bytes do.
    static var leastMembers: Int { 5 }
    /// Set in the status's counter, which stands where the long form has it.
    static var mark: UInt64 { 1 << 63 }
    private static var laneBytesMaximum: Int { 96 }

    /// With the headers of Ethernet, IP and UDP.
    static func usualDatagramBytes(members: Int) -> Int { 170 + 17 * members }

    /// What a lane leaves out.
    private struct Omitted: OptionSet {
        let rawValue: UInt8
        /// It is empty.
        static var received: Self { Self(rawValue: 1) }
        /// Each of these is as in the received position.
        static var durable: Self { Self(rawValue: 2) }
        static var released: Self { Self(rawValue: 4) }
        static var echoGeneration: Self { Self(rawValue: 8) }
    }

    /// Writes what follows the flags. Returns false if the writer has too little room.
    static func encode(_ s: @_addressable StatusMessage, lanes: Int, into w: inout WireWriter) -> Bool {
        let ballots: InlineArray<4, Ballot> = [s.promise, s.votes.ballot, s.suspected, s.sequencing]
        for place in ballots.indices {
            w.put(UInt8(ballots[place] == .none ? 0 : place > 0 && ballots[place] == s.promise ? 1 : 2))
            if ballots[place] != .none, place == 0 || ballots[place] != s.promise { w.put(ballots[place]) }
        }
        let numbers: InlineArray<13, UInt64> = [
            s.votes.first, s.votes.last, s.highestVoted, s.commitIndex, s.executedSlot, s.oldestEntry, s.sentSequence,
            s.firstProposed, s.lastProposed, s.anyFrom, UInt64(s.waitedForData), UInt64(s.decideMicroseconds),
            UInt64(s.decideSamples),
        ]
        for place in numbers.indices { w.put(short: numbers[place]) }
        w.put(UInt8(lanes))
        for lane in 0..<lanes {
            guard w.remaining >= laneBytesMaximum else { return false }
            let (received, durable, released, echo) = (
                s.received[lane], s.durable[lane], s.released[lane], s.echoes[lane]
            )
            var omitted: Omitted = []
            if received == .empty { omitted.insert(.received) }
            if durable == received { omitted.insert(.durable) }
            if released == received.sequence { omitted.insert(.released) }
            if echo.generation == received.generation { omitted.insert(.echoGeneration) }
            w.put(omitted.rawValue)
            if !omitted.contains(.received) { w.put(short: received) }
            if !omitted.contains(.durable) { w.put(short: durable) }
            if !omitted.contains(.released) { w.put(short: released) }
            if !omitted.contains(.echoGeneration) { w.put(short: echo.generation) }
            w.put(short: echo.counter)
        }
        return true
    }

    /// Returns the number of lanes, which is at least `members` unless the reader has failed.
    static func decode(_ r: inout WireReader, members: Int, into s: UnsafeMutablePointer<StatusMessage>) -> Int {
        func ballot(_ r: inout WireReader, promise: Ballot) -> Ballot {
            let form: UInt8 = r.take()
            if form > 2 { r.fail() }
            return form == 2 ? r.takeBallot() : form == 1 ? promise : .none
        }
        let promise = ballot(&r, promise: .none)
        s.pointee.promise = promise
        s.pointee.votes.ballot = ballot(&r, promise: promise)
        s.pointee.suspected = ballot(&r, promise: promise)
        s.pointee.sequencing = ballot(&r, promise: promise)
        s.pointee.votes.first = r.takeShort()
        s.pointee.votes.last = r.takeShort()
        s.pointee.highestVoted = r.takeShort()
        s.pointee.commitIndex = r.takeShort()
        s.pointee.executedSlot = r.takeShort()
        s.pointee.oldestEntry = r.takeShort()
        s.pointee.sentSequence = r.takeShort()
        s.pointee.firstProposed = r.takeShort()
        s.pointee.lastProposed = r.takeShort()
        s.pointee.anyFrom = r.takeShort()
        s.pointee.waitedForData = r.takeShortHalf()
        s.pointee.decideMicroseconds = r.takeShortHalf()
        s.pointee.decideSamples = r.takeShortHalf()
        let lanes = Int(r.take(UInt8.self))
        guard (members...Limits.members).contains(lanes) else {
            r.fail()
            return 0
        }
        for lane in 0..<lanes {
            let omitted = Omitted(rawValue: r.take())
            if omitted.rawValue > 15 { r.fail() }
            let received = omitted.contains(.received) ? .empty : r.takeShortPosition()
            s.pointee.received[lane] = received
            s.pointee.durable[lane] = omitted.contains(.durable) ? received : r.takeShortPosition()
            s.pointee.released[lane] = omitted.contains(.released) ? received.sequence : r.takeShort()
            let generation = omitted.contains(.echoGeneration) ? received.generation : r.takeShortGeneration()
            s.pointee.echoes[lane] = StatusNumber(generation, r.takeShort())
        }
        return lanes
    }
}

extension WireWriter {
    /// Seven bits in each byte, lowest first. The top bit says that another byte follows.
    @inline(__always) fileprivate mutating func put(short number: UInt64) {
        var rest = number
        while rest >= 0x80 {
            put(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        put(UInt8(rest))
    }
    @inline(__always) fileprivate mutating func put(short generation: Generation) {
        put(short: UInt64(generation.epoch))
        put(short: UInt64(generation.counter))
    }
    @inline(__always) fileprivate mutating func put(short position: Position) {
        put(short: position.generation)
        put(short: position.sequence)
        put(position.digest)
    }
}

extension WireReader {
    @inline(__always) fileprivate mutating func takeShort() -> UInt64 {
        var (number, shift): (UInt64, UInt64) = (0, 0)
        while true {
            let byte: UInt8 = take()
            number |= UInt64(byte & 0x7F) &<< shift
            if shift == 63, byte > 1 { fail() }
            guard byte >= 0x80, !failed else { return number }
            shift += 7
        }
    }
    @inline(__always) fileprivate mutating func takeShortHalf() -> UInt32 {
        let number = takeShort()
        if number > UInt32.max { fail() }
        return UInt32(truncatingIfNeeded: number)
    }
    @inline(__always) fileprivate mutating func takeShortGeneration() -> Generation {
        Generation(epoch: takeShortHalf(), counter: takeShortHalf())
    }
    @inline(__always) fileprivate mutating func takeShortPosition() -> Position {
        let position = Position(takeShortGeneration(), takeShort(), digest: take())
        if position.isEmpty && position != .empty { fail() }
        return position
    }
}
