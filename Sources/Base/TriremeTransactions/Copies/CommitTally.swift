// How many transactions one shard has committed with each other shard (PROTOCOL §19). Replicated state, and pure.

/// Two copies of shards have the same transactions exactly when their tallies for each other are equal, but for a chance of 2⁻⁶⁴.
struct CommitTally {
    struct Entry: Equatable {
        var count: UInt64 = 0
        var sum: UInt64 = 0
    }

    /// By partner.
    private(set) var entries: [Int: Entry] = [:]

    mutating func note(_ header: TransactionHeader, member: Int) {
        guard header.id.isCounted else { return }
        for (place, partner) in header.members.enumerated() where place != member {
            entries[partner.shard, default: Entry()].count &+= 1
            entries[partner.shard, default: Entry()].sum &+= UInt64(truncatingIfNeeded: header.id.number)
        }
    }
}

extension TransactionHeader.ID {
    /// An earlier program draws all bits, so these are as good as never among its numbers.
    private static var mark: UInt128 { 0x7472_6D2D_636E << 80 }

    /// Only a transaction whose shards all keep a tally may have such a number ◆.
    package var counted: Self { Self(Self.mark | number & (1 << 80 - 1)) }
    var isCounted: Bool { self == counted }
}
