// The discordant mix: one member's clock is wrong and jumps, the whole cluster is off for days, and a replica's state changes by itself.
import TriremeCore
import TriremeRuntime

extension Scenario {
    /// The run that a seed of the discordant mix stands for.
    package static func discordant(seed: UInt64) -> Scenario {
        var random = CoreRandom(seed: seed &* 0xB492_B66F &+ 0xC10C)
        guard let quorums = try? Quorums.standard(members: random.pick([3, 3, 5])) else {
            preconditionFailure("the usual quorums are refused")
        }
        var s = Scenario(seed: seed, quorums: quorums)
        s.mix = .discordant
        s.drawSizes(&random)
        s.drawNetwork(&random)
        s.faults = Fault.standard.filter { _ in random.below(4) == 0 } + [.handOver]
        s.orderings = (0..<s.members).map { _ in random.pick([.classic, .classic, .fast, .adaptive]) }
        s.wrongClock = Int(random.below(UInt64(s.members)))
        s.diverging = random.below(2) == 0 ? Int(random.below(UInt64(s.members))) : nil
        s.partitions = random.pick([0, 0, 0, 3])
        s.processors = 4
        // Long enough for some checkpoints, which come once a second.
        s.healAtNanoseconds = random.pick([1_200_000_000, 2_500_000_000])
        s.faultIntervalNanoseconds = random.pick([40_000_000, 120_000_000])
        s.workload.intervalNanoseconds = random.pick([4_000_000, 20_000_000])
        s.timing.readingNanoseconds = random.pick([20_000_000, 100_000_000])
        // By default a replica repairs itself once an hour, so an operator has to step in. Otherwise it repairs itself each time.
        let repairsOnce: Bool = random.below(2) != 0
        s.selfRepair = SelfRepair(
            probationNanoseconds: 150_000_000, pauseNanoseconds: repairsOnce ? 3_600_000_000_000 : 0)
        s.hasOperator = repairsOnce && s.diverging != nil
        return s
    }
}

extension World {
    static var year: Int64 { 31_557_600_000_000 }

    /// Sets all clocks right, within 20 ms, but for the wrong one.
    func setClocks(wrong: Int) {
        for node in nodes { setClock(of: node.replica.index, offBy: Int64(random.below(40_000)) - 20_000) }
        if random.below(2) == 0 { setClock(of: wrong, offBy: drawClockError()) }
    }
    private func drawClockError() -> Int64 {
        random.pick([-1, 1]) * (Self.year + Int64(random.below(UInt64(20 * Self.year))))
    }

    /// What happens beside the faults.
    func sowDiscord() {
        guard !disturbClocks() else { return }
        switch random.below(12) {
        case 0, 1, 2: if let wrong = scenario.wrongClock { setClock(of: wrong, offBy: drawClockError()) }
        case 3: if let wrong = scenario.wrongClock { setClock(of: wrong, offBy: 0) }
        case 4 where nodes.allSatisfy(\.isUp): stopAll(days: random.between(1, 30))
        case 5, 6: if let diverging = scenario.diverging { changeState(of: diverging) }
        default: break
        }
    }

    /// A difference is never reported without a cause, and an operator answers each verdict with a resync.
    func observeState(_ node: Node, _ participant: any Participant) {
        guard situations.changedStates > 0 else {
            return referee.demand(
                !nodes.contains { participant.comparison(with: $0.replica).differs },
                "replica \(node.replica) reports another state than a member's, and no state was changed")
        }
        guard scenario.hasOperator, participant.isOutvoted, !participant.isStranded
        else { return }
        trace.note(queue.now, node.replica.index, "is outvoted, and is told to resync")
        situations.resyncs += 1
        resync(node.replica.index)
    }
    /// A replica that has fetched a snapshot is only a copy of one side, so there may be no verdict. After a while the operator names a donor.
    func settleDispute() {
        guard situations.stranded > 0, queue.now > max(scenario.healAtNanoseconds, faultsHeldUntil) + 2_500_000_000,
            let donor = nodes.first(where: { $0.recording?.isChanged == false })?.replica
        else { return }
        for node in nodes where node.recording?.isChanged == true {
            guard let participant = node.participant, participant.comparison(with: donor).differs,
                !participant.isStranded
            else { continue }
            trace.note(queue.now, node.replica.index, "is told to resync from replica \(donor)")
            resync(node.replica.index, from: donor.index)
        }
    }
    /// Whether all replicas have one state again, and serve.
    var areStatesAlike: Bool {
        Set(nodes.compactMap { $0.recording?.isChanged }).count <= 1
            && !nodes.contains { $0.participant?.comparison(with: $0.replica).differs == true }
    }

    // MARK: For tests, too

    package func setClock(of replica: Int, offBy microseconds: Int64) {
        trace.note(queue.now, replica, "has a clock that is off by \(microseconds / 1_000) ms")
        let node = nodes[replica]
        node.wallOffset += Int64(time.truth(at: queue.now)) - Int64(node.wall(queue.now)) + microseconds
    }
    /// All machines are switched off for days.
    package func stopAll(days: Int) {
        trace.note(queue.now, nil, "all replicas are off for \(days) days")
        situations.longStops += 1
        // No datagram outlives such a stop.
        let silence: UInt64 = 3_000_000_000
        for node in nodes {
            crash(node, .power, restartAfter: silence + random.below(20_000_000))
            node.wallOffset += Int64(days) * 86_400_000_000
        }
        time.leap(by: UInt64(days) * 86_400_000_000, at: queue.now + 1)
        faultsHeldUntil = queue.now + silence + 20_000_000
    }
    /// A replica's state changes without a command, as by a state machine that is not deterministic.
    package func changeState(of replica: Int) {
        guard let recording = nodes[replica].recording, let participant = nodes[replica].participant else { return }
        trace.note(
            queue.now, replica, "will have another state after its next batch, from slot \(participant.executedSlot) on"
        )
        situations.changedStates += 1
        recording.changesWithNextBatch = true
    }
    package func resync(_ replica: Int, from donor: Int? = nil) {
        nodes[replica].participant?.resync(from: donor.map { ReplicaID($0) })
        wake(nodes[replica], after: 0)
    }
    package func participant(_ replica: Int) -> (any Participant)? { nodes[replica].participant }
    package func hasChangedState(_ replica: Int) -> Bool { nodes[replica].recording?.isChanged == true }
    /// How far the time that the last batch saw is ahead of the true time, in microseconds.
    package var timeError: Int64 { Int64(ledger.items.last?.timestamp ?? 0) - Int64(time.truth(at: queue.now)) }
}
