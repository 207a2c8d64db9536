// Whether copies of all shards make one whole cluster (PROTOCOL §19). Pure.
import TriremeConfiguration

/// It finishes the open votes as the hosts of a restored cluster would, and then compares what the shards say.
package struct CopyProof {
    package struct Shard {
        let id: Int
        let founding: KeyRanges
        let facts: CopyFacts

        package init(_ id: Int, founding: KeyRanges, facts: CopyFacts) {
            (self.id, self.founding, self.facts) = (id, founding, facts)
        }
    }

    /// No shard has them.
    package private(set) var missing: KeyRanges = KeyRanges([])
    /// Several have them, or one knows of a later move than their owner does.
    package private(set) var disputed: KeyRanges = KeyRanges([])
    /// Pairs of shards of which one has committed a transaction with the other, and that one has not.
    package private(set) var torn: [(first: Int, second: Int)] = []
    /// Copies that may be from before a shard's removal, and so may lack their half of its transactions.
    package private(set) var early: [(shard: Int, removed: Int)] = []

    /// The highest number of a shard that has got ranges.
    package private(set) var lastOwner: Int = 0

    package var isWhole: Bool { missing.isEmpty && disputed.isEmpty && torn.isEmpty && early.isEmpty }

    /// - Parameter removed: for copies that were made one by one.
    package init(_ shards: [Shard], removed: [RemovedShard] = []) {
        let votes = Dictionary(shards.map { ($0.id, VoteTable($0.facts.votes)) }) { first, _ in first }
        var (places, tallies) = (shards.map(\.facts.places), shards.map(\.facts.tally))
        for (index, shard) in shards.enumerated() {
            for vote in shard.facts.votes.prepared where Self.commits(vote.header, votes) {
                tallies[index].note(vote.header, member: vote.member)
                places[index].merge(vote.move?.runs ?? [])
            }
        }
        compareOwners(shards, places)
        lastOwner = places.flatMap(\.runs).map(\.shard).max() ?? 0
        // A pause proves itself, also in a cluster that has once lost half of a transaction.
        guard !Self.sharePause(shards) else { return }
        for gone in removed where gone.needsMarks {
            early += shards.filter { !RemovalMark(of: gone.id).isIn($0.facts.names) }.map { ($0.id, gone.id) }
        }
        for first in shards.indices {
            for second in shards.indices[(first + 1)...]
            where tallies[first].entries[shards[second].id] != tallies[second].entries[shards[first].id] {
                torn.append((shards[first].id, shards[second].id))
            }
        }
    }

    private static func commits(_ header: TransactionHeader, _ votes: [Int: VoteTable]) -> Bool {
        var versions: [Int] = []
        for member in header.members {
            switch votes[member.shard]?.standing(of: header.id) {
            case .committed: return true
            case .prepared(_, let version): versions.append(version)
            default: break
            }
        }
        return versions.count == header.members.count && Set(versions).count == 1
    }

    private static func sharePause(_ shards: [Shard]) -> Bool {
        shards.allSatisfy { $0.facts.votes.prepared.allSatisfy { $0.header.members.count == 1 } }
            && shards.first?.facts.pauses.contains { id in shards.allSatisfy { $0.facts.pauses.contains(id) } } == true
    }

    private mutating func compareOwners(_ shards: [Shard], _ places: [RangePlaces]) {
        var (lost, doubtful) = ([Int](), [Int]())
        for range in 0..<KeyRange.count {
            let owners = shards.indices.filter { index in
                places[index][range].map { $0.shard == shards[index].id }
                    ?? shards[index].founding.contains(range: range)
            }
            guard let owner = owners.first else {
                lost.append(range)
                continue
            }
            let epoch = places[owner][range]?.epoch ?? 0
            if owners.count > 1 || places.contains(where: { $0[range]?.epoch ?? 0 > epoch }) { doubtful.append(range) }
        }
        (missing, disputed) = (KeyRanges(lost), KeyRanges(doubtful))
    }
}
