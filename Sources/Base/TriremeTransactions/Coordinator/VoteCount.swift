// Decides a transaction from the shards' answers (PROTOCOL §19). Pure. The coordinator and every finisher count alike, so they agree.

package struct VoteCount: Sendable {
    package enum Verdict: Sendable, Equatable {
        case commit(replies: [[UInt8]])
        case abort(TransactionRefusal, shard: Int)
        /// Whatever is still prepared has to abort. But all shards may have committed long ago, so the client hears "unknown" ◆.
        case forgotten
    }

    package let header: TransactionHeader
    /// Those of the shards that have committed at this count's request.
    package private(set) var outputs: [TransactionPart] = []
    private var standings: [TransactionStanding?]

    package init(_ header: TransactionHeader) { (self.header, standings) = (header, header.members.map { _ in nil }) }

    /// Takes the answers of both rounds, since that to an abort may settle what `forgotten` left open.
    package mutating func note(_ standing: TransactionStanding, from member: Int) {
        switch (standings[member], standing) {
        case (_, .executed(let replies, let own)):
            (standings[member], outputs) = (.committed(replies: replies), outputs + own)
        case (_, .done), (_, .waiting), (_, .frozen), (_, .named), (.committed, _), (.refused, _),
            (.prepared, .forgotten):
            break
        default: standings[member] = standing
        }
    }

    /// `nil` while a vote is missing: a timeout decides nothing ◆.
    package var verdict: Verdict? {
        var (parts, versions, votes) = ([TransactionPart](), Set<Int>(), 0)
        var refusal: Verdict?
        for (member, standing) in zip(header.members, standings) {
            switch standing {
            case .committed(let replies): return .commit(replies: replies)
            case .refused(let reason):
                if refusal == nil || reason != .abandoned { refusal = .abort(reason, shard: member.shard) }
            case .prepared(let replies, let version):
                (parts, votes) = (parts + replies, votes + 1)
                versions.insert(version)
            case .forgotten, .done, .waiting, .executed, .frozen, .streaming, .named, nil: break
            }
        }
        if let refusal { return refusal }
        guard versions.count <= 1 else { return .abort(.mixedVersions, shard: header.members[0].shard) }
        guard votes == header.members.count else { return standings.contains(.forgotten) ? .forgotten : nil }
        parts.sort { $0.index < $1.index }
        guard parts.map(\.index).elementsEqual(0..<header.commandCount) else {
            return .abort(.malformed, shard: header.members[0].shard)
        }
        return .commit(replies: parts.map(\.bytes))
    }

    package func question(for member: Int) -> TransactionStep {
        .ask(header.id, deadline: header.members[member].deadline)
    }

    /// The second round: what each member still needs. Empty without a verdict.
    package var lastSteps: [(member: Int, step: TransactionStep)] {
        guard let verdict else { return [] }
        return standings.indices.compactMap { member in
            switch (standings[member], verdict) {
            case (.committed, _), (.refused, _), (.forgotten, _): nil
            case (_, .commit(let replies)): (member, .commit(header.id, replies: replies))
            default: (member, .abort(header.id, deadline: header.members[member].deadline))
            }
        }
    }
}
