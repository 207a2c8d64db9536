// Has the keepers decide changes of the directory, and brings this host's copy up to date (PROTOCOL §22). Any host may propose.
import Synchronization

final class DirectoryProposer: Sendable {
    private static let stepTimeout: Duration = .seconds(2)
    /// A keeper that is silent for so long loses its place.
    private static let lossTimeout: Duration = .seconds(10)

    private struct State {
        var round: UInt64 = 0
        var silentSince: [Int: ContinuousClock.Instant] = [:]
        var isFetching: Bool = false
        var isTelling: Bool = false
        var isProposing: Bool = false
    }
    private let host: Int
    private let store: DirectoryStore
    private let network: HostNetwork
    private let state: Mutex<State> = Mutex(State())

    init(host: Int, _ store: DirectoryStore, _ network: HostNetwork) {
        (self.host, self.store, self.network) = (host, store, network)
        network.announce(version: store.directory?.version ?? 0)
        network.answer(.directory) { store.answer($0, reply: $1) }
        network.whenDepartedSpeaks { [weak self] other in
            guard let self, let directory = store.directory, !state.withLock({ exchange(&$0.isTelling, with: true) })
            else { return }
            Task {
                for await _ in self.ask([other], .learn(directory), after: nil) {}
                self.state.withLock { $0.isTelling = false }
            }
        }
        network.whenNewerVersion { [weak self] other in
            guard let self, !state.withLock({ exchange(&$0.isFetching, with: true) }) else { return }
            Task {
                await self.fetch(from: [other])
                self.state.withLock { $0.isFetching = false }
            }
        }
    }

    /// By what the gossip says now.
    func keeperChoice(in directory: Directory) -> KeeperChoice {
        let silent = directory.layout.members.map(\.id).filter { network.health(of: $0) == .dead }
        return state.withLock { state in
            state.silentSince = Dictionary(uniqueKeysWithValues: silent.map { ($0, state.silentSince[$0] ?? .now) })
            return KeeperChoice(
                silent: Set(silent), lost: Set(state.silentSince.filter { $0.value + Self.lossTimeout < .now }.keys))
        }
    }
    func hasQuorum(in directory: Directory) -> Bool {
        2 * directory.records.keepers.count { network.health(of: $0.host) != .dead } > directory.records.keepers.count
    }

    /// The newest version that the keepers who answer know of. It founds the directory if there is none.
    func newest() async throws(TriremeError) -> Directory {
        guard let known = store.directory else { return try await found() }
        await fetch(from: known.records.keepers.map(\.host))
        return store.directory ?? known
    }

    /// Asks the keepers of the newest version; `nil` without a directory.
    func callRoll(besides absent: Int, attempts: Int = 3) async -> DirectoryRoll? {
        guard let known = store.directory else { return nil }
        let hosts: [Int] = known.records.keepers.map(\.host).filter { $0 != absent && network.health(of: $0) != .dead }
        func prepare(_ ballot: DirectoryBallot, at hosts: [Int]) -> AsyncStream<(Int, DirectoryAnswer)> {
            ask(hosts, .prepare(after: known.version, ballot), after: known)
        }
        var roll = DirectoryRoll(of: known.records)
        // Only a promise names an incarnation. One for the lowest ballot, or for the keeper's own, outbids no proposal.
        for await (other, first) in prepare(.lowest, at: hosts) {
            var (answer, promised): (DirectoryAnswer, DirectoryBallot) = (first, .lowest)
            if case .outbid(let ballot) = first {
                for await (_, next) in prepare(ballot, at: [other]) { (answer, promised) = (next, ballot) }
            }
            if case .promise(let number, let vote) = answer {
                roll.note(Keeper(host: other, number: number), promised: promised, vote)
            }
            if case .newer(let decided) = answer { await store.learn(decided) }
        }
        guard store.directory?.version != known.version, attempts > 1 else { return roll }
        return await callRoll(besides: absent, attempts: attempts - 1)
    }

