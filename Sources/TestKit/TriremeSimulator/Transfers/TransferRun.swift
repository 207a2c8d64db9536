// One run of the transfers mix: clients, movers, finishers and backups take turns above the orders of three shards. A pure function of the seed.
import TriremeConfiguration
import TriremeRequests
import TriremeTyped
import TriremeWire

/// The state machines, coordinators, movers and finishers are the production ones. One more mover and one more finisher misbehave on purpose.
final class TransferRun {
    private static let turns: Int = 2_500
    private static let turnTime: Duration = .milliseconds(3)
    private static let healingRounds: Int = 30
    private static let ranges: [Int] = SimulatedBank.numbers.map { ShardKey($0).range }

    private let seed: UInt64
    private let trace: Trace
    private let wires: ServiceWires<SimulatedBank> = SimulatedBank.wires
    private let network: TransferNetwork
    private var history: TransferHistory = TransferHistory()
    private let tasks: SimulatedTasks
    private var hosts: [SimulatedHost]
    private var turn: Int = 0
    private var fault: String?

    private init(seed: UInt64, trace: Trace, shards: [any TransferShard]) {
        (self.seed, self.trace) = (seed, trace)
        network = TransferNetwork(shards, seed: mixed(0x7472_616E, seed), trace: trace)
        tasks = SimulatedTasks(seed: mixed(0x7461_736B, seed))
        hosts = shards.map { [network, tasks] _ in SimulatedHost(network, tasks) }
    }

    /// - Parameter engines: `nil` for lists.
    static func run(seed: UInt64, trace: Trace, engines: TransferShardMaker?, steps: RunSteps? = nil) -> RunResult {
        var (result, fault) = (RunResult(seed: seed), String?.none)
        do {
            let shards: [any TransferShard] = try (0..<3).map { try engines?(seed, $0, steps) ?? OrderedShard() }
            let run = TransferRun(seed: seed, trace: trace, shards: shards)
            defer { (result.situations.transfers, result.events) = (run.network.counts, run.turn) }
            fault = try run.run()
        } catch { fault = "\(error)" }
        result.traceHash = trace.hash
        result.violation = fault.map {
            Violation(
                seed: seed, timeNanoseconds: UInt64(result.events) * 1_000, sentence: $0,
                options: "--mix transfers" + (engines == nil ? " --lists" : ""))
        }
        return result
    }

    /// Returns the first broken promise.
    private func run() throws -> String? {
        defer {
            for host in hosts { host.kill() }
            tasks.runToEnd()
            network.end()
        }
        while turn < Self.turns, fault == nil {
            try takeTurn()
            try runHosts()
        }
        if fault == nil { try heal() }
        for shard in network.shards {
            trace.fold(try TriremeWire.Wire<[Int: SimulatedBank.Account]>().digest(of: shard.accounts))
        }
        return fault
    }

    private func takeTurn() throws {
        turn += 1
        let (shard, router) = (network.draw(3), network.draw(hosts.count))
        switch network.draw(400) {
        case 0..<14: transfer(by: router)
        case 14..<30: useOneAccount(by: router)
        case 30..<34: writeInPipeline(by: router)
        case 34..<42: move(by: router, to: shard)
        case 42..<46: try meddle(at: shard, abandons: network.draw(3) == 0)
        case 46..<59: hosts[shard].review(shard: shard, isSequencer: router != 0)
        case 59:
            network.counts.killedHosts += 1
            restart(host: router)
        case 60..<63: try network.shards[shard].pass(microseconds: UInt64(network.draw(4_000_000)))
        case 63..<75:
            let latest = network.shards.map(\.now).max() ?? 0
            for shard in network.shards { try shard.pass(microseconds: latest - min(latest, shard.now)) }
        case 75..<77:
            network.counts.kills += 1
            try network.shards[shard].restart()
        case 77..<81:
            network.isolated = network.isolated == nil && network.draw(3) == 0 ? shard : nil
            network.counts.partitions += network.isolated == nil ? 0 : 1
        case 81: if network.draw(2) == 0 { backUp() }
        default:
            // The hosts repeat what has timed out, so a queue that grew would never shrink.
            for _ in 0..<network.speed + network.pendingCount / 16 {
                try network.deliverOne()
                tasks.run()
            }
        }
    }

    private func owner(of account: Int, by router: Int) -> Int {
        hosts[router].atlas.owner(ofRange: Self.ranges[account])
    }

    // MARK: Clients

