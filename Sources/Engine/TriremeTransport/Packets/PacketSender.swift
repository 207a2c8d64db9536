// Chooses what leaves next: lost packets, then new batches, then catch-up, each as far as the windows allow. Pure: time is a value, in
// nanoseconds.
import TriremeCore

/// Whom a sender's batches wait for.
public struct PacingTerms {
    public var acceptors: MemberSet = .first(Limits.members)
    /// `nil`: every acceptor is needed.
    public var quorums: Quorums?
    let waitsForSlowMembers: Bool
    /// The least share of the sent bytes that catch-up gets.
    let catchUpPercent: Int

    public init(waitsForSlowMembers: Bool = false, catchUpPercent: Int = 10) {
        (self.waitsForSlowMembers, self.catchUpPercent) = (waitsForSlowMembers, catchUpPercent)
    }
    func isQuorum(_ members: MemberSet) -> Bool { quorums?.isClassic(members.intersection(acceptors)) ?? false }
}

struct PacketSender {
    var terms: PacingTerms = PacingTerms()
    /// The members that get nothing of the group flow.
    private(set) var excluded: MemberSet = MemberSet()
    /// The members whose windows hold the group back only where a quorum needs them.
    var unheeded: MemberSet = MemberSet()
    /// The members that are so far away, or so far behind, that a quorum should not wait for them.
    var distant: MemberSet = MemberSet()
    private var wereSpared: MemberSet = MemberSet()
    private(set) var others: MemberSet = MemberSet()
    private(set) var paths: [PeerPath] = (0..<Limits.members).map { PeerPath(ReplicaID($0)) }
    var frames: HeldFrames = HeldFrames()
    /// The members for which the group waits although a quorum has room.
    private(set) var brakes: MemberSet = MemberSet()
    /// When a congested path last held a batch back, and its rate.
    private(set) var bottleneck: (at: UInt64, bytesPerSecond: UInt64) = (0, 0)

    private let me: ReplicaID
    private var group: SentPackets
    private var direct: [SentPackets]
    private var repairing: MemberSet = MemberSet()
    /// The bytes that catch-up may send ahead of waiting batches.
    private var catchUpCredit: Int = 0
    private var lastCaughtUp: ReplicaID = ReplicaID(0)

    init(me: ReplicaID, seed: UInt64) {
        self.me = me
        group = SentPackets(seed: seed)
        group.open()
        direct = (1...UInt64(Limits.members)).map { SentPackets(seed: seed &+ $0) }
    }

    mutating func follow(others next: MemberSet) {
        for member in others.subtracting(next) {
            paths[member.index].writeOff(group: &group, direct: &direct[member.index], &frames)
            frames.discardUnsent(.hop(member))
            frames.discardUnsent(.catchUp(member))
            paths[member.index] = PeerPath(member)
        }
        for member in next.subtracting(others) {
            frames.open(.hop(member))
            frames.open(.catchUp(member))
            direct[member.index].open()
            paths[member.index].open()
        }
        others = next
    }
    mutating func exclude(_ members: MemberSet) {
        // The direct flow goes on, since it carries the catch-up.
        for member in members.subtracting(excluded).intersection(others) {
            paths[member.index].writeOff(.group, &group, &frames)
        }
        excluded = members
    }

    // MARK: Receipts and timeouts

    mutating func take(_ receipt: Receipt, from member: ReplicaID, now: UInt64, counters: inout TransportCounters) {
        let index = member.index
        counters.needlessRepeats &+= UInt64(paths[index].take(receipt, .group, &group, &frames, now: now))
        counters.needlessRepeats &+= UInt64(paths[index].take(receipt, .direct, &direct[index], &frames, now: now))
        paths[index].findLosses(group: &group, direct: &direct[index], &frames, now: now)
        repairing.insert(member)
    }

    mutating func noteHeard(_ member: ReplicaID, now: UInt64) { paths[member.index].heardAt = now }

    /// Call it only after the sockets are read: a receipt that waits there is not overdue.
    mutating func expire(now: UInt64) {
        for member in others where paths[member.index].deadline <= now {
            paths[member.index].expire(group: &group, direct: &direct[member.index], &frames, now: now)
            repairing.insert(member)
        }
    }

    func deadline(now: UInt64) -> UInt64 {
        var due = UInt64.max
        for member in others {
            due = min(due, paths[member.index].deadline)
            if case let end = paths[member.index].window.pausedUntil, end > now { due = min(due, end) }
            if brakes.contains(member), case let end = paths[member.index].quietAt, end > now { due = min(due, end) }
        }
        return due
    }

    // MARK: What leaves next

    var mayHaveRun: Bool { !repairing.isEmpty || frames.isAnyWaiting }

