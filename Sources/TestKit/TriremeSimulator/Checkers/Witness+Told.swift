// What the witness remembers of one replica.
import TriremeCore

extension Witness {
    /// Where a vote was cast; ordered as votes are kept.
    struct Place: Comparable {
        var ballot: Ballot
        var half = Half.classic
        static var none: Self { Self(ballot: .none) }
        static func < (a: Self, b: Self) -> Bool {
            a.ballot != b.ballot ? a.ballot < b.ballot : a.half < b.half
        }
        var text: String { "\(ballot)\(half == .fast ? " half 0" : "")" }
    }
    struct Told {
        var number = StatusNumber.none
        var promise = Ballot.none
        var votedIn = Ballot.none
        /// The last slot that it reported a vote for in `votedIn`.
        var votedLast: UInt64 = 0
        var durable = InlineArray<16, Position>(repeating: .empty)
        /// Per slot, the highest ballot and half in which it reported a vote.
        var votes: [UInt64: Place] = [:]
        /// Per slot, the fast ballot and the mark that it reported last.
        var marks: [UInt64: (ballot: Ballot, mark: Mark)] = [:]
        /// The votes in the parts of an answer to a prepare that were heard so far.
        var answer: [UInt64: Place] = [:]
        /// Votes for cuts that it reported since it was last asked what it holds.
        var newVotes: [(slot: UInt64, cut: Cut)] = []
        /// Its last whole answer: the ballot, the first slot that it speaks of, and the votes in it.
        var closed: (ballot: Ballot, first: UInt64, votes: [UInt64: Place]) = (.none, 1, [:])
        /// The last start that said that it had forgotten something.
        var hadForgotten = Generation.zero
        var epoch: UInt32 = 1
        mutating func forgetEpochs(before next: UInt32) {
            epoch = next
            if promise.epoch < next { promise = .none }
            if votedIn.epoch < next { votedIn = .none }
            votes = votes.filter { $0.value.ballot.epoch >= next }
            marks = marks.filter { $0.value.ballot.epoch >= next }
            if closed.ballot.epoch < next { closed = (.none, 1, [:]) }
        }
        /// It has forgotten what it said, and must not act as an acceptor any more (PROTOCOL §9 ◆).
        var observes = false
    }
}
