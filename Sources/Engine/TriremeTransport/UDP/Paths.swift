// What reaches whom: how long a datagram may be, and who hears multicast. It decides when to ask, and sends nothing. The reactor's thread.
import CTrireme
import TriremeCore

struct Paths: ~Copyable {
    /// How soon groups are joined again, at first and at the latest.
    /// Joining talks to the local switch alone, and the wait doubles.
    private static var rejoinNanoseconds: ClosedRange<UInt64> { 100_000_000...10_000_000_000 }
    private static var interfaceCheckNanoseconds: UInt64 { 1_000_000_000 }
    /// A route that changes for a moment can make the kernel refuse the offload. Each further trial costs the repair of one window.
    private static var offloadRetryNanoseconds: UInt64 { 5_000_000_000 }

    /// False on loopback, which carries what its interface says.
    let asksSizes: Bool
    private(set) var probes: ProbeState
    private(set) var sizes: PathSizes
    private var ceiling: MTUCeiling
    private var hearing: Hearing = Hearing()
    private var report: PathReport
    /// Those whose route leads through a router.
    private var routedMembers: MemberSet
    /// When the plan for cutting frames changed last.
    private var cutAt: UInt64 = 0
    /// When groups are joined again if members are still heard by unicast only, and how long the wait was.
    private var rejoinAt: UInt64 = .max
    private var rejoinWait: UInt64 = 0
    private var interfaceCheckAt: UInt64 = 0
    private var offloadRetryAt: UInt64 = .max
    /// When batches had to wait for buffers here, or this replica for a processor.
    private var lateAt: UInt64 = 0
    /// When the sizes, the probes and who is heard are looked after next.
    private(set) var watchAt: UInt64 = 0

    init(_ probes: consuming ProbeState, ceiling: MTUCeiling, routedMembers: MemberSet, asksSizes: Bool) {
        self.probes = probes
        (self.ceiling, self.routedMembers, self.asksSizes) = (ceiling, routedMembers, asksSizes)
        sizes = PathSizes(ceiling: ceiling.bytes)
        report = PathReport(mtuBytes: ceiling.bytes)
    }

    var isOffloadRefused: Bool { offloadRetryAt != .max }
    var isMTUReduced: Bool { asksSizes && sizes.mtuBytes < ceiling.interfaceBytes }
    var lacksRoutedMulticast: Bool { probes.unicastMembers & routedMembers.bits != 0 }
    // Local: half a second covers a round of fast probes.
    func isLate(now: UInt64) -> Bool { lateAt > 0 && now < lateAt + 500_000_000 }
    mutating func noteLate(now: UInt64) { lateAt = now }

    /// Has ``watchAt`` follow what has changed.
    mutating func watchWhenDue() { watchAt = min(watchAt, deadline) }
    mutating func endWatch() { watchAt = deadline }
    private var deadline: UInt64 { min(min(probes.deadline, hearing.deadline), min(sizes.deadline, rejoinAt)) }

    // MARK: Members

    mutating func follow(others: UInt16, now: UInt64) {
        probes.follow(others: others, now: now)
        sizes.keepOnly(others)
        watchAt = now
    }
    mutating func follow(routedMembers: MemberSet) { self.routedMembers = routedMembers }
    /// Their silence is no sign of a fault.
    mutating func excuse(_ members: MemberSet, now: UInt64) {
        hearing.excuse(members.bits, now: now)
        watchAt = min(watchAt, hearing.deadline)
    }

    // MARK: Who hears multicast

    /// A control message has come through a socket.
    @inline(__always) mutating func heard(_ member: ReplicaID, on role: Sockets.Role, now: UInt64) {
        // What follows a batch says nothing about the control messages' own group.
        if role == .control {
            hearing.heard(member, now: now)
        } else if role == .unicast, hearing.heardOtherwise(member, now: now), !isLate(now: now) {
            // The next probe names it.
            probes.hurry(now: now)
            watchAt = now
        }
        watchAt = min(watchAt, hearing.deadline)
    }
    /// The members that are heard by unicast only.
    func unheardByMulticast(now: UInt64) -> UInt16 { hearing.deaf(now: now) }

