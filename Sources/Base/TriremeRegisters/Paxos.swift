// One instance of Paxos over a small value. The directory of shards and the registers both decide by it. Pure.

/// One data directory of one host. A host that has lost its directory is another keeper, and has none of that one's votes ◆.
package struct Keeper: Sendable, Hashable {
    package let host: Int
    package let number: UInt64

    package init(host: Int, number: UInt64) { (self.host, self.number) = (host, number) }
}

/// A majority of each of some groups. An empty group has no majority.
package struct KeeperQuorum: Sendable {
    private let groups: [[Keeper]]

    package init(majoritiesOf groups: [[Keeper]]) { self.groups = groups }

    package var hosts: [Int] { Set(groups.joined().map(\.host)).sorted() }
    package func contains(_ keeper: Keeper) -> Bool { groups.contains { $0.contains(keeper) } }
    package func isMet(by keepers: some Collection<Keeper>) -> Bool {
        groups.allSatisfy { 2 * $0.count(where: keepers.contains) > $0.count }
    }
}

package struct PaxosVote<Ballot: Comparable & Sendable, Value: Equatable & Sendable>: Sendable, Equatable {
    package let ballot: Ballot
    package let value: Value
}

/// Store it before its answer leaves ◆. Files have it, so its fields never change.
package struct PaxosAcceptor<Ballot: Comparable & Sendable, Value: Equatable & Sendable>: Sendable, Equatable {
    private var promised: Ballot?
    package private(set) var vote: PaxosVote<Ballot, Value>?

    package init() {}

    /// Returns the higher ballot that refuses this one.
    package mutating func promise(_ ballot: Ballot) -> Ballot? {
        if let promised, promised > ballot { return promised }
        promised = ballot
        return nil
    }
    /// Returns the higher ballot that refuses this one.
    package mutating func accept(_ ballot: Ballot, _ value: Value) -> Ballot? {
        if let higher = promise(ballot) { return higher }
        vote = PaxosVote(ballot: ballot, value: value)
        return nil
    }
}

/// Counts the promises for one ballot, and then its votes.
package struct PaxosRound<Ballot: Comparable & Sendable, Value: Equatable & Sendable>: Sendable {
    package let quorum: KeeperQuorum
    /// The proposal must build on this vote, since it may be decided ◆.
    package private(set) var highest: PaxosVote<Ballot, Value>?
    private var promisers: Set<Keeper> = []
    private var voters: Set<Keeper> = []

    package init(_ quorum: KeeperQuorum) { self.quorum = quorum }

    package var isPrepared: Bool { quorum.isMet(by: promisers) }

    /// Returns whether this promise has completed a quorum. Later ones change nothing.
    package mutating func notePromise(of keeper: Keeper, with vote: PaxosVote<Ballot, Value>?) -> Bool {
        guard !isPrepared, quorum.contains(keeper) else { return false }
        if let vote, highest.map({ vote.ballot > $0.ballot }) != false { highest = vote }
        promisers.insert(keeper)
        return isPrepared
    }
    /// Returns whether the proposal is decided.
    package mutating func noteVote(of keeper: Keeper) -> Bool {
        voters.insert(keeper)
        return quorum.isMet(by: voters)
    }
}
