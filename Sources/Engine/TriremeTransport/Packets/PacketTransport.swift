// Acknowledges, repairs and paces batches packet by packet, from cluster version 16 on (docs/internals/transport.md). It has no socket and no
// clock, so the UDP network and the simulator run the same code. The thread that owns the network.
import TriremeCore

/// What a sender has measured of the way to one member.
public struct LinkReport: Equatable, Sendable {
    /// The share of the latest packets that was lost, in millionths.
    public var lossPerMillion: UInt64 = 0
    /// The smoothed round trip of packets, with the queues on their way.
    public var roundTripNanoseconds: UInt64 = 0
    /// 0 while the member has confirmed no packet.
    public var windowBytes: UInt64 = 0
    /// Whether the member gets unicast copies because its multicast loses too much.
    public var isMulticastLossy: Bool = false
    public init() {}
}

/// In each turn the network calls ``beginTurn(now:)``, hands over what has arrived, and calls ``expire()``. Then it sends the runs and receipts
/// that are due. The engine asks it what is still on its way, so that nobody requests or sends a batch twice.
public final class PacketTransport {
    /// The batches that one route holds at most after sending them. The engine needs buffers for them.
    public static var heldBatches: Int { HeldFrames.keptMaximum }
    /// The batches for one member's catch-up that should be held at most.
    public static var catchUpBatches: Int { 32 }
    /// A member sends a status at least so often, also at rest.
    private static var hearingNanoseconds: UInt64 { 500_000_000 }

    private let me: ReplicaID
    @exclusivity(unchecked) private var now: UInt64 = 0
    @exclusivity(unchecked) private var sender: PacketSender
    @exclusivity(unchecked) private var receiver: PacketReceiver = PacketReceiver()
    @exclusivity(unchecked) private var slowLinks: SlowLinkJudge = SlowLinkJudge()
    @exclusivity(unchecked) private var notices: SlowLinkNotices
    @exclusivity(unchecked) private var skipping: MemberSet = MemberSet()
    /// The slow links that were last reported.
    @exclusivity(unchecked) private var toldSlow: MemberSet = MemberSet()
    @exclusivity(unchecked) private var ways: [WayJudge] = Array(repeating: WayJudge(), count: Limits.members)
    @exclusivity(unchecked) private var waysDueAt: UInt64 = 0
    /// The members for which multicast is being tried again, and whose own ports do not explain a loss.
    @exclusivity(unchecked) private var multicastTrials: MemberSet = MemberSet()
    /// Since the ways were judged: the members that were sent packets, and those of them that got multicast.
    @exclusivity(unchecked) private var addressed: (all: MemberSet, byMulticast: MemberSet) = (MemberSet(), MemberSet())
    @exclusivity(unchecked) private var changes: [PathChange] = []
    /// When each member's last packet came.
    @exclusivity(unchecked) private var packetAt: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    @exclusivity(unchecked) private var arrivals: InlineArray<16, LaneArrival> = InlineArray(repeating: LaneArrival())

    /// The members that get unicast copies because their multicast loses too much.
    @exclusivity(unchecked) public private(set) var lossyMembers: MemberSet = MemberSet()

    /// - Parameter seed: differs from that of earlier starts.
    public init(me: ReplicaID, others: MemberSet, seed: UInt64) {
        self.me = me
        sender = PacketSender(me: me, seed: seed)
        notices = SlowLinkNotices(me: me)
        sender.follow(others: others)
    }

    public func follow(others: MemberSet) {
        for member in sender.others.subtracting(others) { ways[member.index] = WayJudge() }
        lossyMembers = lossyMembers.intersection(others)
        slowLinks.takeBack(others.complement(Limits.members))
        sender.follow(others: others)
    }
    public func follow(_ terms: PacingTerms) { sender.terms = terms }

    /// - Parameter skipping: the members that want no new batches while they catch up. This replica may be among them.
    public func follow(distant: MemberSet, skipping: MemberSet) {
        (sender.distant, self.skipping) = (distant.subtracting(slowLinks.crowded(among: distant, now: now)), skipping)
    }

    // MARK: The way in

    public func beginTurn(now: UInt64) {
        self.now = max(self.now, now)
        receiver.beginTurn()
        let isDue = slowLinks.note(isWaiting: sender.frames.isGroupWaiting, for: sender.brakes, now: self.now)
        if isDue, !sender.terms.waitsForSlowMembers { judgeLinks() }
    }