    private func transfer(by router: Int) {
        var accounts: [Int] = []
        for account in (0..<3).map({ _ in network.draw(Self.ranges.count) }) where !accounts.contains(account) {
            accounts.append(account)
        }
        let (number, onlyReads) = (history.operations.count, network.draw(4) == 0)
        let (written, amount) = onlyReads ? ([], 0) : (accounts, network.draw(60))
        let commands = accounts.enumerated().map { index, account in
            let change = SimulatedBank.Change(
                account: account, amount: index == 0 ? -amount * (accounts.count - 1) : amount, author: number,
                onlyReads: onlyReads)
            return Coordinator.Command(
                ranges: [Self.ranges[account]], bytes: wires.command.encode(change), mayWrite: !onlyReads)
        }
        history.operations.append(.init(begin: turn, written: written))
        hosts[router].transact(commands) { [unowned self] result in
            switch result {
            case .success(.committed(let replies, _)):
                network.counts.committed += 1
                let counts: [Int] = replies.compactMap { try? wires.reply.decode($0) }
                if counts.count != accounts.count { fault = fault ?? "operation \(number) has got wrong replies" }
                history.operations[number] = .init(
                    begin: history.operations[number].begin, end: turn, written: written,
                    seen: Dictionary(uniqueKeysWithValues: zip(accounts, counts)), hasEffect: true)
            case .failure(let error) where error.code == .outcomeUnknown: network.counts.unknown += 1
            case .success(.declined), .failure:
                network.counts.aborted += 1
                history.operations[number].hasEffect = false
            }
        }
    }

    private func useOneAccount(by router: Int) {
        let (account, number, writes) = (
            network.draw(Self.ranges.count), history.operations.count, network.draw(2) == 0
        )
        let bytes =
            writes
            ? wires.command.encode(.init(account: account, amount: 0, author: number)) : wires.query.encode(account)
        history.operations.append(.init(begin: turn, written: writes ? [account] : []))
        network.request(owner(of: account, by: router)) {
            try writes ? $0.execute(pipeline: [bytes])[0] : $0.read(bytes)
        } then: {
            [unowned self] reply in
            let notice = wires.reply.notice(in: reply)
            history.operations[number].hasEffect = notice == nil
            switch notice {
            case .locked:
                network.counts.locked += 1
                let claim = TransactionStep.claim(network.newID(), KeyLock(ShardKey(account).lock, isShared: !writes))
                if network.draw(4) == 0 { network.send(claim, to: owner(of: account, by: router)) }
            case .moved(let run):
                network.counts.redirected += 1
                hosts[router].atlas.learn([run])
            case nil:
                (history.operations[number].seen, history.operations[number].end) = (
                    [account: try wires.reply.decode(reply)], turn
                )
            }
        }
    }

    /// Those of its writes that are executed have to be so in their order.
    private func writeInPipeline(by router: Int) {
        let (account, first) = (network.draw(Self.ranges.count), history.operations.count)
        let numbers = first..<first + 2 + network.draw(6)
        history.operations += numbers.map { .init(begin: turn, written: [account], follows: first..<$0) }
        let commands = numbers.map { wires.command.encode(.init(account: account, amount: 0, author: $0)) }
        network.request(owner(of: account, by: router)) {
            try $0.execute(pipeline: commands)
        } then: { [unowned self] replies in
            network.counts.pipelines += 1
            for (number, reply) in zip(numbers, replies) {
                history.operations[number].hasEffect = wires.reply.notice(in: reply) == nil
                guard history.operations[number].hasEffect == true else { continue }
                (history.operations[number].seen, history.operations[number].end) = (
                    [account: try wires.reply.decode(reply)], turn
                )
            }
        }
    }

    private func move(by router: Int, to target: Int) {
        let accounts = (0..<3).map { _ in network.draw(Self.ranges.count) }
        guard network.draw(3) > 0 else {
            return hosts[router].move(KeyRanges(accounts.map { Self.ranges[$0] }), to: target) { [unowned self] in
                network.counts.movedRanges += (try? $0.get())?.movedRanges ?? 0
            }
        }
        let source = owner(of: accounts[0], by: router)
        guard source != target else { return }
        let ranges = KeyRanges(accounts.filter { owner(of: $0, by: router) == source }.map { Self.ranges[$0] })
        let request = RangeMove.Request(id: network.newID(), source: source, target: target, ranges: ranges)
        TransferMover(request, on: network) { [unowned self] in hosts[router].atlas.learn($0) }.begin(
            streams: network.draw(4) > 0)
    }

    // MARK: Hosts