    /// - Parameter isTurnOver: the turn adds no more batches, so catch-up may have what is free.
    mutating func nextRun(_ slicing: Slicing, isTurnOver: Bool, now: UInt64) -> PacketRun? {
        for member in repairing {
            if let run = repair(member, slicing, now) { return run }
        }
        // The batches for a hop that has died use no link, and the member after it needs its catch-up at once.
        let hasBatches =
            frames.isGroupWaiting
            || frames.waitingHops.intersection(terms.acceptors).contains { now < paths[$0.index].quietAt }
        if catchUpCredit > 0 || (isTurnOver && !hasBatches), let run = catchUp(slicing, now) { return run }
        var run = frames.isGroupWaiting ? sendToGroup(slicing, now) : nil
        for member in frames.waitingHops where run == nil { run = send(.hop(member), to: member, slicing, now) }
        guard let run else { return nil }
        for member in run.receivers { paths[member.index].window.yieldsAbove = nil }
        let earned = run.range.count * terms.catchUpPercent / max(1, 100 - terms.catchUpPercent)
        catchUpCredit = min(catchUpCredit + earned, Limits.batchBytesMaximum)
        return run
    }

    private mutating func repair(_ member: ReplicaID, _ slicing: Slicing, _ now: UInt64) -> PacketRun? {
        while var slice = paths[member.index].repairs.first {
            let wanted = Int(slice.bytes)
            guard let frame = frames[slice.frame], frame.awaited.contains(member) else {
                paths[member.index].noteRepaired(bytes: wanted)
                continue
            }
            let allowed =
                paths[member.index].isProbing ? 1 : paths[member.index].allowance(wanted, in: .direct, now: now)
            guard allowed > 0 else { return nil }
            slice.repeats += slice.repeats < .max ? 1 : 0
            let run = record(slice, of: frame, allowed: allowed, .direct, to: MemberSet(only: member), slicing, now)
            paths[member.index].noteRepaired(bytes: run.range.count)
            return run
        }
        repairing.remove(member)
        return nil
    }

    private mutating func catchUp(_ slicing: Slicing, _ now: UInt64) -> PacketRun? {
        guard !frames.waitingCatchUps.isEmpty else { return nil }
        for member in frames.waitingCatchUps.circle(after: lastCaughtUp) {
            guard let run = send(.catchUp(member), to: member, slicing, now) else { continue }
            lastCaughtUp = member
            if catchUpCredit > 0 { catchUpCredit -= run.range.count }
            paths[member.index].window.yieldsAbove = Double(terms.catchUpPercent) / 100
            return run
        }
        return nil
    }

    private mutating func send(_ route: Route, to member: ReplicaID, _ slicing: Slicing, _ now: UInt64) -> PacketRun? {
        guard let frame = frames[frames.next(of: route)] else { return nil }
        let allowed = paths[member.index].allowance(frame.bytes - frame.sentBytes, in: .direct, now: now)
        guard allowed > 0 else {
            if route == .hop(member) { noteBottleneck(member, now) }
            return nil
        }
        return advance(route, frame, allowed: allowed, to: MemberSet(only: member), slicing, now)
    }

    /// The group waits until a quorum has room. It also waits for each further acceptor whose path is congested, since that member would only
    /// lose the packets. A member that is merely distant or paused holds nobody back.
    private mutating func sendToGroup(_ slicing: Slicing, _ now: UInt64) -> PacketRun? {
        brakes = MemberSet()
        let receivers = others.subtracting(excluded)
        if receivers.isEmpty { frames.discardUnsent(.group) }
        guard let frame = frames[frames.next(of: .group)] else { return nil }
        let wanted = frame.bytes - frame.sentBytes
        let spared = spare(among: receivers, now: now)
        var (allowed, open, full, roundTrip) = (wanted, MemberSet(only: me), MemberSet(), UInt64(0))
        for member in present(receivers.intersection(terms.acceptors)).subtracting(spared) {
            let allowance = paths[member.index].allowance(wanted, in: .group, now: now)
            guard allowance == 0 else {
                open.insert(member)
                roundTrip = max(roundTrip, paths[member.index].roundTrip.smoothed)
                allowed = min(allowed, allowance)
                continue
            }
            full.insert(member)
        }
        let hasQuorum = full.isEmpty || terms.isQuorum(open)
        for member in full.subtracting(unheeded) where hasQuorum {
            // A new path shows congestion only after some round trips. A fast quorum would be megabytes ahead by then.
            let waits: Bool =
                terms.waitsForSlowMembers
                ? paths[member.index].isWorthWaitingFor(now: now)
                : paths[member.index].holdsGroupBack(quorumRoundTrip: roundTrip, now: now)
            if waits { brakes.insert(member) }
        }
        guard hasQuorum, brakes.isEmpty else {
            for member in hasQuorum ? brakes : full { noteBottleneck(member, now) }
            return nil
        }
        return advance(.group, frame, allowed: allowed, to: receivers, slicing, now)
    }