    /// Takes note of a verified message.
    ///
    /// - Parameter arrivedAt: when the kernel took it.
    public func note(_ message: Framing.Message, arrivedAt: UInt64) {
        switch message {
        case .control(_, let from, _): sender.noteHeard(from, now: now)
        case .batch(let batch):
            arrivals[batch.descriptor.lane.index].note(sequence: batch.descriptor.sequence, isComplete: true, now: now)
            guard let tag = batch.tag, expects(tag, from: batch.from) else { return }
            packetAt[batch.from.index] = now
            receiver.note(
                tag, packets: 1, bytes: batch.frameBytes, request: tag.request, from: batch.from, arrivedAt: arrivedAt)
        case .fragment(let from, let whole, let run):
            arrivals[run.first.lane.index].note(sequence: run.first.sequence, isComplete: whole != nil, now: now)
            guard let tag = run.first.tag, expects(tag, from: from) else { return }
            packetAt[from.index] = now
            receiver.note(
                tag, packets: run.packets, bytes: run.bytes, request: run.request, from: from, arrivedAt: arrivedAt)
        case .greeting, .unknownSender, .refused: break
        }
    }
    /// A switch may flood this replica with a group that it has left.
    private func expects(_ tag: PacketTag, from member: ReplicaID) -> Bool {
        sender.others.contains(member) && (tag.flow == .direct || !excludingOrigins.contains(member))
    }

    /// Takes a receipt, or a notice of slow links.
    public func take(
        _ kind: DatagramKind, _ body: UnsafeRawBufferPointer, from member: ReplicaID, counters: inout TransportCounters
    ) {
        guard sender.others.contains(member) else { return }
        if kind == .receipt, let receipt = Receipt(reading: body) {
            if receipt.header.addressee == me { sender.take(receipt, from: member, now: now, counters: &counters) }
        } else if kind == .slowLinks, body.count == 2, body[1] < 0x80 {
            notices.take(MemberSet(bits: body.bytes.word16(0)), from: member, now: now)
        } else {
            counters[.malformed] &+= 1
        }
    }

    /// Acts on the timeouts, once the turn has taken all that has arrived.
    public func expire() {
        sender.expire(now: now)
        if now >= waysDueAt { judgeWays() }
        for member in multicastTrials.intersection(addressed.byMulticast)
        where ways[member.index].failsTrial(group: sender.paths[member.index].counts(of: .group), now: now) {
            lossyMembers.insert(member)
        }
        if !slowLinks.slow.isEmpty, !isQuorum(slowLinks.slow.complement(Limits.members)) {
            slowLinks.takeBack(slowLinks.slow)
        }
        for member in slowLinks.slow.subtracting(exchange(&toldSlow, with: slowLinks.slow)) {
            changes.append(.slowLink(member, bytesPerSecond: UInt64(min(slowLinks.capacities[member.index], 1e12))))
        }
        sender.exclude(slowLinks.slow.union(skipping.intersection(sender.others)))
        sender.unheeded = slowLinks.onTrial.union(sender.terms.waitsForSlowMembers ? MemberSet() : notices.named)
    }
    public var deadline: UInt64 { sender.deadline(now: now) }

    // MARK: The way out

    /// `payload` stays untouched until ``takeToken()`` returns the token.
    public func add(
        _ batch: BatchDescriptor, payload: UnsafeRawPointer, token: UInt32, to route: Route,
        counters: inout TransportCounters
    ) {
        if takesMore(route) {
            guard !sender.frames.add(HeldFrame(batch, payload: payload, token: token), to: route) else { return }
            counters.batchSendsDropped &+= 1
        }
        sender.frames.giveBack(token: token)
    }
    private func takesMore(_ route: Route) -> Bool {
        // No window of the engine bounds the batches that wait for a slow learner. The learner requests those that are left out.
        if case .hop(let member) = route, !sender.terms.acceptors.contains(member),
            sender.frames.unsent(route) >= Self.catchUpBatches
        {
            return false
        }
        return route.member.map { sender.others.contains($0) } ?? true
    }
    public func takeToken() -> UInt32? { sender.frames.takeToken() }
    public var hasToken: Bool { sender.frames.hasToken }

