// A model of the queues of two shards with one key each. Nobody dies and nothing times out, so a state that never settles is a deadlock.

struct QueueRules {
    /// A transaction that waits prepares one shard after the other, by rising number.
    var shardsRise = true
    /// The first attempt prepares all shards at once, and gives up where it meets a lock.
    var firstAttemptNeverWaits = true
    var transactionsStandBack = true
    var commandsKeepTheirOrder = true
    var onlyReadersShare = true
}

/// Three transactions use both keys, and two of them only read. One client pipelines a write and a read to shard 0.
struct QueueModel: ShardModel {
    var rules = QueueRules()

    enum User: Int, CaseIterable { case reader, otherReader, writer, firstCommand, secondCommand }
    enum Phase: Hashable { case atOnce, inTurn, aborting, committing, done }
    struct Shard: Hashable {
        var holders: Set<User> = []
        var queue: [User] = []
    }
    struct State: Hashable {
        var shards = [Shard(), Shard()]
        var phases = [Phase](repeating: .atOnce, count: 3)
        var sentCommands = 0
        var executedCommands = 0
        var fault: String?
    }

    var initial: State { State() }

    private func isCommand(_ user: User) -> Bool { user == .firstCommand || user == .secondCommand }
    private func conflicts(_ a: User, _ b: User) -> Bool { [a, b].contains { $0 == .writer || $0 == .firstCommand } }

    /// Returns whether the user has got the key. `earlier` wait for it.
    private func take(_ user: User, at shard: Int, earlier: [User], _ state: inout State) -> Bool {
        let holders = state.shards[shard].holders
        if holders.contains(where: { conflicts($0, user) && (rules.onlyReadersShare || user != .writer) }) {
            return false
        }
        let passed = earlier.filter { conflicts($0, user) && (!isCommand(user) || isCommand($0)) }
        if !passed.isEmpty, isCommand(user) ? rules.commandsKeepTheirOrder : rules.transactionsStandBack {
            return false
        }
        if holders.contains(where: { conflicts($0, user) }) { state.fault = "a key changes under a lock" }
        if !passed.isEmpty, !isCommand(user) { state.fault = "a waiter is passed, and may starve" }
        if user == .secondCommand, state.executedCommands == 0 { state.fault = "a pipeline is reordered" }
        if isCommand(user) { state.executedCommands += 1 } else { state.shards[shard].holders.insert(user) }
        return true
    }
    private func arrive(_ user: User, at shard: Int, waits: Bool, _ state: inout State) -> Bool {
        guard !take(user, at: shard, earlier: state.shards[shard].queue, &state) else { return true }
        if waits { state.shards[shard].queue.append(user) }
        return waits
    }
    private func release(_ user: User, at shard: Int, _ state: inout State) {
        state.shards[shard].holders.remove(user)
        var rest: [User] = []
        for waiter in state.shards[shard].queue where !take(waiter, at: shard, earlier: rest, &state) {
            rest.append(waiter)
        }
        state.shards[shard].queue = rest
    }

    func steps(from state: State, _ step: (String, State) -> Void) {
        func change(_ words: String, _ body: (inout State) -> Void) {
            var next = state
            body(&next)
            step(words, next)
        }
        if state.sentCommands < 2 {
            change("a command comes") {
                $0.sentCommands += 1
                _ = arrive($0.sentCommands == 1 ? .firstCommand : .secondCommand, at: 0, waits: true, &$0)
            }
        }
        for user in User.allCases where !isCommand(user) {
            let (number, phase) = (user.rawValue, state.phases[user.rawValue])
            let held = (0..<2).filter { state.shards[$0].holders.contains(user) }
            let unsent = (0..<2).filter { !held.contains($0) && !state.shards[$0].queue.contains(user) }
            switch phase {
            case .atOnce where held.count == 2, .inTurn where held.count == 2:
                change("\(user) is decided") { $0.phases[number] = .committing }
            case .atOnce, .inTurn:
                let waits = phase == .inTurn || !rules.firstAttemptNeverWaits
                for shard in unsent where phase == .atOnce || !rules.shardsRise || shard == held.count {
                    change("\(user) prepares \(shard)") {
                        if !arrive(user, at: shard, waits: waits, &$0) { $0.phases[number] = .aborting }
                    }
                }
            case .aborting, .committing:
                for shard in held { change("\(user) releases \(shard)") { release(user, at: shard, &$0) } }
                if held.isEmpty {
                    change("\(user) goes on") { $0.phases[number] = phase == .aborting ? .inTurn : .done }
                }
            case .done: break
            }
        }
    }

    func violation(in state: State) -> String? { state.fault }
    func isSettled(_ state: State) -> Bool { state.phases.allSatisfy { $0 == .done } && state.executedCommands == 2 }
}