    mutating func watchHearing(now: UInt64) {
        // A replica that is late itself hears everybody late.
        guard hearing.tick(now: now), !isLate(now: now) else { return }
        probes.hurry(now: now)
        guard rejoinAt == .max else { return }
        rejoinWait = Self.rejoinNanoseconds.lowerBound
        rejoinAt = now + rejoinWait
    }
    mutating func rejoinAtOnce(now: UInt64) { (rejoinWait, rejoinAt) = (Self.rejoinNanoseconds.lowerBound, now) }
    func isRejoinDue(now: UInt64) -> Bool { now >= rejoinAt }
    /// - Parameter wasNeeded: some groups were joined again.
    mutating func endRejoin(wasNeeded: Bool, now: UInt64) {
        guard wasNeeded else {
            rejoinAt = hearing.silent == 0 ? .max : now + Self.rejoinNanoseconds.upperBound
            return
        }
        rejoinWait = min(2 * rejoinWait, Self.rejoinNanoseconds.upperBound)
        rejoinAt = now + rejoinWait
    }

    mutating func takeProbe(now: UInt64) -> (boot: UInt64, number: UInt64)? { probes.probeDue(now: now) }
    mutating func takeReply(now: UInt64) -> (ReplicaID, ProbeReply)? {
        probes.replyDue(now: now, isLate: isLate(now: now))
    }
    mutating func take(_ probe: Probe, from member: ReplicaID, now: UInt64) {
        probes.received(probe, from: member, now: now)
        if probe.answersPaths, asksSizes { sizes.met(member, boot: probe.boot, now: now) }
        // A member that answers no questions would seem to have a narrow path.
        if !probe.answersPaths { sizes.keepOnly(~(1 << UInt16(member.rawValue))) }
    }
    mutating func take(_ reply: ProbeReply, from member: ReplicaID, now: UInt64) {
        probes.received(reply, from: member, now: now)
    }

    // MARK: How long a datagram may be

    /// Returns whether it is time to look at the interface.
    mutating func takeInterfaceCheck(now: UInt64) -> Bool {
        guard asksSizes, now >= interfaceCheckAt else { return false }
        interfaceCheckAt = now + Self.interfaceCheckNanoseconds
        return true
    }
    mutating func review(interfaceBytes: Int, now: UInt64, readRoutes: () -> Int) {
        ceiling.review(interfaceBytes: interfaceBytes, now: now, readRoutes: readRoutes)
        sizes.limit(to: ceiling.bytes, now: now)
    }
    /// Returns the number of a round of questions, if one is due.
    mutating func beginRound(now: UInt64) -> UInt64? { sizes.begin(now: now) }
    mutating func noteQuestion(from member: ReplicaID) { sizes.noteQuestion(from: member) }
    mutating func take(_ answer: PathQuestion, from member: ReplicaID, now: UInt64) {
        sizes.received(answer, boot: probes.boot, from: member, now: now)
    }
    mutating func findNarrow(among connected: MemberSet) -> MemberSet { sizes.findNarrow(among: connected) }

    mutating func noteCut(now: UInt64) { cutAt = now }
    /// The local kernel also refuses frames that were in flight when the plan changed.
    func expectsRefusals(now: UInt64) -> Bool { cutAt > 0 && now <= cutAt + 10_000_000 }
    /// The kernel has refused a frame. Returns whether its size explains that.
    mutating func noteRefusal(interfaceBytes: Int, routeBytes: Int, tooLong: Int?, now: UInt64) -> Bool {
        guard ceiling.noteRefusal(interfaceBytes: interfaceBytes, routeBytes: routeBytes, tooLong: tooLong, now: now)
        else { return false }
        sizes.limit(to: ceiling.bytes, now: now)
        watchAt = min(watchAt, sizes.deadline)
        return true
    }
    mutating func noteOffloadRefused(now: UInt64) { offloadRetryAt = now + Self.offloadRetryNanoseconds }
    /// Returns whether it is time to try the offload again.
    mutating func takeOffloadRetry(now: UInt64) -> Bool {
        guard now >= offloadRetryAt else { return false }
        offloadRetryAt = .max
        return true
    }

    // MARK: For the operator

    mutating func note(_ change: PathChange, now: UInt64) { report.add(change, now: now) }
    mutating func takeChange(now: UInt64, usesMulticast: Bool, overrun: MemberSet) -> PathChange? {
        report.take(
            now: now, unicastMembers: usesMulticast ? probes.unicastMembers : 0, mtuBytes: sizes.mtuBytes,
            narrowest: sizes.narrowest, overrun: overrun)
    }
}
