// What routers and movers send, seen by links that lead to two shards without a cluster.
import Synchronization
import Testing
import TriremeAwaits
import TriremeShards

private final class Link: ShardLink, CallTaker, @unchecked Sendable {
    /// Only used under the lock of `strengths`.
    let shard: LoneShard
    let position: CommandPosition
    let strengths: Mutex<[ReadStrength]> = Mutex([])
    let refusesHandOvers: Atomic<Bool> = Atomic(false)
    let largeRange: Atomic<Int> = Atomic(-1)
    let dropsCommits: Atomic<Bool> = Atomic(false)
    let isLost: Atomic<Bool> = Atomic(false)
    let givesCalls: Atomic<Bool> = Atomic(false)
    /// Each call fails with it, and only `stopped` leads to a detour.
    let callError: Mutex<TriremeError.Code?> = Mutex(nil)
    let lastTimeout: Mutex<Duration?> = Mutex(nil)
    var isConnected: Bool { true }

    init(_ entry: ShardMap.Entry) throws {
        (shard, position) = (try LoneShard(), CommandPosition(cluster: entry.cluster, slot: 9, index: 0))
        shard.now += UInt64(entry.id)
    }

    func submit(_ command: [UInt8], deadline: Deadline?, timeout: Duration?) throws(TriremeError) -> Reply {
        lastTimeout.withLock { $0 = timeout }
        if case .commit = command.withUnsafeBytes(TransactionCoding.step), dropsCommits.load(ordering: .relaxed) {
            throw TriremeError(.outcomeUnknown, "dropped")
        }
        if case .handOver = command.withUnsafeBytes(TransactionCoding.step), refusesHandOvers.load(ordering: .relaxed) {
            throw TriremeError(.notPermitted, "refused")
        }
        if case .move(.freeze(let request)) = command.withUnsafeBytes(TransactionCoding.step),
            request.ranges.contains(range: largeRange.load(ordering: .relaxed))
        {
            return (TransactionCoding.standings.encode(.refused(.tooLarge)), position)
        }
        return try outcome(strengths.withLock { _ in (try? shard.apply(command)) ?? [] })
    }
    func read(_ query: [UInt8], _ strength: ReadStrength, timeout: Duration?) throws(TriremeError) -> Reply {
        if isLost.load(ordering: .relaxed) { throw TriremeError(.unavailable, "lost") }
        let answer: [UInt8] = strengths.withLock { strengths in
            if query.withUnsafeBytes(TransactionCoding.inquiry) == nil { strengths.append(strength) }
            return shard.read(query)
        }
        return try outcome(answer)
    }
    /// A replica turns a notice into a refusal.
    private func outcome(_ bytes: [UInt8]) throws(TriremeError) -> Reply {
        if let notice = try? Wire<Vault.Reply>().notice(in: bytes) { throw TriremeError(.notice(notice)) }
        return (bytes, position)
    }
    func follow(_ kind: FeedKind, from start: FeedStart) throws(TriremeError) -> any ShardSource {
        throw TriremeError(.internal, "no feeds")
    }
    func close(timeout: Duration) {}

    func call(deadline: Deadline?, timeout: Duration?) -> Call? { call(CallTerms(timeout: timeout)) }
    func call(reading strength: ReadStrength, timeout: Duration?) -> Call? {
        call(CallTerms(reading: strength, timeout: timeout))
    }
    private func call(_ terms: CallTerms) -> Call? {
        givesCalls.load(ordering: .relaxed) ? try? (AwaitedCall(terms, to: self), self) : nil
    }
    func detour(after error: TriremeError, at handle: AnyObject) throws(TriremeError) -> any ShardLink {
        guard error.code == .stopped else { throw error }
        return self
    }
    func take(_ reference: Unmanaged<AwaitedCall>) {
        let call: AwaitedCall = reference.takeRetainedValue()
        do throws(TriremeError) {
            if let code = callError.withLock({ $0 }) { throw TriremeError(code, "failed") }
            let reply: [UInt8] =
                if let strength = call.terms.strength { try read(call.bytes, strength, timeout: nil).reply } else {
                    try submit(call.bytes, deadline: nil, timeout: nil).reply
                }
            reply.withUnsafeBytes { call.end(with: .reply($0), at: position, through: nil) }
        } catch {
            call.refuse(error)
        }
    }
    func take(_ calls: ArraySlice<Unmanaged<AwaitedCall>>, from runner: TaskRunner) { calls.forEach(take) }
    func error(of reason: Abandonment, isRead: Bool, isInFlight: Bool) -> TriremeError {
        TriremeError(.outcomeUnknown, "abandoned")
    }
}

@Suite struct MoveRoutingTests {
    private let links: [Link]
    private let map: ShardMap
    private let deposit = Vault.Command(account: 7, action: .add(5))

