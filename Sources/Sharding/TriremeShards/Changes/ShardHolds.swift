// Gives a shard that gets its first ranges the holds of the other shards. A consumer that is away could not do that in time.

struct ShardHolds: Sendable {
    private struct Hold: Sendable, Hashable {
        let name: String
        let isOfEvents: Bool
        let boundBytes: Int
    }
    /// Other releases read it: only add cases. The answer is the shard's holds, or `nil` where that host cannot tell.
    private enum Question: Sendable {
        case holds(shard: Int, adding: [Hold])
    }
    private static let questions: Wire<Question> = TransactionCoding.wire()
    private static let answers: Wire<[Hold]?> = TransactionCoding.wire()
    private static let timeout: Duration = .seconds(3)

    private let links: HostLinks

    init(_ links: HostLinks) { self.links = links }

    static func answerQuestions(on network: HostNetwork, for local: ShardSupervisor) {
        network.answer(.holds) { [weak local] bytes, reply in
            guard case .holds(let shard, let added)? = try? questions.decode(bytes),
                let replica = try? local?.replica(of: shard)
            else { return reply(answers.encode(nil)) }
            Task { reply(answers.encode(try? await holds(at: replica, adding: added))) }
        }
    }

    private static func holds(at replica: Replica, adding added: [Hold]) async throws(TriremeError) -> [Hold] {
        for hold in added {
            _ = try await replica.hold(
                hold.name, of: hold.isOfEvents ? .events : .commands, after: nil,
                atMostBytes: min(hold.boundBytes, replica.configuration.feeds.holdBytes), timeout: timeout)
        }
        return try await replica.holds(timeout: timeout).map {
            Hold(name: $0.name, isOfEvents: $0.kind == .events, boundBytes: $0.boundBytes)
        }
    }

    /// A hold that only some shards have is that of a consumer of those shards. Nobody would advance a copy of it.
    ///
    /// - Parameter lost: these shards are not asked.
    func copy(to target: Int, besides lost: [Int] = []) async throws(TriremeError) {
        guard links.router.map[target]?.ranges.isEmpty == true else { return }
        let owners: [Int] = links.router.map.shards.filter { !$0.ranges.isEmpty && !lost.contains($0.id) }.map(\.id)
        var common: [Hold]?
        for shard in owners.filter({ links.local[$0] != nil }) + owners.filter({ links.local[$0] == nil }) {
            guard let own = await ask(shard, adding: []) else { continue }
            common = (common ?? own).filter { hold in
                own.contains { $0.name == hold.name && $0.isOfEvents == hold.isOfEvents }
            }
            if common == [] { return }
        }
        guard !owners.isEmpty else { return }
        guard let common else {
            throw TriremeError(
                .unavailable,
                "no shard has told its holds, which shard \(target) needs before it gets ranges, so nothing has moved: try again, or ask a host that has a shard with ranges"
            )
        }
        guard await ask(target, adding: common) == nil else { return }
        throw TriremeError(
            .unavailable,
            "shard \(target) has not taken the hold \"\(common[0].name.printable)\", whose consumer would lose entries, so nothing has moved: check that its hosts run this release, and try again"
        )
    }

    private func ask(_ shard: Int, adding added: [Hold]) async -> [Hold]? {
        let hosts: [Int] = links.configuration.shard(shard)?.members.map(\.host) ?? []
        let bytes: [UInt8] = Self.questions.encode(.holds(shard: shard, adding: added))
        // The gossip may take a host for dead that has just started.
        func rank(_ host: Int) -> Int { host == links.id ? 0 : links.network.health(of: host) == .dead ? 2 : 1 }
        for host in hosts.sorted(by: { rank($0) < rank($1) }) where !Task.isCancelled {
            let answer: [UInt8]? = await links.network.ask(host, .holds, bytes, timeout: Self.timeout)
            if let holds = answer.flatMap({ try? Self.answers.decode($0) }) ?? nil { return holds }
        }
        return nil
    }
}
