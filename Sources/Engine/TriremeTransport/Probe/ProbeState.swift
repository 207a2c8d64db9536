// Which members hear this replica's multicast, found out by asking (issue's start-up probe). Pure: the caller sends what
// is due and reports what came; time is a value, in nanoseconds. One thread.
import TriremeCore

/// The ways by which a probe travels. Data and control go to different multicast groups, and a switch may forward one
/// and not the other, so both are tried.
public enum ProbeWay: UInt8, CaseIterable, Sendable {
    case controlMulticast = 0
    case dataMulticast = 1
    case unicast = 2
}

/// "Do you hear me?" One number goes out by all three ways.
public struct Probe: Equatable, Sendable {
    public static let bytes = 24
    /// Names one run of the sender: numbers start at 1 in each.
    public var boot: UInt64
    public var number: UInt64
    public var way: ProbeWay
    /// Whether the sender answers ``PathQuestion``s. Those of the first release don't, and leave this and the next field 0.
    public var answersPaths: Bool
    /// Whether the sender reads datagrams with several messages.
    public var readsSeveral: Bool
    /// Whether the sender also reads those that follow a batch.
    public var readsBehindBatches: Bool
    /// Bit i: the sender no longer hears what member i multicasts.
    public var deafTo: UInt16

    public init(
        boot: UInt64, number: UInt64, way: ProbeWay, answersPaths: Bool = false, readsSeveral: Bool = false,
        readsBehindBatches: Bool = false, deafTo: UInt16 = 0
    ) {
        self.boot = boot
        self.number = number
        self.way = way
        self.answersPaths = answersPaths
        self.readsSeveral = readsSeveral
        self.readsBehindBatches = readsBehindBatches
        self.deafTo = deafTo
    }
    public init?(reading body: RawSpan) {
        guard body.byteCount == Self.bytes, let way = ProbeWay(rawValue: body.byte(16)) else { return nil }
        self.init(
            boot: body.word64(0), number: body.word64(8), way: way, answersPaths: body.byte(17) & 1 != 0,
            readsSeveral: body.byte(17) & 2 != 0, readsBehindBatches: body.byte(17) & 4 != 0, deafTo: body.word16(18))
    }
    public func write(to bytes: UnsafeMutableRawPointer) {
        bytes.store(boot, at: 0)
        bytes.store(number, at: 8)
        let able: UInt64 = (answersPaths ? 1 : 0) | (readsSeveral ? 2 : 0) | (readsBehindBatches ? 4 : 0)
        bytes.store(UInt64(way.rawValue) | able << 8 | UInt64(deafTo) << 16, at: 16)
    }
}

/// "The last that I heard of you", by each way; 0 for nothing.
public struct ProbeReply: Equatable, Sendable {
    public static let bytes = 32
    public var boot: UInt64
    public var heard: InlineArray<3, UInt64>

    public init(boot: UInt64, heard: InlineArray<3, UInt64>) {
        self.boot = boot
        self.heard = heard
    }
    public init?(reading body: RawSpan) {
        guard body.byteCount == Self.bytes else { return nil }
        self.init(boot: body.word64(0), heard: [body.word64(8), body.word64(16), body.word64(24)])
    }
    public func write(to bytes: UnsafeMutableRawPointer) {
        bytes.store(boot, at: 0)
        for way in 0..<3 { bytes.store(heard[way], at: 8 + 8 * way) }
    }
    var lacksUnicast: Bool {
        let (multicast, unicast) = (
            heard[Int(ProbeWay.controlMulticast.rawValue)], heard[Int(ProbeWay.unicast.rawValue)]
        )
        return multicast - min(multicast, unicast) >= ProbeState.lossesInRow
    }
    public static func == (a: Self, b: Self) -> Bool {
        a.boot == b.boot && a.heard[0] == b.heard[0] && a.heard[1] == b.heard[1] && a.heard[2] == b.heard[2]
    }
}

public struct ProbeState: ~Copyable, Sendable {
    private let pinned = Pinned()
    /// What is known of the way from this replica to a peer.
    public enum Reach: UInt8, Sendable { case unknown, multicast, unicast }

