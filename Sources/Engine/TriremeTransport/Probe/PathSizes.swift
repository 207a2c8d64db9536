// The largest datagram that reaches every member, found out by sending some: a switch, a tunnel or another host may carry less than
// this host's interface says, and drops the rest without a word. Pure: the caller sends what is due and reports the answers; time is a
// value, in nanoseconds.
import TriremeCore

/// "Did a datagram as long as this one arrive?" The question is as long as the MTU that it asks about; the answer is short.
public struct PathQuestion: Equatable, Sendable {
    public static let bytes = 24
    /// Names one run of the sender.
    public var boot: UInt64
    public var round: UInt64
    public var mtuBytes: UInt64

    public init(boot: UInt64, round: UInt64, mtuBytes: Int) {
        self.boot = boot
        self.round = round
        self.mtuBytes = UInt64(mtuBytes)
    }
    /// The length of the datagram that asks. A shorter one is not answered: the zeros behind an encrypted question can be cut off unnoticed.
    func datagramBytes(ipBytes: Int) -> Int { min(Int(clamping: mtuBytes) - ipBytes, WireFormat.datagramBytesMaximum) }

    /// Of a question only the beginning is read; the rest is there for its length.
    public init?(reading body: RawSpan) {
        guard body.byteCount >= Self.bytes else { return nil }
        boot = body.word64(0)
        round = body.word64(8)
        mtuBytes = body.word64(16)
    }
    public func write(to bytes: UnsafeMutableRawPointer) {
        bytes.store(boot, at: 0)
        bytes.store(round, at: 8)
        bytes.store(mtuBytes, at: 16)
    }
}

public struct PathSizes: Sendable {
    /// MTUs in use: of Ethernet and of clouds, and what tunnels leave of them.
    public static let usual = [1_280, 1_400, 1_450, 1_500, 4_000, 8_000, 8_800, 9_000]
    /// Rounds follow one another this fast while an answer is missing …
    public static let fastNanoseconds: UInt64 = 20_000_000
    /// … for so many rounds, since a member may be down …
    public static let fastRounds = 12
    /// … and this slowly for ever after.
    public static let slowNanoseconds: UInt64 = 500_000_000
    /// Rounds in a row in which a size must be lost, and a smaller one arrive, to count as too long.
    /// Answers name their round, however late they come. So the intervals do not depend on the round trip.
    public static let lossesInRow: UInt64 = 3

    private struct Peer {
        var boot: UInt64 = 0
        /// Per size, the newest round in which it arrived; 0 for none.
        var arrived: InlineArray<9, UInt64> = InlineArray(repeating: 0)
        /// The last ``lossesInRow`` rounds of which any question has arrived. A round that was lost whole says nothing about sizes.
        var answered: (oldest: UInt64, middle: UInt64, newest: UInt64) = (0, 0, 0)
        var newest: UInt64 { answered.newest }
        /// The last slow round that began with no answer missing.
        var awaited: UInt64 = 0
        var best = 0
        var seemsNarrower: Bool { arrived[best] < newest }
        /// When a question last reached the member, and when one of its own last arrived, as ``elapsed``.
        var passedAt: (to: UInt64, from: UInt64) = (0, 0)
    }

    /// Rising; the last one is what this host's interface, or the operator, allows.
    private var sizes: [Int]
    private var peers: InlineArray<16, Peer> = InlineArray(repeating: Peer())
    /// Members that answer such questions: those of the first release don't.
    private var able: UInt16 = 0
    private var round: UInt64 = 0
    private var fastLeft = 0
    /// The sum of the rounds' intervals. It does not rise while this process is paused.
    private var elapsed: UInt64 = 0
    private var missing: UInt16 = 0
    /// The members whose last missing answer was only late. Their round trip outlasts a slow round, so fast ones would tell nothing.
    private var late: UInt16 = 0
    /// When ``begin(now:)`` has something to do.
    public private(set) var deadline = UInt64.max

    public init(ceiling: Int) { sizes = Self.sizes(below: ceiling) }

    private static func sizes(below ceiling: Int) -> [Int] { usual.filter { $0 < ceiling } + [ceiling] }

    public var ceiling: Int { sizes[sizes.count - 1] }

    /// The interface's MTU has changed: everything is tried anew.
    public mutating func limit(to ceiling: Int, now: UInt64) {
        guard ceiling != self.ceiling else { return }
        sizes = Self.sizes(below: ceiling)
        for index in 0..<Limits.members where able & 1 << UInt16(index) != 0 { reset(index, boot: peers[index].boot) }
        hurry(now: now)
    }

