// What a sender knows of the way to one member: what is in flight, what was lost, and when a receipt is overdue. Pure: time is a value, in
// nanoseconds.
import TriremeCore

/// Packets since the start.
package struct PacketCounts: Equatable, Sendable {
    package var delivered: Int
    package var lost: Int

    package init(delivered: Int = 0, lost: Int = 0) { (self.delivered, self.lost) = (delivered, lost) }
    var all: Int { delivered + lost }
    var loss: Double { Double(max(0, lost)) / Double(max(1, all)) }
    static func - (a: Self, b: Self) -> Self { Self(delivered: a.delivered - b.delivered, lost: a.lost - b.lost) }
}

struct PeerPath {
    /// A member that sends no receipt for at least so long is *absent*: nothing waits for it, and nothing is repeated for it.
    private static var absenceNanoseconds: UInt64 { 200_000_000 }
    /// Stands for the timeout until there is a sample.
    private static var firstTimeoutNanoseconds: UInt64 { 5_000_000 }
    private static var missedHeartbeatNanoseconds: UInt64 { 6_000_000 }
    private static var sampleNanosecondsMaximum: UInt64 { 1_000_000_000 }
    /// After so many repeats of the same bytes the member has to request the batch, perhaps from somebody else.
    private static var repeatsMaximum: UInt8 { 16 }
    private static var repairsMaximum: Int { 512 }
    /// Reordering is forgotten after so long without a needless repeat.
    private static var reorderMemoryNanoseconds: UInt64 { 4_000_000_000 }

    private struct Progress {
        /// No earlier packet is in flight.
        var oldest: UInt64 = 0
        var highestConfirmed: UInt64 = 0
        /// A packet of the other flow has arrived that was sent at this time.
        var overtakenAt: UInt64 = 0
        var lastLost: UInt64 = 0
        var inFlight: Int = 0
        var counts: PacketCounts = PacketCounts()
    }

    let member: ReplicaID
    var window: CongestionWindow = CongestionWindow()
    /// When the member's last control message came.
    var heardAt: UInt64 = 0
    private(set) var isAbsent: Bool = false
    /// The round trip through the network and its queues, without the member's own delays.
    private(set) var roundTrip: AnswerTime = AnswerTime()
    /// Bytes since the start: of this sender, and of all senders to the member.
    private(set) var deliveredBytes: UInt64 = 0
    private(set) var inflowBytes: UInt64 = 0
    private var reportedInflow: UInt32?
    /// What has to be repeated, oldest first.
    private(set) var repairs: [FrameSlice] = []
    /// Whether the first of ``repairs`` is a probe, which needs no room in the window.
    private(set) var isProbing: Bool = false

    private var flows: InlineArray<2, Progress> = InlineArray(repeating: Progress())
    /// The share of the last hundred packets or so that was lost: of both flows, and of the direct one.
    private var recentLoss: (all: Double, direct: Double) = (0, 0)
    /// The time to a receipt that was wanted at once, and to one that could wait for a status.
    private var answer: AnswerTime = AnswerTime()
    private var lateAnswer: AnswerTime = AnswerTime()
    private var latestAnswerNanoseconds: UInt64 = 0
    /// By how much packets were overtaken lately.
    private var reorderNanoseconds: UInt64 = 0
    private var reorderedAt: UInt64 = 0
    private var unrequestedBytes: Int = 0
    private var lastSent: (at: UInt64, request: PacketTag.Request) = (0, .none)
    /// Since when packets are in flight and no receipt has brought news.
    private var unansweredSince: UInt64 = 0
    private var probes: UInt64 = 0
    /// When the next overtaken packet counts as lost.
    private var lossAt: UInt64 = .max

    init(_ member: ReplicaID) { self.member = member }
    mutating func open() { repairs.reserveCapacity(Self.repairsMaximum + 1) }

    var inFlight: Int { flows[0].inFlight + flows[1].inFlight }
    func counts(of flow: Flow) -> PacketCounts { flows[flow.rawValue].counts }
    /// The loss that the window heeds. Congestion hits the repeated packets too. Where only the group's are lost, a smaller window would
    /// hide the fault from ``WayJudge``.
    var loss: Double { min(recentLoss.all, 4 * recentLoss.direct) }
    /// - Parameter lost: 1 for lost packets, 0 for those that have arrived, and -1 to take a loss back.
    private mutating func count(_ packets: Int = 1, lost: Int, in index: Int) {
        flows[index].counts.delivered += lost > 0 ? 0 : packets
        flows[index].counts.lost += lost * packets
        var (kept, factor, rest) = (1.0, 127.0 / 128, packets)
        while rest > 0 { (kept, factor, rest) = (rest & 1 == 0 ? kept : kept * factor, factor * factor, rest / 2) }
        // Arithmetic on numbers very near 0 is slow.
        func averaged(_ loss: Double) -> Double { max(1e-9, loss * kept + Double(lost) * (1 - kept)) }
        recentLoss.all = averaged(recentLoss.all)
        if index == Flow.direct.rawValue { recentLoss.direct = averaged(recentLoss.direct) }
    }