    /// False in most turns, which then need not read the clock.
    var mayHaveRun: Bool { sender.mayHaveRun }
    /// The caller has to send the run, and then calls ``noteLeft(_:)``.
    ///
    /// - Parameter isTurnOver: the turn adds no more batches, so catch-up may have what is free.
    public func nextRun(_ slicing: Slicing, isTurnOver: Bool, now: UInt64) -> PacketRun? {
        self.now = max(self.now, now)
        return sender.nextRun(slicing, isTurnOver: isTurnOver, now: self.now)
    }
    /// The receivers that get a run by multicast. Each of the others gets a copy.
    ///
    /// - Parameter unreached: the members that hear no multicast at all.
    public func multicastReceivers(of run: PacketRun, unreached: MemberSet) -> MemberSet {
        var members = run.flow == .group ? run.receivers.subtracting(unreached.union(lossyMembers)) : MemberSet()
        // One copy costs the sender as much, and no switch floods the other ports with it.
        if members.count == 1, !sender.excluded.union(lossyMembers).isEmpty { members = MemberSet() }
        addressed = (addressed.all.union(run.receivers), addressed.byMulticast.union(members))
        return members
    }
    /// The kernel does not read a run of this frame any more.
    public func noteLeft(_ frame: FrameName) { sender.frames.endRun(of: frame) }

    /// The members that get a receipt now.
    ///
    /// - Parameter addressed: the members to which this turn sends a control message anyway.
    public func receiptsDue(addressed: MemberSet) -> MemberSet {
        receiver.urgent.union(receiver.waiting.intersection(addressed))
    }
    /// Writes at most ``Limits/controlBodyBytes``, and returns how many.
    ///
    /// - Parameter clock: the present by the clock of the arrival times.
    public func writeReceipt(for member: ReplicaID, clock: UInt64, to bytes: UnsafeMutableRawPointer) -> Int {
        receiver.writeReceipt(for: member, clock: clock, to: bytes)
    }
    /// The body of a notice of slow links, if one has to be multicast now.
    public func takeNotice() -> UInt16? {
        notices.isDue(naming: slowLinks.slow, now: now) ? slowLinks.slow.bits.littleEndian : nil
    }

    // MARK: Judging

    /// The next change that the network has to carry out or report.
    public func takeChange() -> PathChange? { changes.isEmpty ? nil : changes.removeFirst() }
    /// The origins whose multicast groups this replica should leave.
    public var excludingOrigins: MemberSet { skipping.contains(me) ? sender.others : notices.excluding }

    /// The members that other origins have left behind do not count.
    private func isQuorum(_ members: MemberSet) -> Bool {
        sender.terms.isQuorum(
            sender.present(members.intersection(sender.others)).union(MemberSet(only: me)).subtracting(
                notices.named.union(skipping)))
    }

    private func judgeLinks() {
        var (totals, roundTrip) = (SlowLinkJudge.Totals(), UInt64(0))
        for member in sender.others.intersection(sender.terms.acceptors) {
            totals.delivered[member.index] = sender.paths[member.index].deliveredBytes
            totals.inflow[member.index] = sender.paths[member.index].inflowBytes
            guard !slowLinks.onTrial.union(slowLinks.slow).contains(member) else { continue }
            roundTrip = max(roundTrip, sender.paths[member.index].roundTrip.smoothed)
        }
        for member in sender.takeSpared().intersection(sender.distant) where slowLinks.onTrial.isEmpty {
            slowLinks.review(
                spared: member, wasNear: sender.wasNear(member),
                queueNanoseconds: sender.paths[member.index].window.delay.latestQueue,
                loss: sender.paths[member.index].loss, totals, now: now)
        }
        slowLinks.review(totals, roundTrip: roundTrip, now: now, isQuorum: isQuorum)
    }

    private func isHeard(_ member: ReplicaID) -> Bool {
        now < sender.paths[member.index].heardAt + Self.hearingNanoseconds
    }

    private func judgeWays() {
        waysDueAt = now + WayJudge.periodNanoseconds
        notices.expire(now: now)
        multicastTrials = MemberSet()
        let hasLossyAcceptor = !exchange(&lossyMembers, with: MemberSet()).intersection(sender.terms.acceptors).isEmpty
        for member in sender.others {
            let index = member.index
            let isHeard = isHeard(member)
            if !isHeard { slowLinks.takeBack(MemberSet(only: member)) }
            // The group does not wait for these members, so their own ports may be what loses the packets.
            let mayBeOverrun =
                slowMembers.union(skipping).contains(member) || slowLinks.isOverrunning(member)
                || !(sender.terms.acceptors.contains(member) || hasLossyAcceptor)
            let verdict = ways[index].review(
                group: sender.paths[index].counts(of: .group), direct: sender.paths[index].counts(of: .direct),
                isMulticast: addressed.byMulticast.contains(member),
                isUnreached: isHeard && sender.paths[index].isAbsent && addressed.all.contains(member),
                mayBeOverrun: mayBeOverrun, now: now)
            if ways[index].needsUnicast { lossyMembers.insert(member) }
            if ways[index].isOnTrial, !mayBeOverrun { multicastTrials.insert(member) }
            let percent = Int(100 * ways[index].judgedLoss)
            switch verdict {
            case .newPort(let ofMulticast):
                changes.append(.newPort(member, ofMulticast: ofMulticast, lossPercent: percent))
            case .unicast: changes.append(.lossyMulticast(member, lossPercent: percent))
            case .multicast: changes.append(.multicast(member))
            case nil: break
            }
        }
        addressed = (MemberSet(), MemberSet())
    }

