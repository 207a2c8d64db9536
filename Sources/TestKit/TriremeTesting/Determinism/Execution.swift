// One instance of a state machine that executes steps, without a replica. However the commands are batched, each has the same position and time.
import Trireme

struct Execution {
    /// How a member gets a batch.
    struct Delivery {
        var isPacked = false
        var isOwn = true
        var isWanted = true
    }
    /// A timer that stays due would never let a wait end.
    private static let firingsInOneWait = 100_000
    /// That of the newest cluster version.
    private static let textKeys: TextKeyRule = {
        let rule = TextKeyRule { _ in }
        (rule.isFormer, rule.limitsKeys) = (false, true)
        return rule
    }()

    /// Its partitions.
    var state: [AnyStateMachine]
    let version: Int
    var blueprint: Blueprint
    private let recorder = Recorder()
    private(set) var position = OrderPosition(slot: 1, index: 0)
    private(set) var time = startTime

    init(_ blueprint: Blueprint, version: Int) throws {
        self.blueprint = blueprint
        self.version = version
        state = try blueprint.make()
        for step in stride(from: 2, through: version, by: 1) {
            for partition in state { partition.migrateState(toVersion: step) }
        }
    }
    var summary: StepResult.State { StepResult.State(digest: state.digest, nextTimer: state.nextTimer) }

    /// - Parameter steps: one step of any kind, or several commands, which share a batch.
    mutating func execute(_ steps: ArraySlice<Step>, _ delivery: Delivery = Delivery()) -> [StepResult] {
        var results: [StepResult]
        switch steps[steps.startIndex] {
        case .command: results = apply(steps.compactMap(\.command), delivery)
        case .wait(let duration): results = [wait(until: time + duration.microseconds)]
        case .endSession(let session, let reason):
            let moment = moment
            results = [
                StepResult(events: callEach { $0.sessionEnded(session, reason: reason, at: moment, events: &$1) })
            ]
        }
        results[results.count - 1].state = summary
        return results
    }

    // MARK: Between commands

    private var moment: Moment { Moment(timestamp: time, slot: position.slot, index: position.index, version: version) }

    /// As in an idle cluster, each timer gets a slot at its own time.
    private mutating func wait(until end: UInt64) -> StepResult {
        var result = StepResult()
        for _ in 0..<Self.firingsInOneWait {
            position = OrderPosition(slot: position.slot + 1, index: 0)
            guard state.nextTimer <= end else {
                time = end
                return result
            }
            time = max(time, state.nextTimer)
            let moment = moment
            result.events += callEach { if $0.nextTimer <= moment.timestamp { $0.fire(at: moment, events: &$1) } }
        }
        result.mistake =
            "a timer is still due after \(Self.firingsInOneWait) calls of fire; let fire remove it, or shorten the wait"
        return result
    }
    /// Returns the events of all partitions.
    private func callEach(_ call: (AnyStateMachine, inout EventWriter) -> Void) -> [[UInt8]] {
        var events = EventWriter()
        for partition in state { call(partition, &events) }
        return events.all
    }

    // MARK: Commands

    private mutating func apply(_ commands: [(bytes: [UInt8], session: UInt64)], _ delivery: Delivery) -> [StepResult] {
        var mistake: String?
        Self.textKeys.during {
            for share in shares(of: commands.map(\.bytes)) {
                mistake = apply(share.numbers, of: commands, to: share.partition, delivery) ?? mistake
            }
        }
        position.index += UInt32(commands.count)
        let effects = recorder.take()
        var results = effects.commands.map { StepResult(reply: $0.reply, events: effects.events(of: $0)) }
        results[results.count - 1].mistake = mistake
        return results
    }

    /// As a replica splits a batch: each partition gets its own commands, up to the next one that touches several.
    private func shares(of commands: [[UInt8]]) -> [(partition: Int?, numbers: [UInt16])] {
        let routes = blueprint.routing?.route(CommandBatch(commands, version: version)) ?? commands.map { _ in 0 }
        var (shares, open) = ([(partition: Int?, numbers: [UInt16])](), 0)
        for (number, route) in routes.enumerated() {
            if number > 0, (route == nil) != (routes[number - 1] == nil) { open = shares.count }
            if let share = shares[open...].firstIndex(where: { $0.partition == route }) {
                shares[share].numbers.append(UInt16(number))
            } else {
                shares.append((route, [UInt16(number)]))
            }
        }
        return shares
    }

    /// Returns what is wrong with the number of replies.
    private func apply(
        _ numbers: [UInt16], of commands: [(bytes: [UInt8], session: UInt64)], to partition: Int?, _ delivery: Delivery
    ) -> String? {
        let own = numbers.map { commands[Int($0)].bytes }
        let layout = CommandBatch(own, isPacked: delivery.isPacked && own[0].count >= 8 && own[0].count % 4 == 0)
        let stride = layout.stride
        var replies = ReplyWriter(capacity: 256)
        replies.beginBatch(count: own.count, isWanted: delivery.isWanted)
        let users = UnsafeMutableBufferPointer<UserMark?>.allocate(capacity: commands.count)
        defer { users.deallocate() }
        _ = users.initialize(fromContentsOf: commands.map { blueprint.users[$0.session] })
        layout.bytes.withUnsafeBytes { payload in
            numbers.withUnsafeBufferPointer { numbers in
                commands.map(\.session).withUnsafeBufferPointer { sessions in
                    var origins = CommandOrigins(firstIndex: position.index)
                    (origins.numbers, origins.sessions) = (numbers.baseAddress, sessions.baseAddress)
                    origins.users = UnsafePointer(users.baseAddress)
                    let batch = CommandBatch(
                        payload: payload, count: own.count, stride: stride, slot: position.slot, timestamp: time,
                        isOwn: delivery.isOwn, version: version, origins: origins)
                    recorder.record(batch, partition: partition ?? state.count, replies: &replies) { batch, replies in
                        guard let partition else { return blueprint.routing!.applyToSeveral(batch, state, &replies) }
                        state[partition].apply(batch, replies: &replies)
                    }
                }
            }
        }
        var mistake: String?
        guard replies.mayHaveMistakes else { return nil }
        replies.checkClosely(isStrict: false) {
            switch $0 {
            case .tooMany(let replies, let commands), .tooFew(let replies, let commands):
                mistake = "apply has finished \(replies) replies for \(commands) commands"
            case .tooLarge(let limit): mistake = "a reply has more than \(limit) bytes"
            case .overBudget: break
            }
        }
        return mistake
    }
}