    /// The distant members and those with faulty links, if the others are a quorum. Their windows then have no say in the group flow.
    private mutating func spare(among receivers: MemberSet, now: UInt64) -> MemberSet {
        let faulty = faulty(now: now)
        let spared = distant.union(faulty)
        guard !spared.isEmpty, !terms.waitsForSlowMembers else { return MemberSet() }
        var sound = MemberSet(only: me)
        for member in present(receivers.subtracting(spared)) where now < paths[member.index].quietAt {
            sound.insert(member)
        }
        guard terms.isQuorum(sound) else { return MemberSet() }
        for member in faulty.intersection(receivers) { paths[member.index].window.gap.keepTolerance(now: now) }
        wereSpared = wereSpared.union(spared.intersection(receivers))
        return spared
    }

    /// Whether a member's route has been about as short as any.
    func wasNear(_ member: ReplicaID) -> Bool {
        let own = paths[member.index].window.shortestRoundTrip
        return others.allSatisfy { own < 2 * paths[$0.index].window.shortestRoundTrip + 6_000_000 }
    }

    /// The members that the group has spared since the last call.
    mutating func takeSpared() -> MemberSet { exchange(&wereSpared, with: MemberSet()) }

    /// The members whose links lose packets at any pace, while those of a quorum do not. Loss on most paths is congestion, or this replica's own link.
    func faulty(now: UInt64) -> MemberSet {
        var faulty = MemberSet()
        for member in others where paths[member.index].window.gap.isFaulty(now: now) { faulty.insert(member) }
        guard !faulty.isEmpty else { return faulty }
        var clean = MemberSet(only: me)
        for member in present(others.subtracting(faulty)) where !paths[member.index].window.losesMuch(now: now) {
            clean.insert(member)
        }
        return terms.isQuorum(clean) ? faulty : MemberSet()
    }

    private mutating func noteBottleneck(_ member: ReplicaID, _ now: UInt64) {
        guard paths[member.index].window.isCongested(now: now) else { return }
        bottleneck = (now, paths[member.index].window.bytesPerSecond)
    }
    func present(_ members: MemberSet) -> MemberSet {
        var present = members
        for member in members where paths[member.index].isAbsent { present.remove(member) }
        return present
    }

    private mutating func advance(
        _ route: Route, _ frame: HeldFrame, allowed: Int, to receivers: MemberSet, _ slicing: Slicing, _ now: UInt64
    ) -> PacketRun {
        let rest = FrameSlice(
            frame: frames.next(of: route), offset: UInt16(frame.sentBytes), bytes: UInt16(frame.bytes - frame.sentBytes)
        )
        let run = record(
            rest, of: frame, allowed: allowed, route == .group ? .group : .direct, to: receivers, slicing, now)
        frames.advance(route, bytes: run.range.count, awaiting: present(receivers))
        return run
    }

    /// Numbers the first packets of a slice: as many as fit into `allowed` bytes, and at least one.
    private mutating func record(
        _ slice: FrameSlice, of frame: HeldFrame, allowed: Int, _ flow: Flow, to receivers: MemberSet,
        _ slicing: Slicing, _ now: UInt64
    ) -> PacketRun {
        let (offset, wanted, tracked) = (Int(slice.offset), Int(slice.bytes), present(receivers))
        let isWhole = wanted == frame.bytes && wanted <= slicing.wholeBytes
        let step = isWhole ? wanted : slicing.sliceBytes
        let most = min(allowed, slicing.runBytes)
        let bytes = min(wanted, most >= wanted ? wanted : max(1, most / step) * step)
        var request: PacketTag.Request = bytes < wanted ? .none : isWhole ? .withStatus : .atOnce
        if slice.repeats > 0 || tracked.contains(where: { paths[$0.index].needsReceipt(after: bytes) }) {
            request = .atOnce
        }
        let target = receivers.bits.trailingZeroBitCount
        let number = flow == .group ? group.next : direct[target].next
        for member in tracked {
            paths[member.index].window.packetBytes = slicing.sliceBytes
            if allowed < wanted { paths[member.index].window.noteHeldBack() }
            paths[member.index].noteSent(bytes: bytes, in: flow, from: number, request: request, now: now)
        }
        var packet = SentPacket(sentAt: now, slice: slice, inFlight: tracked, request: request)
        packet.slice.bytes = UInt16(bytes)
        func forget(_ oldest: SentPacket, _ paths: inout [PeerPath], _ frames: inout HeldFrames) {
            for member in oldest.inFlight { paths[member.index].forget(oldest, in: flow, &frames) }
        }
        if flow == .group {
            group.append(packet, step: step) { forget($0, &paths, &frames) }
        } else {
            direct[target].append(packet, step: step) { forget($0, &paths, &frames) }
        }
        frames.beginRun(of: slice.frame)
        var batch = frame.batch
        if slice.repeats > 0 { batch.due.noteHeldUp() }
        return PacketRun(
            frame: slice.frame, receivers: receivers, flow: flow, batch: batch, payload: frame.payload,
            range: offset..<offset + bytes, isWhole: isWhole, packets: (bytes + step - 1) / step,
            isRepeat: slice.repeats > 0, firstNumber: number, request: request)
    }
}