    /// Whether a full window will open again soon: the member answers, and its link carries something.
    func isWorthWaitingFor(now: UInt64) -> Bool { now < quietAt && !window.gap.isHopeless(now: now) }

    /// Whether the group waits for this member although a quorum has room. The window of a distant member opens only once in its long round trip.
    /// So one stray loss there must not make a near quorum wait.
    func holdsGroupBack(quorumRoundTrip: UInt64, now: UInt64) -> Bool {
        let isDistant = window.delay.leastRoundTrip > Double(2 * quorumRoundTrip + 1_000_000)
        return isWorthWaitingFor(now: now)
            && (isDistant ? window.isOverloaded(now: now) : window.isCongested(now: now))
    }

    // MARK: Sending

    /// How many of `wanted` bytes may leave in one run now.
    func allowance(_ wanted: Int, in flow: Flow, now: UInt64) -> Int {
        guard !isAbsent else { return wanted }
        guard now >= window.pausedUntil else { return 0 }
        let quarter = max(window.bytes / 4, window.packetBytes)
        // The group may overrun the window of a member that it does not wait for. That member still needs its repairs.
        let room = max(window.bytes - inFlight, flow == .direct ? quarter - flows[1].inFlight : 0)
        let run = min(wanted, window.runBytes(now: now))
        // Each part of a batch would cost a receipt and a turn. A window of two batches keeps the link busy while the next one waits for its room.
        if flow == .group || flows[0].inFlight == 0, window.holdsWholeBatches, run == wanted {
            return room < run - run / 8 ? 0 : run
        }
        return room < min(run, quarter) ? 0 : min(run, room)
    }
    /// Whether a run of so many bytes should request a receipt. Four receipts in a window keep it moving.
    func needsReceipt(after bytes: Int) -> Bool { unrequestedBytes + bytes >= window.bytes / 4 }

    mutating func noteSent(bytes: Int, in flow: Flow, from number: UInt64, request: PacketTag.Request, now: UInt64) {
        if inFlight == 0 { unansweredSince = now }
        if flows[flow.rawValue].inFlight == 0 { flows[flow.rawValue].oldest = number }
        flows[flow.rawValue].inFlight += bytes
        unrequestedBytes = request == .atOnce ? 0 : unrequestedBytes + bytes
        lastSent = (now, request)
        window.noteSent(bytes, inFlight: inFlight, now: now)
    }
    /// So many bytes of the first repair have left, or are not needed any more.
    mutating func noteRepaired(bytes: Int) {
        isProbing = false
        guard bytes < repairs[0].bytes else {
            _ = repairs.removeFirst()
            return
        }
        repairs[0].offset += UInt16(bytes)
        repairs[0].bytes -= UInt16(bytes)
    }
    /// The sender has forgotten a packet that was still in flight.
    mutating func forget(_ packet: SentPacket, in flow: Flow, _ frames: inout HeldFrames) {
        flows[flow.rawValue].inFlight -= Int(packet.slice.bytes)
        frames.giveUp(packet.slice.frame, for: member)
    }

    // MARK: Receipts