    init() throws {
        var configuration = TestCluster(members: 3).configuration
        configuration.shards = Configuration.Shard.evenly(2, over: [0, 1, 2])
        map = try configuration.shardMap
        links = try map.shards.map(Link.init)
    }
    private func makeRouter() throws -> ServiceRouter<Vault> {
        ServiceRouter(ShardRouter(ShardAtlas(map)) { [links] in links[$0.id] }, try ServiceCoder())
    }
    private func move() async throws {
        _ = try await Mover(makeRouter().coordinator, to: 1).move(KeyRanges([ShardKey(7).range]), progress: nil)
    }

    @Test func aFailedFirstAttemptIsRepeatedOnlyAtItsLinksDetour() async throws {
        let router = try makeRouter()
        links[0].givesCalls.store(true, ordering: .relaxed)
        links[0].callError.withLock { $0 = .outcomeUnknown }
        #expect(await thrown { try await router.submit(deposit, deadline: nil, timeout: nil) }?.code == .outcomeUnknown)
        links[0].callError.withLock { $0 = .stopped }
        #expect(try await router.query(7, .local, timeout: nil).answer.balance == 100)
        _ = try await router.submit(deposit, deadline: nil, timeout: .seconds(100))
        #expect(try await router.query(7, .local, timeout: nil).answer.balance == 105)
        #expect(try #require(links[0].lastTimeout.withLock { $0 }) < .seconds(100))
    }

    @Test(arguments: [false, true]) func aWeakReadOfAMovedKeyIsAtLeastAsNewAsTheMove(givesCalls: Bool) async throws {
        for link in links { link.givesCalls.store(givesCalls, ordering: .relaxed) }
        let router = try makeRouter()
        _ = try await router.submit(deposit, deadline: nil, timeout: nil)
        try await move()
        for _ in 0..<2 { #expect(try await router.query(7, .local, timeout: nil).answer.balance == 105) }
        #expect(
            links.map { $0.strengths.withLock { $0 } } == [[.local], [.linearizable, .atLeast(links[1].position)]])
    }

    @Test func ofTwoAddedShardsWithOneNumberOnlyTheFirstGetsRanges() async throws {
        let added = ShardMap.Entry(id: 2, cluster: map.cluster, ranges: [], addresses: [])
        let grown = try ShardMap(cluster: map.cluster, shards: map.shards + [added])
        var codes: [TriremeError.Code?] = []
        for range in [1, 9_000] {
            let all = links + [try Link(added)]
            let mover = Mover(Coordinator(ShardRouter(ShardAtlas(grown)) { all[$0.id] }, .init()), to: 2)
            codes.append(await thrown { try await mover.move(KeyRanges([range]), progress: nil) }?.code)
        }
        #expect(codes == [nil, .invalidConfiguration])
    }

    @Test(arguments: [false, true]) func anOpenHandOverToALostShardLeavesOneOwner(wasPassedOn: Bool) async throws {
        let added = ShardMap.Entry(id: 2, cluster: map.cluster, ranges: [], addresses: [])
        let (all, grown) = (links + [try Link(added)], try ShardMap(cluster: map.cluster, shards: map.shards + [added]))
        let coordinator = Coordinator(ShardRouter(ShardAtlas(grown)) { all[$0.id] }, .init())
        try all[0].shard.submit(deposit)
        all[0].dropsCommits.store(true, ordering: .relaxed)
        for target in wasPassedOn ? [1, 2] : [1] {
            _ = try await Mover(coordinator, to: target).move(KeyRanges([ShardKey(7).range]), progress: nil)
        }
        all[0].dropsCommits.store(false, ordering: .relaxed)
        all[1].isLost.store(true, ordering: .relaxed)
        all[2].shard.hasQueues = true
        let loss = try await ShardLoss(of: [1], coordinator.rounds)
        _ = try await loss.accept(heir: 2)
        #expect(loss.ranges == KeyRanges(8_192...16_383) && loss.doubts.count == 1)
        #expect([0, 2].map { all[$0].shard.balance(7) } == (wasPassedOn ? [100, 105] : [105, 100]))
        #expect(try all[0].shard.backlog.prepared.isEmpty)
    }

    @Test func aRangeThatIsTooLargeHoldsNoOtherBack() async throws {
        links[0].largeRange.store(5, ordering: .relaxed)
        let router = try makeRouter()
        let error = await thrown { try await Mover(router.coordinator, to: 1).move(KeyRanges(0..<30), progress: nil) }
        #expect(error?.message.hasPrefix("all ranges have moved but 5,") == true)
        #expect(router.coordinator.rounds.router.map.shards[0].ranges == [5...5, 30...8_191])
    }

    @Test func aHandOverThatTheTargetNeverGotLeavesTheRangeOpen() async throws {
        links[1].refusesHandOvers.store(true, ordering: .relaxed)
        #expect(await thrown { try await move() }?.code == .notPermitted)
        #expect(try await makeRouter().submit(deposit, deadline: nil, timeout: .zero).position == links[0].position)
    }
}