    /// A finisher that waits for nothing, so it often meets a coordinator or a mover that is still at work.
    private func meddle(at shard: Int, abandons: Bool) throws {
        let backlog = try network.shards[shard].backlog
        for header in backlog.prepared {
            network.decide(header, prepares: nil) { [unowned self] in
                if case .commit = $0 { network.counts.finished += 1 }
                if case .forgotten = $0 { network.counts.forgotten += 1 }
            }
        }
        for trace in try backlog.moves + network.shards[shard].streams.traces where abandons {
            network.counts.abandonedMoves += 1
            network.send(.move(.abandon(trace.id)), to: shard)
        }
    }

    private func restart(host: Int) {
        hosts[host].kill()
        hosts[host] = SimulatedHost(network, tasks)
    }

    /// Lets the hosts' time follow that of the shards, and runs their tasks.
    private func runHosts() throws {
        let latest: UInt64 = max(tasks.wallClock, network.shards.map(\.now).max() ?? 0)
        tasks.pass(Self.turnTime + .microseconds(latest - exchange(&tasks.wallClock, with: latest)))
        repeat { tasks.run() } while try network.answerLocalReads()
    }

    /// Pauses all shards, waits until each is drained, copies them one by one, and checks the copies if the pause has held.
    private func backUp() {
        let id = network.newID()
        var (copies, hasHeld) = ([[Int: SimulatedBank.Account]](), true)
        func inEachShard(_ work: @escaping (Int, @escaping () -> Void) -> Void, then: @escaping () -> Void) {
            var left = network.shards.count
            for shard in network.shards.indices {
                work(shard) {
                    left -= 1
                    if left == 0 { then() }
                }
            }
        }
        func drain(_ shard: Int, attempts: Int, _ done: @escaping () -> Void) {
            network.request(shard) {
                try $0.backlog
            } then: { backlog in
                hasHeld = hasHeld && (backlog.prepared.isEmpty || attempts > 0)
                if backlog.prepared.isEmpty || attempts == 0 {
                    done()
                } else {
                    drain(shard, attempts: attempts - 1, done)
                }
            }
        }
        func copy(_ shard: Int, _ done: @escaping () -> Void) {
            network.request(shard, { copies.append(try $0.ownAccounts) }, then: done)
        }
        func resume(_ shard: Int, _ done: @escaping () -> Void) {
            network.send(.resume(id), to: shard) { standing in
                hasHeld = hasHeld && standing == .done
                done()
            }
        }
        func check() {
            guard hasHeld else { return }
            network.counts.backups += 1
            fault = fault ?? TransferHistory.join(copies).fault.map { "in a backup, \($0)" }
        }
        func pause(_ shard: Int, _ done: @escaping () -> Void) {
            network.send(.pause(id, microseconds: 1_500_000), to: shard) { _ in done() }
        }
        let drainAll = { drain($0, attempts: 8, $1) }
        inEachShard(pause) {
            inEachShard(drainAll) { inEachShard(copy) { inEachShard(resume, then: check) } }
        }
    }

    /// All coordinators and movers die. The production finishers alone have to clear up.
    private func heal() throws {
        (network.hasFaults, network.isolated) = (false, nil)
        for host in hosts.indices { restart(host: host) }
        var isClean: Bool = false
        for _ in 0..<Self.healingRounds where !isClean {
            for shard in network.shards.indices {
                try network.shards[shard].pass(microseconds: 10_000_000)
                hosts[shard].review(shard: shard, isSequencer: true)
            }
            try runHosts()
            while network.pendingCount > 0 {
                try network.deliverOne()
                try runHosts()
            }
            isClean = try network.shards.map { try ($0.backlog, $0.streams) }.allSatisfy {
                $0.prepared.isEmpty && $0.dueAt == nil && $0.moves.isEmpty && $1.traces.isEmpty && $1.clearing == nil
            }
        }
        for shard in network.shards { try shard.settle() }
        let (accounts, wrong) = TransferHistory.join(try network.shards.map { try $0.accounts })
        let unreachable = try unreachableAccount(accounts)
        fault =
            fault ?? (isClean ? nil : "a record or a move is left") ?? wrong ?? history.fault(accounts) ?? unreachable
    }

    /// A router that knows nothing finds each account by following the notices.
    private func unreachableAccount(_ accounts: [SimulatedBank.Account]) throws -> String? {
        try SimulatedBank.numbers.first { account in
            var shard = account % 2
            for _ in network.shards.indices {
                let answer = try network.shards[shard].read(wires.query.encode(account))
                guard case .moved(let run) = wires.answer.notice(in: answer) else {
                    return answer != wires.answer.encode(accounts[account].authors.count)
                }
                shard = run.shard
            }
            return true
        }.map { "account \($0) cannot be found" }
    }
}
