// A typed service as the raw layer sees it, without a cluster.
import Testing
import Trireme

/// Does what a command says, and tells what its context has.
struct Probe: PartitionedService, TimedService, Equatable {
    enum Command: Equatable {
        case add(key: Int, Int)
        case look
        case draw
        case schedule(UInt64, at: UInt64)
        case scheduleAfter(UInt64, Duration)
        case cancel(UInt64)
        case novelty, future
        case wakeAll(UInt64)
        case forbidden, halfDone
    }
    enum Reply: Equatable {
        case total(Int)
        case seen(OrderPosition, now: UInt64, session: UInt64?, version: Int)
        case drawn([UInt64])
        case done(Bool)
    }
    enum Event: Equatable {
        case added(Int)
        case fired(UInt64, now: UInt64)
        case ended(UInt64?)
    }
    var totals: [Int: Int] = [:]
    var dice: [UInt64] = []

    static var newestVersion: Int { 2 }
    static func version(of command: Command) -> Int { command == .future ? 3 : command == .novelty ? 2 : 1 }
    static func partition(of command: Command) -> Int? {
        switch command {
        case .add(let key, _): key
        case .wakeAll, .forbidden, .halfDone: nil
        default: 0
        }
    }
    static func partition(ofQuery key: Int?) -> Int? { key }

    mutating func execute(_ command: Command, in context: inout Context) -> Reply {
        switch command {
        case .add(let key, let amount):
            totals[key, default: 0] &+= amount
            context.emit(.added(amount))
            return .total(totals[key]!)
        case .look: return .seen(context.position, now: context.now, session: context.session, version: context.version)
        case .draw: return .drawn([context.random.next(), context.random.next()])
        case .schedule(let timer, let time): context.schedule(timer, at: time)
        case .scheduleAfter(let timer, let delay): context.schedule(timer, after: delay)
        case .cancel(let timer): return .done(context.cancel(timer))
        case .novelty, .future, .wakeAll, .forbidden, .halfDone: totals[-1] = 1
        }
        return .done(true)
    }
    static func execute(_ command: Command, across partitions: inout ServicePartitions<Probe>) -> Reply? {
        if command == .halfDone { partitions.update(0) { probe, _ in probe.totals[0] = 1 } }
        guard case .wakeAll(let first) = command else { return nil }
        return .drawn(
            (0..<partitions.count).map { place in
                partitions.update(place) { _, context in
                    context.schedule(first + UInt64(place), after: .milliseconds(1))
                    context.emit(.added(place))
                    return context.random.next()
                }
            })
    }
    mutating func fire(_ timer: UInt64, in context: inout Context) {
        context.emit(.fired(timer, now: context.now))
        dice.append(context.random.next())
        // This one asks for the past, again and again.
        if timer == 99 { context.schedule(99, at: 0) }
    }
    mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, in context: inout Context) {
        context.emit(.ended(context.session))
    }
    func answer(_ key: Int?) -> Int { key.map { totals[$0] ?? 0 } ?? totals.values.reduce(0, +) }
    static func answer(_ key: Int?, across partitions: [Probe]) -> Int? { partitions.reduce(0) { $0 + $1.answer(nil) } }
}

extension ServiceMachine where Service == Probe {
    fileprivate mutating func run(
        bytes: [[UInt8]], slot: UInt64 = 1, at time: UInt64 = 0, version: Int = 1, session: UInt64? = nil,
        isOwn: Bool = true
    ) throws -> (replies: [Probe.Reply?], events: [Probe.Event]) {
        let batch = CommandBatch(bytes, slot: slot, timestamp: time, isOwn: isOwn, version: version, session: session)
        var replies = ReplyWriter(for: batch)
        apply(batch, replies: &replies)
        return (
            try replies.all.map { $0.isEmpty ? nil : try Wire<Probe.Reply>().decode($0) },
            try replies.allEvents.map(Wire().decode)
        )
    }
    @discardableResult fileprivate mutating func run(
        _ commands: Probe.Command..., slot: UInt64 = 1, at time: UInt64 = 0, version: Int = 1, session: UInt64? = nil
    ) throws -> [Probe.Reply?] {
        try run(bytes: commands.map(Wire().encode), slot: slot, at: time, version: version, session: session).replies
    }
    fileprivate mutating func fire(until time: UInt64) throws -> [Probe.Event] {
        var events = EventWriter()
        fire(at: Moment(timestamp: time), events: &events)
        return try events.all.map(Wire().decode)
    }
}

@Suite struct ServiceMachineTests {
    @Test func bytesThatDoNotDecodeAreRefusedAndNoReplySlips() throws {
        var machine = try ServiceMachine(Probe())
        let add = try Wire().encode(Probe.Command.add(key: 1, 5))
        let (replies, events) = try machine.run(bytes: [add, [], add.dropLast(), add + [0], [1, 2, 3, 4], add])
        #expect(replies == [.total(5), nil, nil, nil, nil, .total(10)])
        #expect(events == [.added(5), .added(5)])
    }