    /// Probes follow one another this fast while something is unknown.
    /// Losses are judged by the numbers that a reply names, and never by the clock. So no interval here depends on the round trip.
    public static let fastNanoseconds: UInt64 = 20_000_000
    /// … and this slowly for ever after, so that a path that breaks or heals is noticed.
    public static let slowNanoseconds: UInt64 = 1_000_000_000
    /// A reply waits for the copies that came by the other ways.
    public static let replyNanoseconds: UInt64 = 2_000_000
    /// Fast probes after a start, and after a peer's: half a second. A member that is down is not called for louder.
    public static let fastRounds = 25
    /// Probes in a row that a way must lose to count as dead. Single ones are lost under load.
    public static let lossesInRow: UInt64 = 3
    /// A replica that is late itself reads what came by unicast before a long queue of multicast. So it does not say that a way is dead by which it
    /// heard something within this time.
    public static let lateNanoseconds: UInt64 = 2_500_000_000
    /// A probe that is so late shows that this replica did not run.
    private static let pauseNanoseconds: UInt64 = 250_000_000

    private struct Peer {
        /// Newest number that a reply named.
        var answered: UInt64 = 0
        var boot: UInt64 = 0
        var heard: InlineArray<3, UInt64> = InlineArray(repeating: 0)
        var heardAt: InlineArray<3, UInt64> = InlineArray(repeating: 0)
        var replyAt = UInt64.max
    }

    private var others: UInt16
    private let me: UInt16
    public let boot: UInt64
    /// Members that say that they no longer hear this replica's multicast. Until it is known what reaches them, control messages go to them
    /// both ways, so that nobody is suspected meanwhile.
    public private(set) var doubtful: UInt16 = 0
    /// Members that have not said that they read datagrams with several messages.
    public private(set) var singly: UInt16
    /// Members that have not said that they read control messages behind a batch.
    public private(set) var apart: UInt16
    /// Members that are reached by unicast only: bit i for member i.
    public private(set) var unicastMembers: UInt16 = 0
    /// Members that have answered what came by multicast.
    private var hearing: UInt16 = 0
    /// Members that wait for a reply.
    private var asking: UInt16 = 0
    /// Until then this replica counts as late, since it has paused.
    private var lateUntil: UInt64 = 0
    private var number: UInt64 = 0
    private var probeAt: UInt64
    private var interval = Self.fastNanoseconds
    private var roundsLeft = Self.fastRounds
    private var peers: InlineArray<16, Peer> = InlineArray(repeating: Peer())

    /// `members`: bit i for member i. `boot` differs from that of any earlier run of this replica.
    public init(me: ReplicaID, members: UInt16, boot: UInt64, now: UInt64) {
        self.me = 1 << UInt16(me.rawValue)
        others = members & ~self.me
        singly = others
        apart = others
        self.boot = boot
        probeAt = now
    }

    /// The other members have changed. Nothing is known of a new one.
    public mutating func follow(others next: UInt16, now: UInt64) {
        let (kept, added) = (others & next, next & ~others)
        for member in MemberSet(bits: others ^ next) { peers[member.index] = Peer() }
        (singly, apart) = (singly & kept | added, apart & kept | added)
        (doubtful, unicastMembers, hearing, asking) = (
            doubtful & kept, unicastMembers & kept, hearing & kept, asking & kept
        )
        others = next
        hurry(now: now)
    }

    public func reach(of peer: ReplicaID) -> Reach {
        let bit: UInt16 = 1 << UInt16(peer.rawValue)
        return unicastMembers & bit != 0 ? .unicast : hearing & bit != 0 ? .multicast : .unknown
    }

    /// Members that multicast is for; an unknown one may well hear it.
    public var multicastMembers: UInt16 { others & ~unicastMembers }

    /// When ``probeDue(now:)`` or ``replyDue(now:)`` will have something.
    public var deadline: UInt64 {
        var least = others == 0 ? UInt64.max : probeAt
        var left = asking
        while left != 0 {
            least = min(least, peers[left.trailingZeroBitCount].replyAt)
            left &= left - 1
        }
        return least
    }