    /// A member has shown that it answers such questions, and which run of it this is.
    public mutating func met(_ peer: ReplicaID, boot: UInt64, now: UInt64) {
        let bit: UInt16 = 1 << UInt16(peer.rawValue)
        guard able & bit == 0 || peers[peer.index].boot != boot else { return }
        able |= bit
        reset(peer.index, boot: boot)
        hurry(now: now)
    }
    /// The paths to all but these members count no more.
    public mutating func keepOnly(_ members: UInt16) { able &= members }
    private mutating func reset(_ index: Int, boot: UInt64) {
        peers[index] = Peer(boot: boot, best: sizes.count - 1, passedAt: (elapsed, elapsed))
    }
    private mutating func hurry(now: UInt64) {
        fastLeft = Self.fastRounds
        deadline = min(deadline, now)
    }

    /// Begins a round if it is time: ``questions(to:)`` are then to be sent.
    public mutating func begin(now: UInt64) -> UInt64? {
        guard now >= deadline else { return nil }
        var silent: UInt16 = 0
        for index in 0..<Limits.members where able & 1 << UInt16(index) != 0 {
            // Any answer of its own size since then will do, because a round trip may last many fast rounds.
            let peer = peers[index]
            if peer.answered.oldest == 0 || peer.arrived[peer.best] < max(peer.awaited, peer.newest) {
                silent |= 1 << UInt16(index)
            }
        }
        if silent & ~missing & ~late != 0 { fastLeft = Self.fastRounds }
        missing = silent
        round += 1
        let isFast = missing != 0 && fastLeft > 0
        if isFast {
            fastLeft -= 1
        } else {
            for member in MemberSet(bits: able & ~silent) { peers[member.index].awaited = round }
        }
        deadline = now + (isFast ? Self.fastNanoseconds : Self.slowNanoseconds)
        elapsed += deadline - now
        return round
    }

    /// The MTUs to try with a member in this round, as bits for ``size(_:)``: its own, and a larger one if there is one. While its
    /// answer is missing: its own and the smallest, and all once only a smaller one has arrived. Trying all at each loss would fill a slow link.
    public func questions(to peer: ReplicaID) -> UInt16 {
        guard able & 1 << UInt16(peer.rawValue) != 0 else { return 0 }
        let best = peers[peer.index].best
        if missing & 1 << UInt16(peer.rawValue) != 0 {
            return fastLeft > 0 && peers[peer.index].seemsNarrower
                ? (1 << UInt16(sizes.count)) - 1 : 1 | 1 << UInt16(best)
        }
        let larger = sizes.count - 1 - best
        return 1 << UInt16(best) | (larger == 0 ? 0 : 1 << UInt16(best + 1 + Int(round % UInt64(larger))))
    }
    public func size(_ bit: Int) -> Int { sizes[bit] }

    public mutating func received(_ answer: PathQuestion, boot: UInt64, from peer: ReplicaID, now: UInt64) {
        guard able & 1 << UInt16(peer.rawValue) != 0, answer.boot == boot, answer.round <= round, answer.round > 0,
            let size = sizes.firstIndex(of: Int(truncatingIfNeeded: answer.mtuBytes))
        else { return }
        var known = peers[peer.index]
        known.passedAt.to = elapsed
        if answer.round == known.awaited, case let bit = MemberSet(only: peer).bits {
            late = late & ~bit | missing & bit
        }
        // It was silent, and is back: perhaps over another path.
        if known.newest > 0, answer.round > known.newest + Self.lossesInRow { hurry(now: now) }
        known.arrived[size] = max(known.arrived[size], answer.round)
        if answer.round > known.newest { known.answered = (known.answered.middle, known.newest, answer.round) }
        if known.answered.oldest > 0 {
            known.best = (0..<sizes.count).last { known.arrived[$0] >= known.answered.oldest }!
        }
        // Over a long round trip, the fast rounds end before their answers come.
        if known.seemsNarrower, !peers[peer.index].seemsNarrower, fastLeft == 0 { hurry(now: now) }
        peers[peer.index] = known
    }

    public mutating func noteQuestion(from peer: ReplicaID) { peers[peer.index].passedAt.from = elapsed }

    /// Returns the members whose path is narrow. Such a path carries short datagrams, but has lost every question in one direction for 5 s.
    ///
    /// - Parameter connected: those that are heard, and hear this replica.
    public mutating func findNarrow(among connected: MemberSet) -> MemberSet {
        var narrow = MemberSet()
        for member in MemberSet(bits: able) {
            if !connected.contains(member) { peers[member.index].passedAt = (elapsed, elapsed) }
            let (to, from) = peers[member.index].passedAt
            if elapsed - min(to, from) > 10 * Self.slowNanoseconds { narrow.insert(member) }
        }
        return narrow
    }

    /// The MTU that all members carry, as far as is known.
    public var mtuBytes: Int {
        var least = sizes.count - 1
        for index in 0..<Limits.members where able & 1 << UInt16(index) != 0 { least = min(least, peers[index].best) }
        return sizes[least]
    }
    /// The member on the way to which the most is lost.
    public var narrowest: ReplicaID {
        let known = (0..<Limits.members).filter { able & 1 << UInt16($0) != 0 }
        return ReplicaID(known.min { peers[$0].best < peers[$1].best } ?? 0)
    }
}