    /// Applies `edit` to the newest version until the result is decided.
    ///
    /// - Parameter edit: it may run again on its own result, and must change nothing then.
    /// - Throws: what `edit` throws; `unavailable` where nothing was changed; `outcomeUnknown` where the change may still be decided.
    @discardableResult func change<Value>(
        timeout: Duration = .seconds(5), onlyTidies: Bool = false,
        _ edit: (inout Directory) throws(TriremeError) -> Value
    ) async throws(TriremeError) -> Value {
        let end = ContinuousClock.now + timeout
        var isInDoubt = false
        // This host's own proposals would only outbid each other.
        while state.withLock({ exchange(&$0.isProposing, with: true) }) {
            guard .now < end, (try? await Task.sleep(for: .milliseconds(2))) != nil else {
                throw noQuorum(isInDoubt: false)
            }
        }
        defer { state.withLock { $0.isProposing = false } }
        for attempt in 1... {
            let base: Directory
            if let known = store.directory { base = known } else { base = try await found() }
            var wanted = base
            let value = try edit(&wanted)
            // What changes nothing needs no quorum.
            guard onlyTidies || wanted != base else { return value }
            wanted.tidy(keeperChoice(in: wanted))
            guard wanted != base else { return value }
            // ◆ No host could read a version whose layout breaks a rule.
            try wanted.layout.validate()
            _ = try wanted.applied(
                to: store.file, at: wanted.hasRemoved(host: host) ? wanted.layout.members[0].id : host)
            var proposal = DirectoryProposal(wanted, after: base, nextBallot())
            let decided = await decide(&proposal, after: base)
            wanted.records.version += 1
            if decided == wanted { return value }
            if case .accept = proposal.question { isInDoubt = true }
            guard .now < end, !Task.isCancelled else { break }
            if decided == nil { try? await Task.sleep(for: .milliseconds(Int.random(in: 5...20 * min(attempt, 10)))) }
        }
        throw noQuorum(isInDoubt: isInDoubt)
    }

    private func noQuorum(isInDoubt: Bool) -> TriremeError {
        let keepers = Configuration.list("host", store.directory?.records.keepers.map(\.host) ?? [])
        return TriremeError(
            isInDoubt ? .outcomeUnknown : .unavailable,
            "a majority of the directory's keepers (\(keepers)) has not voted, so \(isInDoubt ? "the change may still take effect" : "nothing was changed"): "
                + "bring them back and try again, or run trireme host recover if they are lost for good")
    }

    /// Goes on from this host's copy, with new keepers. The former ones must never return as a majority ◆.
    func recover() async throws(TriremeError) -> Directory {
        guard let known = store.directory else { return try await found() }
        await fetch(from: known.layout.members.map(\.id))
        var next = store.directory ?? known
        var answering = 0
        // Hosts that have lost their votes keep proposing. Only a promise names their incarnation, so this ballot has to beat theirs.
        state.withLock { $0.round = max($0.round, RegisterNode.wallClock()) }
        for await (other, answer) in ask(
            next.layout.members.map(\.id), .prepare(after: next.version, nextBallot()), after: next)
        {
            let keeper = next.records.keepers.first { $0.host == other }
            switch answer {
            case .promise(let number, _):
                if keeper?.number == number { answering += 1 }
                // The next version would otherwise make a former incarnation a keeper again.
                if next.records.hosts[other]?.incarnation != nil { next.records.hosts[other]?.incarnation = number }
            case .outbid: if keeper != nil { answering += 1 }
            // The gossip had taken that host for dead, so it was not asked for its copy.
            case .newer(let decided):
                await store.learn(decided)
                if store.directory?.version ?? 0 > next.version { return try await recover() }
            default: break
            }
        }
        guard 2 * answering <= next.records.keepers.count else {
            throw TriremeError(
                .invalidArgument,
                "a majority of the directory's keepers answers, so nothing was changed: repeat the change that has failed"
            )
        }
        next.records.hosts[host]?.incarnation = store.incarnation
        next.records.keepers = [.init(host: host, number: store.incarnation)]
        next.records.version = (next.version >> 44 + 1) << 44 | UInt64(host) << 32 | UInt64(next.changeCount + 1)
        let me = next.records.keepers[0]
        next.records.registers?.beginGathering(at: me, above: RegisterNode.wallClock())
        await store.learn(next)
        return next
    }

    // MARK: The first version