    /// The number to send now by every way, to every member.
    public mutating func probeDue(now: UInt64) -> (boot: UInt64, number: UInt64)? {
        guard others != 0, now >= probeAt else { return nil }
        if now - probeAt >= Self.pauseNanoseconds { notePause(now: now) }
        number += 1
        let unknown = others & ~(unicastMembers | hearing)
        if roundsLeft > 0, unknown | doubtful != 0 || number <= Self.lossesInRow {
            roundsLeft -= 1
            interval = Self.fastNanoseconds
        } else {
            interval = min(interval * 2, Self.slowNanoseconds)
        }
        probeAt = now + interval
        return (boot, number)
    }

    /// Its sockets may have dropped multicast meanwhile, which says nothing of the switch.
    private mutating func notePause(now: UInt64) {
        lateUntil = now + Self.lateNanoseconds
        for index in peers.indices {
            for way in 0..<2 where probeAt < peers[index].heardAt[way] + Self.lateNanoseconds {
                peers[index].heardAt[way] = now
            }
        }
    }

    /// A reply to send now, by unicast.
    ///
    /// - Parameter isLate: whether this replica's processors, or its buffers, are too few at present.
    public mutating func replyDue(now: UInt64, isLate: Bool = false) -> (to: ReplicaID, reply: ProbeReply)? {
        var left = asking
        while left != 0 {
            let index = left.trailingZeroBitCount
            left &= left - 1
            guard peers[index].replyAt <= now else { continue }
            peers[index].replyAt = .max
            asking &= ~(1 << UInt16(index))
            var reply = ProbeReply(boot: peers[index].boot, heard: peers[index].heard)
            for way in 0..<2
            where (isLate || now < lateUntil) && reply.heard[way] > 0
                && now < peers[index].heardAt[way] + Self.lateNanoseconds
            {
                reply.heard[way] = max(reply.heard[0], reply.heard[1], reply.heard[2])
            }
            return (ReplicaID(index), reply)
        }
        return nil
    }

    public mutating func received(_ probe: Probe, from peer: ReplicaID, now: UInt64) {
        guard others & (1 << UInt16(peer.rawValue)) != 0 else { return }
        if peers[peer.index].boot != probe.boot {
            // A late probe of an earlier run may come in between; the next one of the present run puts it right.
            peers[peer.index].boot = probe.boot
            peers[peer.index].heard = InlineArray(repeating: 0)
            startFast(now: now)
        }
        let bit: UInt16 = 1 << UInt16(peer.rawValue)
        if probe.deafTo & me == 0 {
            doubtful &= ~bit
        } else if doubtful & bit == 0 {
            doubtful |= bit
            hurry(now: now)
        }
        if probe.readsSeveral { singly &= ~bit } else { singly |= bit }
        if probe.readsBehindBatches { apart &= ~bit } else { apart |= bit }
        let way = Int(probe.way.rawValue)
        peers[peer.index].heardAt[way] = now
        peers[peer.index].heard[way] = max(peers[peer.index].heard[way], probe.number)
        peers[peer.index].replyAt = min(peers[peer.index].replyAt, now + Self.replyNanoseconds)
        asking |= bit
    }

    public mutating func received(_ reply: ProbeReply, from peer: ReplicaID, now: UInt64) {
        let byMulticast = min(reply.heard[0], reply.heard[1])
        let newest = max(reply.heard[0], reply.heard[1], reply.heard[2])
        let bit: UInt16 = 1 << UInt16(peer.rawValue)
        guard others & bit != 0, reply.boot == boot, newest <= number, newest > peers[peer.index].answered else {
            return
        }
        peers[peer.index].answered = newest
        if byMulticast > 0, newest - byMulticast < Self.lossesInRow {
            hearing |= bit
            unicastMembers &= ~bit
        } else if newest >= Self.lossesInRow, newest - reply.heard[2] < Self.lossesInRow {
            // Unicast takes multicast's place only where it does arrive.
            unicastMembers |= bit
            hearing &= ~bit
        }
    }

    /// Something has changed on the way to some member: the next probe leaves at once, and others follow soon.
    public mutating func hurry(now: UInt64) {
        startFast(now: now)
        probeAt = now
    }

    private mutating func startFast(now: UInt64) {
        roundsLeft = Self.fastRounds
        interval = Self.fastNanoseconds
        probeAt = min(probeAt, now + interval)
    }
}
