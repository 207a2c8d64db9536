// What the directory asks of one host for the registers: to set them up, to move them to other keepers, and to recover them (PROTOCOL §23).

struct RegisterDuty: Sendable {
    /// The first keeper that the gossip sees may be stuck. After so long the others sweep too.
    private static let sweepTimeout: Duration = .seconds(30)

    private let base: HostBase
    private var node: RegisterNode { base.registers }

    init(_ base: HostBase) { self.base = base }

    /// Several hosts may do the same duty. That only wastes work.
    func isDue(in directory: Directory) -> Bool {
        guard let keepers = directory.records.registers else {
            return node.isWanted.load(ordering: .relaxed) || !node.store.summary.isEmpty || node.store.summary.wasSetUp
        }
        if node.hasLostItsKeepers, !keepers.isGathering { return true }
        guard !keepers.next.isEmpty else {
            return node.store.summary.crowdedEpoch == keepers.epoch && keepers.present.contains(node.me)
        }
        // ◆ The host of a recovery may be the only one with votes. Only the operator replaces it.
        if keepers.isGathering, !keepers.isFirstGathering { return keepers.next[0].host == base.id }
        if keepers.next.contains(node.me), node.age(of: keepers.epoch) > Self.sweepTimeout { return true }
        return node.me
            == (keepers.next + directory.records.keepers).first {
                directory.records.hosts[$0.host]?.incarnation == $0.number && base.network.health(of: $0.host) != .dead
            }
    }

    /// Takes one step.
    func perform(in directory: Directory) async throws(TriremeError) {
        do { try await advance(directory) } catch {
            node.obstacle.withLock { $0 = error.message }
            throw error
        }
        node.obstacle.withLock { $0 = nil }
    }

    private func advance(_ directory: Directory) async throws(TriremeError) {
        let (known, me, hosts) = (directory.records.registers, node.me, living(in: directory))
        if known?.isFirstGathering != false { try checkRestoredHosts(areAmong: hosts, in: directory) }
        // ◆ Nobody knows who kept the registers of a lost directory. So only the operator can say that enough hosts run.
        if known == nil, try await survey(running(in: directory)) {
            return try await change(nil) { next, _ in next = .awaitingRecovery }
        }
        // Two directories have given tokens. All hosts stop answering, since the recovery will void what one side decides meanwhile.
        if known?.isGathering == false, node.hasLostItsKeepers {
            return try await change(known) { next, _ in next = .awaitingRecovery }
        }
        guard let keepers = known, !keepers.isGathering || keepers.next == [me] else {
            return try await change(known) { next, _ in next.beginGathering(at: me, above: RegisterNode.wallClock()) }
        }
        guard !keepers.next.isEmpty else {
            return try await change(keepers) { next, _ in next.beginSweep(to: keepers.present) }
        }
        let donors = keepers.isGathering && !keepers.isFirstGathering ? await running(in: directory) : hosts
        var found = try await node.scan(keepers) {
            keepers.isGathering ? $0.gather(from: donors) : $0.read(isSweep: true)
        }
        // ◆ The scan has followed a higher epoch, which may be that of another directory. So a sweep has copied nothing.
        if case let newest = try await node.newestEpoch(), newest > keepers.epoch {
            guard keepers.isGathering else {
                guard try await base.proposer.newest().records.registers == keepers else { return }
                throw TriremeError(
                    .unavailable,
                    "the registers have keepers that the directory does not know: run trireme host recover")
            }
            return try await change(keepers) { next, _ in next.beginGathering(at: me, above: newest) }
        }
        if keepers.isGathering {
            found.raiseTokens(wallClock: RegisterNode.wallClock())
            // Another gatherer may have overtaken this one. To finish would void the votes that nobody has copied yet.
            guard try await node.store.withKeeper({ [found] in $0.install(found, epoch: keepers.epoch) }) else {
                return
            }
        }
        try await change(keepers) { next, directory in
            // With nothing to copy, the registers need not begin with a single keeper.
            if keepers.isGathering, found.values.isEmpty { next.beginSweep(to: directory.records.keepers) }
            next.finish(highestToken: found.highestToken)
        }
    }

    private func living(in directory: Directory) -> [Int] {
        directory.records.hosts.filter {
            $0 == base.id || $1.incarnation != nil && base.network.health(of: $0) != .dead
        }.map(\.key)
    }

    /// A recovery voids the votes of every host that it does not ask. So it also asks those that the gossip has not noticed yet.
    private func running(in directory: Directory) async -> [Int] {
        let living = living(in: directory)
        let others = directory.records.hosts.keys.filter { !living.contains($0) }
        let answers = await base.network.ask(all: others, .registers, [], timeout: .seconds(1), includesDead: true)
        return living + answers.filter { $1 != RegisterNode.Fitness.fit }.keys
    }

    /// ◆ A restore gives the registers only to hosts with shards, and the first gathering must not miss them all.
    private func checkRestoredHosts(areAmong hosts: [Int], in directory: Directory) throws(TriremeError) {
        let owners = Set(directory.layout.shards.flatMap(\.members).map(\.host))
        guard case let missing = owners.subtracting(hosts).sorted(), 2 * missing.count >= owners.count else { return }
        throw TriremeError(
            .unavailable, "their first use needs most hosts with shards: start \(Configuration.list("host", missing))")
    }