    @Test func aReplicaThatWantsNoRepliesHasTheSameStateAndEvents() throws {
        var machine = try ServiceMachine(Probe())
        let (replies, events) = try machine.run(bytes: [Wire().encode(Probe.Command.add(key: 1, 5))], isOwn: false)
        #expect(replies == [] && events == [.added(5)] && machine.service.totals == [1: 5])
    }

    @Test func aCommandIsRefusedUntilItsVersionIsInForce() throws {
        var machine = try ServiceMachine(Probe())
        #expect(machine.newestVersion == 2)
        #expect(try machine.run(.novelty) == [nil])
        #expect(machine.service == Probe())
        #expect(try machine.run(.novelty, version: 2) == [.done(true)])
    }

    @Test func theContextHasEachCommandsPlace() throws {
        var machine = try ServiceMachine(Probe())
        let replies = try machine.run(.look, .look, slot: 7, at: 1_000, version: 2, session: 3)
        #expect(replies == [0, 1].map { .seen(OrderPosition(slot: 7, index: $0), now: 1_000, session: 3, version: 2) })
    }

    /// The numbers are part of what services have computed, so they must stay.
    @Test func randomNumbersFollowFromPositionAndTime() throws {
        var machine = try ServiceMachine(Probe())
        let replies = try machine.run(.draw, .draw, slot: 7, at: 1_000) + machine.run(.draw, slot: 8, at: 1_000)
        #expect(
            replies == [
                .drawn([0x625E_75D7_4443_7D16, 0xB8C6_8E5F_ED2A_3387]),
                .drawn([0xD6F5_8D8E_4CF4_3D07, 0x8B4E_28E6_11BF_9228]),
                .drawn([0x6B0A_45A8_6D2B_3F6F, 0x08ED_7FDF_B503_590D]),
            ])
    }

    @Test func timersFireInOrderAndEachDrawsItsOwnNumbers() throws {
        var machine = try ServiceMachine(Probe())
        try machine.run(
            .schedule(2, at: 50), .schedule(1, at: 50), .scheduleAfter(3, .microseconds(30)), .schedule(4, at: 45),
            at: 10)
        #expect(
            try machine.run(.cancel(4), .cancel(4), .schedule(5, at: 51)) == [.done(true), .done(false), .done(true)])
        #expect(machine.nextTimer == 40)
        #expect(try machine.fire(until: 50) == [3, 1, 2].map { .fired($0, now: 50) })
        #expect(machine.nextTimer == 51 && Set(machine.service.dice).count == 3)
    }

    @Test func aTimerForThePastFiresAtTheNextTime() throws {
        var machine = try ServiceMachine(Probe())
        try machine.run(.schedule(99, at: 0), at: 10)
        #expect(try machine.fire(until: 10) == [])
        #expect(try machine.fire(until: 20) == [.fired(99, now: 20)])
        #expect(machine.nextTimer == 21)
    }

    @Test(arguments: [(Int128.max, UInt64.max), (.min, 11)])
    func noDurationTraps(attoseconds: Int128, due: UInt64) throws {
        var machine = try ServiceMachine(Probe())
        try machine.run(.scheduleAfter(1, Duration(attoseconds: attoseconds)), at: 10)
        #expect(machine.nextTimer == due)
    }

    @Test func theSnapshotAndTheDigestCoverStateAndTimers() throws {
        var machine = try ServiceMachine(Probe())
        var digests = [machine.digest]
        for command in [Probe.Command.add(key: 1, 5), .schedule(1, at: 50)] {
            try machine.run(command)
            digests.append(machine.digest)
        }
        #expect(Set(digests).count == 3)
        var writer = SnapshotWriter()
        try machine.snapshot(to: &writer)
        var copy = try ServiceMachine(Probe(totals: [9: 9]))
        var reader = SnapshotReader(writer.bytes)
        try copy.run(.schedule(7, at: 20))
        try copy.restore(from: &reader)
        #expect(copy.service == machine.service && copy.digest == machine.digest && reader.leftBytes == 0)
        #expect(try copy.fire(until: 50) == [.fired(1, now: 50)])
    }

    @Test func aPartitionedServiceWithoutPartitionsExecutesCommandsForSeveral() throws {
        var machine = try ServiceMachine(Probe())
        #expect(try machine.run(.forbidden) == [nil] && machine.service == Probe())
        try machine.run(.wakeAll(20))
        #expect(try machine.fire(until: 1_000) == [.fired(20, now: 1_000)])
    }

    @Test func anEndedSessionIsInTheContext() throws {
        var machine = try ServiceMachine(Probe())
        var events = EventWriter()
        machine.sessionEnded(4, reason: .closed, at: Moment(timestamp: 1), events: &events)
        #expect(try events.all.map(Wire().decode) == [Probe.Event.ended(4)])
    }
}