    // MARK: For the engine

    /// Whether an own batch waits for room.
    public var isBackedUp: Bool {
        sender.frames.isGroupWaiting
            || sender.frames.waitingHops.intersection(sender.terms.acceptors).contains {
                !isSilent($0) && sender.frames.hasUnsent(of: me, on: .hop($0))
            }
    }
    /// A path counts as full for this long after it has held batches back.
    private static var bottleneckNanoseconds: UInt64 { 500_000_000 }
    /// What the path carries that has lately held batches back; 0 if none has.
    public var linkBytesPerSecond: UInt64 {
        now < sender.bottleneck.at + Self.bottleneckNanoseconds ? sender.bottleneck.bytesPerSecond : 0
    }
    /// Whether a batch will reach a member without being sent again.
    public func isDelivering(_ batch: BatchDescriptor, to member: ReplicaID) -> Bool {
        sender.frames.holds(batch, on: .catchUp(member), for: member)
            || sender.frames.holds(batch, on: .hop(member), for: member)
            || (!sender.excluded.contains(member) && sender.frames.holds(batch, on: .group, for: member))
    }
    /// The batches and pieces of snapshots that are held for a member's catch-up.
    public func backlog(of member: ReplicaID) -> Int { sender.frames.count(.catchUp(member)) }

    /// Those of them that wait for room in the window.
    public func unsentBacklog(of member: ReplicaID) -> Int { sender.frames.unsent(.catchUp(member)) }

    /// Drops those of them that wait. Their tokens come back.
    public func discardBacklog(of member: ReplicaID) { sender.frames.discardUnsent(.catchUp(member)) }

    /// Whether a member's receipts have stopped. No window limits what is sent to it then.
    public func isAbsent(_ member: ReplicaID) -> Bool { sender.paths[member.index].isAbsent }

    /// The round trip without queues; `.max` until a receipt has come.
    public func leastRoundTrip(to member: ReplicaID) -> UInt64 {
        let least = sender.paths[member.index].window.delay.leastRoundTrip
        return least > 0 ? UInt64(least) : .max
    }

    /// The members whose links lose packets at any pace.
    public var faultyMembers: MemberSet { sender.faulty(now: now) }
    /// The batches that are on their way to the next member of a ring; 0 if it is absent.
    public func batchesOnHop(to member: ReplicaID) -> Int { isAbsent(member) ? 0 : sender.frames.count(.hop(member)) }
    /// Whether a member's receipts have stopped for longer than a busy host pauses a thread.
    private func isSilent(_ member: ReplicaID) -> Bool {
        sender.paths[member.index].isAbsent
            || now - min(now, sender.paths[member.index].quietAt) > Hearing.silenceNanoseconds
    }
    public func lastPacket(of lane: ReplicaID) -> LaneArrival { arrivals[lane.index] }
    /// When the last packet of any lane came.
    public var lastPacketAt: UInt64 { arrivals.indices.reduce(0) { max($0, arrivals[$1].at) } }
    public func lastPacketAt(from member: ReplicaID) -> UInt64 { packetAt[member.index] }
    /// The members that some origin has taken out of its group. This replica may be among them.
    public var slowMembers: MemberSet { slowLinks.slow.union(notices.named) }
    public func note(caughtUp: MemberSet) { slowLinks.note(caughtUp: caughtUp, now: now) }

    public func report(of member: ReplicaID) -> LinkReport {
        var report = LinkReport()
        let isGone = sender.paths[member.index].isAbsent && !isHeard(member)
        report.lossPerMillion = UInt64((isGone ? 1 : ways[member.index].loss) * 1e6)
        report.roundTripNanoseconds = sender.paths[member.index].roundTrip.smoothed
        if report.roundTripNanoseconds > 0 { report.windowBytes = UInt64(sender.paths[member.index].window.bytes) }
        report.isMulticastLossy = lossyMembers.contains(member)
        return report
    }
}