    /// Returns whether a host has the registers of another directory. It throws if a host is silent, since that one may have them.
    private func survey(_ hosts: [Int]) async throws(TriremeError) -> Bool {
        let answers = await base.network.ask(all: hosts, .registers, [], timeout: .seconds(2), includesDead: true)
        let silent: [Int] = hosts.filter { answers[$0] == nil }.sorted()
        guard !silent.isEmpty else { return answers.values.contains(RegisterNode.Fitness.hasRegisters) }
        throw TriremeError(
            .unavailable,
            "their first use needs an answer from every host that runs: check or stop \(Configuration.list("host", silent))"
        )
    }

    /// Does nothing once the directory has other keepers than `known` ◆.
    private func change(_ known: RegisterKeepers?, _ edit: (inout RegisterKeepers, Directory) -> Void)
        async throws(TriremeError)
    {
        try await base.proposer.change { directory in
            guard directory.records.registers == known else { return }
            var keepers = known ?? RegisterKeepers()
            edit(&keepers, directory)
            directory.records.registers = keepers
        }
    }

    /// For a directory that has its majority, while the registers' keepers or their gatherer are lost. Returns whether that is so.
    func recoverAlone() async throws(TriremeError) -> Bool {
        guard let directory = base.store.directory, let keepers = directory.records.registers else { return false }
        let needed = keepers.isGathering ? keepers.next : keepers.present
        let hosts = await base.network.ask(all: needed.map(\.host), .registers, [], timeout: .seconds(2)).keys
        let answering = needed.filter {
            hosts.contains($0.host) && directory.records.hosts[$0.host]?.incarnation == $0.number
        }
        // An old directory may have returned after a recovery. A read then learns an epoch that no directory has any more.
        let isRead: Bool = (try? await node.call("probe", timeout: .seconds(1), edit: nil)) != nil
        // A copy answers, but does not vote while another keeper is lost.
        let waitsAsCopy: Bool = !isRead && node.doubt.withLock { $0.isCopied }
        let isLost: Bool = waitsAsCopy || !KeeperQuorum(majoritiesOf: [needed]).isMet(by: answering)
        let heard: UInt64 = try await node.newestEpoch()
        guard isLost || heard > keepers.epoch else { return false }
        try await base.proposer.change { [me = node.me] directory in
            guard let newest = directory.records.registers, newest.present == keepers.present,
                isLost || heard > newest.epoch,
                !newest.isGathering || newest.next != [me]
            else { return }
            directory.records.registers?.beginGathering(at: me, above: max(heard, RegisterNode.wallClock()))
        }
        // This host's copy may only have been stale.
        return isLost || base.store.directory?.records.registers?.epoch ?? 0 > heard
    }

    /// For an operator; `nil` where the cluster has never used registers. It tries a read, since the gossip cannot see lost votes.
    func health() async -> String? {
        guard let keepers = base.store.directory?.records.registers else { return nil }
        do { _ = try await node.call("probe", timeout: .seconds(2), edit: nil) } catch {
            return "registers: a read fails, since \(error.message)"
        }
        return "registers: they answer, with their keepers on \(Configuration.list("host", keepers.quorum.hosts))"
    }

    /// `nil` where the cluster has never used registers.
    ///
    /// - Parameter allowsStale: without a quorum, a keeper gives its own votes.
    func contentsForBackup(allowsStale: Bool) async throws(TriremeError) -> RegisterContents? {
        try await reading(of: newestKeepers(), allowsStale: allowsStale).contents
    }

    /// Pauses the changes at all hosts, for a moment at most, and reads all registers.
    func pauseAndRead() async throws(TriremeError) -> RegisterReading {
        let keepers = await knownKeepers()
        if keepers != nil { await node.pause.begin(at: hosts) }
        return try await reading(of: keepers, allowsStale: false)
    }
    /// Takes the registers' stamp again, and ends the pause.
    func readAndResume() async throws(TriremeError) -> RegisterReading {
        let keepers = await knownKeepers()
        defer { if keepers != nil { node.pause.end(at: hosts) } }
        guard let keepers else { return try await reading(of: nil, allowsStale: false) }
        return try await node.reading(keepers, withValues: false)
    }

    private var hosts: [Int] { base.store.directory.map { Array($0.records.hosts.keys) } ?? [] }
    /// A cluster may have no directory, and still needs backups.
    private func newestKeepers() async -> RegisterKeepers? { try? await base.proposer.newest().records.registers }
    /// A read learns of newer keepers by itself, and a silent host would hold up the question for the newest directory.
    private func knownKeepers() async -> RegisterKeepers? {
        if let known = base.store.directory?.records.registers { known } else { await newestKeepers() }
    }

    private func reading(of keepers: RegisterKeepers?, allowsStale: Bool) async throws(TriremeError) -> RegisterReading
    {
        var found: RegisterReading
        if let keepers {
            do { found = try await node.reading(keepers, withValues: true) } catch {
                let hasVotes = keepers.isGathering ? !node.store.summary.isEmpty : keepers.present.contains(node.me)
                guard allowsStale, hasVotes else { throw error }
                found = RegisterReading(contents: try await node.store.withKeeper { $0.contents }, stamp: nil)
            }
        } else {
            // No register changes without keepers.
            found = RegisterReading(
                contents: try await node.store.withKeeper { $0.isEmpty ? nil : $0.contents }, stamp: 0)
        }
        found.contents?.cluster = "\(base.configuration.clusterID)"
        return found
    }
}