    /// All hosts that have a shard must answer, with files that agree ◆.
    func found() async throws(TriremeError) -> Directory {
        func refusal(_ reason: String) -> TriremeError {
            TriremeError(.unavailable, "the cluster has no directory yet, since \(reason)")
        }
        if let failure = network.failure { throw refusal(failure.message) }
        let file = store.file
        let (hosts, essence) = (Set(file.shards.flatMap(\.members).map(\.host)), Directory.essence(of: file))
        var (first, founders) = (Directory(of: file), [Directory.Incarnation]())
        for await (other, answer) in ask(hosts.sorted(), .survey, after: nil) {
            switch answer {
            case .newer(let decided):
                await store.learn(decided)
                return decided
            case .unable(let reason): throw refusal("at host \(other) \(reason)")
            case .survey(let incarnation, let theirs):
                let told = Directory.essence(of: theirs.layout)
                if let line = told.first(where: { !essence.contains($0) })
                    ?? essence.first(where: { !told.contains($0) })
                {
                    throw refusal(
                        "the cluster files of hosts \(host) and \(other) disagree: only that of host \(told.contains(line) ? other : host) has \(line); "
                            + "give all hosts the present file, and restart those whose file was another")
                }
                theirs.layout.member(other).map { first.enrol($0, incarnation: incarnation) }
                founders.append(.init(host: other, number: incarnation))
            default: break
            }
        }
        guard founders.count == hosts.count else {
            let silent = hosts.subtracting(founders.map(\.host)).sorted()
            throw refusal(
                "no answer comes from \(Configuration.list("host", silent)): run this release on all hosts, and open the UDP port "
                    + "\(file.gossipPort(ofHost: silent[0]) ?? 0) of host \(silent[0]) to the others; "
                    + "in the place of a host that is lost, start an empty one with --join")
        }
        first.tidy(KeeperChoice())
        try first.layout.validate()
        var proposal = DirectoryProposal(founding: first, by: founders, nextBallot())
        guard let decided = await decide(&proposal, after: nil) ?? store.directory else {
            throw refusal("a host has not voted: try again")
        }
        return decided
    }

    // MARK: Messages

    private func nextBallot() -> DirectoryBallot {
        state.withLock { state in
            state.round += 1
            return DirectoryBallot(round: state.round, salt: .random(in: .min ... .max))
        }
    }

    /// Returns a version after `base`, whoever has proposed it.
    private func decide(_ proposal: inout DirectoryProposal, after base: Directory?) async -> Directory? {
        phases: while true {
            for await (other, answer) in ask(proposal.voters, proposal.question, after: base) {
                switch proposal.note(answer, from: other) {
                case .wait: continue
                case .proceed: continue phases
                case .outbid(let ballot):
                    state.withLock { $0.round = max($0.round, ballot.round) }
                    return nil
                case .decided(let decided):
                    await store.learn(decided)
                    // The gossip would bring it, too. Small clusters have it at once.
                    let near = Set(
                        decided.records.keepers.map(\.host) + (base ?? decided).layout.members.prefix(16).map(\.id))
                    _ = ask(near.subtracting([host]).sorted(), .learn(decided), after: nil)
                    return decided
                }
            }
            return nil
        }
    }

    /// Returns those that have nothing newer.
    @discardableResult func fetch(from hosts: [Int]) async -> [Int] {
        let others = hosts.filter { $0 != host && (hosts.count == 1 || network.health(of: $0) != .dead) }
        var lacking: [Int] = []
        for await (other, answer) in ask(others, .fetch(after: store.directory?.version ?? 0), after: nil) {
            if case .newer(let decided) = answer { await store.learn(decided) }
            if case .upToDate = answer { lacking.append(other) }
        }
        return lacking
    }

    /// The answers as they come. A host that is behind gets `base` first.
    private func ask(_ hosts: [Int], _ question: DirectoryQuestion, after base: Directory?) -> AsyncStream<
        (Int, DirectoryAnswer)
    > {
        let (answers, sink) = AsyncStream<(Int, DirectoryAnswer)>.makeStream()
        let bytes = DirectoryStore.questions.encode(question)
        @Sendable func answer(of other: Int, to bytes: [UInt8]) async -> DirectoryAnswer? {
            await network.ask(other, .directory, bytes, timeout: Self.stepTimeout).flatMap {
                try? DirectoryStore.answers.decode($0)
            }
        }
        Task {
            await withDiscardingTaskGroup { group in
                for other in hosts {
                    group.addTask {
                        var found = await answer(of: other, to: bytes)
                        if case .behind = found, let base {
                            _ = await answer(of: other, to: DirectoryStore.questions.encode(.learn(base)))
                            found = await answer(of: other, to: bytes)
                        }
                        if let found { sink.yield((other, found)) }
                    }
                }
            }
            sink.finish()
        }
        return answers
    }
}