    /// Takes what a receipt says of one flow. Returns the number of packets that were wrongly declared lost.
    mutating func take(
        _ receipt: Receipt, _ flow: Flow, _ sent: inout SentPackets, _ frames: inout HeldFrames, now: UInt64
    )
        -> Int
    {
        let (words, index) = (UInt64(receipt.words(of: flow)), flow.rawValue)
        guard words > 0, let highest = sent.number(endingIn: receipt.highest(of: flow)) else { return 0 }
        let covered = max(sent.oldest, (highest / 64 + 1 - words) * 64)
        let first = flows[index].lastLost >= covered ? covered : max(covered, flows[index].oldest)
        var (bytes, packets, mistakes) = (0, 0, 0)
        // The packets of one frame are confirmed together.
        var confirmed = (frame: FrameName(), bytes: 0)
        var word: UInt64 = 0
        sent.update(min(first, highest + 1)..<highest + 1) { number, packet in
            if number == first || number % 64 == 0 { word = receipt.word(Int(highest / 64 - number / 64), of: flow) }
            guard word >> (number % 64) & 1 != 0 else { return }
            if packet.inFlight.contains(member) {
                packet.inFlight.remove(member)
                (bytes, packets) = (bytes + Int(packet.slice.bytes), packets + 1)
                if !packet.replaced.contains(member) {
                    if packet.slice.frame != confirmed.frame {
                        frames.confirm(bytes: confirmed.bytes, of: confirmed.frame, by: member)
                        confirmed = (packet.slice.frame, 0)
                    }
                    confirmed.bytes += Int(packet.slice.bytes)
                } else if packet.request == .withStatus, receipt.header.latest.flow != flow || number < highest {
                    // The probe was needless, and has hidden how long the status takes.
                    lateAnswer.noteCapped(min(now - packet.sentAt, Self.sampleNanosecondsMaximum))
                }
            } else if packet.lost.contains(member) {
                packet.lost.remove(member)
                noteMistake(in: index, age: now - packet.sentAt)
                reorderedAt = now
                mistakes += 1
            }
        }
        frames.confirm(bytes: confirmed.bytes, of: confirmed.frame, by: member)
        count(packets, lost: 0, in: index)
        flows[index].inFlight -= bytes
        deliveredBytes += UInt64(bytes)
        if highest > flows[index].highestConfirmed {
            flows[index].highestConfirmed = highest
            (unansweredSince, probes) = (now, 0)
            // The count begins again when the member restarts.
            let inflow =
                isAbsent ? 0 : max(0, Int(Int32(bitPattern: reportedInflow.map { receipt.header.inflow &- $0 } ?? 0)))
            inflowBytes += UInt64(inflow)
            (reportedInflow, isAbsent) = (receipt.header.inflow, false)
            window.noteDelivered(bytes, inflow: inflow, now: now)
            if receipt.header.latest.flow == flow { measure(sent[highest], receipt.header, now: now) }
        } else {
            window.noteDelivered(bytes, inflow: 0, now: now)
        }
        return mistakes
    }

    private mutating func noteMistake(in index: Int, age: UInt64) {
        count(lost: -1, in: index)
        window.spread.noteMistake()
        let lateness = age - min(age, latestAnswerNanoseconds)
        let wanted = max(lateness + lateness / 4, roundTrip.smoothed / 2)
        reorderNanoseconds = max(reorderNanoseconds, min(wanted, roundTrip.smoothed + Self.firstTimeoutNanoseconds))
    }

    private mutating func measure(_ packet: SentPacket, _ receipt: Receipt.Header, now: UInt64) {
        let elapsed = now - packet.sentAt
        let travelled = elapsed - min(elapsed, UInt64(receipt.heldNanoseconds))
        if window.followRoute(
            sentAt: packet.sentAt, arrivedAt: receipt.latest.arrivedAt, roundTrip: travelled, now: now)
        {
            (roundTrip, answer, lateAnswer) = (AnswerTime(), AnswerTime(), AnswerTime())
        }
        // A process that was stopped for seconds, here or there, must not delay the next probes by as much.
        let most = min(
            roundTrip.timeout.map { 2 * $0 + Self.absenceNanoseconds / 4 } ?? .max, Self.sampleNanosecondsMaximum)
        let network = min(travelled, most)
        latestAnswerNanoseconds = elapsed
        roundTrip.note(network)
        if packet.request == .withStatus {
            lateAnswer.noteCapped(min(elapsed, most))
        } else {
            answer.note(min(elapsed, most))
        }
        if receipt.coversBothFlows { flows[receipt.latest.flow.other.rawValue].overtakenAt = packet.sentAt }
        let sample = PathDelay.Sample(
            sentAt: packet.sentAt, arrivedAt: receipt.latest.arrivedAt, networkNanoseconds: network,
            answerNanoseconds: answer.smoothed)
        window.note(sample, loss: loss, inFlight: inFlight, now: now)
    }

    // MARK: Losses and timeouts

