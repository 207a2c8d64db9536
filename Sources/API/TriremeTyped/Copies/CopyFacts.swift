// What a copy of one shard says of its ranges, its votes and its commits.
import TriremeConfiguration
import TriremeStateMachine

package struct CopyFacts {
    let places: RangePlaces
    let votes: VoteTable.Stored
    let pauses: Set<TransactionHeader.ID>
    let tally: CommitTally

    /// Without arguments: of a shard that has had no transaction and no move.
    package init(_ stored: Participant.Stored? = nil, _ additions: Participant.Additions? = nil) {
        (places, votes) = (stored?.ranges?.places ?? RangePlaces(), stored?.votes ?? VoteTable.Stored())
        (pauses, tally) = (Set(stored?.pauses.ids ?? []), additions?.tally ?? CommitTally())
    }

    /// From what follows a typed service's own state in a snapshot.
    package init(afterService bytes: [UInt8]) throws {
        var reader = SnapshotReader(bytes)
        _ = try Timers(from: &reader)
        let copy = try TypedParticipant.read(from: &reader)
        self.init(copy?.stored.core, copy?.additions)
    }
}