    /// A packet is lost when a later one has arrived, and the time that reordering may take has passed.
    mutating func findLosses(
        group: inout SentPackets, direct: inout SentPackets, _ frames: inout HeldFrames, now: UInt64
    ) {
        lossAt = min(findLosses(0, &group, &frames, now), findLosses(1, &direct, &frames, now))
    }
    private mutating func findLosses(_ index: Int, _ sent: inout SentPackets, _ frames: inout HeldFrames, _ now: UInt64)
        -> UInt64
    {
        var number = flows[index].inFlight == 0 ? sent.next : max(flows[index].oldest, sent.oldest)
        defer { flows[index].oldest = number }
        let wait = latestAnswerNanoseconds + max(roundTrip.smoothed / 4, reorderNanoseconds)
        while number < sent.next {
            if case let packet = sent[number], packet.inFlight.contains(member) {
                guard number < flows[index].highestConfirmed || packet.sentAt < flows[index].overtakenAt else { break }
                guard now >= packet.sentAt + wait else { return packet.sentAt + wait }
                sent[number].inFlight.remove(member)
                sent[number].lost.insert(member)
                flows[index].inFlight -= Int(packet.slice.bytes)
                window.spread.noteLoss(packetsSinceLast: number - flows[index].lastLost, now: now)
                flows[index].lastLost = number
                count(lost: 1, in: index)
                reorderNanoseconds -= reorderNanoseconds / (now < reorderedAt + Self.reorderMemoryNanoseconds ? 32 : 1)
                window.noteLoss(sentAt: packet.sentAt, loss: loss, now: now)
                if !packet.replaced.contains(member) { repair(packet.slice, &frames) }
            }
            number += 1
        }
        return .max
    }
    private mutating func repair(_ slice: FrameSlice, _ frames: inout HeldFrames) {
        if let last = repairs.last, last.frame == slice.frame, last.offset + last.bytes == slice.offset, !isProbing {
            repairs[repairs.count - 1].bytes += slice.bytes
        } else if repairs.count < Self.repairsMaximum, slice.repeats < Self.repeatsMaximum {
            repairs.append(slice)
        } else {
            frames.giveUp(slice.frame, for: member)
        }
    }

    private var timeout: UInt64 {
        let usual = lastSent.request == .withStatus ? lateAnswer.timeout ?? answer.timeout : answer.timeout
        return max(usual ?? lateAnswer.timeout ?? Self.firstTimeoutNanoseconds, roundTrip.smoothed)
    }
    private var probeAt: UInt64 {
        max(window.pausedUntil, max(lastSent.at, unansweredSince) + timeout << min(probes, 16))
    }
    private var absentAt: UInt64 { unansweredSince + max(Self.absenceNanoseconds, 4 * timeout) }
    /// From then on a quorum goes on without this member: the network cannot explain its silence, so its process has paused or ended.
    var quietAt: UInt64 {
        guard inFlight > 0 else { return .max }
        return max(
            unansweredSince + 3 * (roundTrip.timeout ?? Self.firstTimeoutNanoseconds),
            heardAt + Self.missedHeartbeatNanoseconds)
    }
    /// When ``expire(group:direct:_:now:)`` has something to do.
    var deadline: UInt64 { inFlight == 0 ? .max : min(lossAt, probeAt, absentAt) }

    mutating func expire(group: inout SentPackets, direct: inout SentPackets, _ frames: inout HeldFrames, now: UInt64) {
        if now >= lossAt { findLosses(group: &group, direct: &direct, &frames, now: now) }
        guard inFlight > 0 else { return }
        if now >= absentAt {
            writeOff(group: &group, direct: &direct, &frames)
            isAbsent = true
        } else if now >= probeAt {
            (probes, lastSent.at) = (probes + 1, now)
            // The receipt for any later packet shows what became of the earlier ones.
            if repairs.isEmpty, let slice = replaceLast(1, &direct, frames) ?? replaceLast(0, &group, frames) {
                repairs.append(slice)
            }
            isProbing = !repairs.isEmpty
            if !isProbing { writeOff(group: &group, direct: &direct, &frames) }
        }
    }
    private func replaceLast(_ index: Int, _ sent: inout SentPackets, _ frames: borrowing HeldFrames) -> FrameSlice? {
        for number in (max(flows[index].oldest, sent.oldest)..<sent.next).reversed()
        where sent[number].inFlight.subtracting(sent[number].replaced).contains(member)
            && frames[sent[number].slice.frame]?.awaited.contains(member) == true
        {
            sent[number].replaced.insert(member)
            return sent[number].slice
        }
        return nil
    }

    /// Stops waiting for all that is in flight or lost. The member requests what it lacks.
    mutating func writeOff(group: inout SentPackets, direct: inout SentPackets, _ frames: inout HeldFrames) {
        writeOff(.group, &group, &frames)
        writeOff(.direct, &direct, &frames)
        for slice in repairs { frames.giveUp(slice.frame, for: member) }
        repairs.removeAll(keepingCapacity: true)
        (isProbing, probes, lossAt) = (false, 0, .max)
        precondition(inFlight == 0, "bytes are in flight without a packet")
    }
    mutating func writeOff(_ flow: Flow, _ sent: inout SentPackets, _ frames: inout HeldFrames) {
        for number in max(flows[flow.rawValue].oldest, sent.oldest)..<sent.next
        where sent[number].inFlight.contains(member) {
            sent[number].inFlight.remove(member)
            forget(sent[number], in: flow, &frames)
        }
    }
}
