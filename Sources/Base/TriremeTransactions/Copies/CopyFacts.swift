// What a copy of one shard says of its ranges, its votes and its commits.
import TriremeConfiguration
import TriremeStateMachine

package struct CopyFacts {
    let places: RangePlaces
    let votes: VoteTable.Stored
    let pauses: Set<TransactionHeader.ID>
    let tally: CommitTally
    let names: [Int: TransactionHeader.ID]

    /// Without arguments: of a shard that has had no transaction and no move.
    package init(_ stored: Participant.Stored? = nil, _ additions: Participant.Additions? = nil) {
        (places, votes) = (stored?.ranges?.places ?? RangePlaces(), stored?.votes ?? VoteTable.Stored())
        (pauses, tally) = (Set(stored?.pauses.ids ?? []), additions?.tally ?? CommitTally())
        names = stored?.ranges?.names ?? [:]
    }
}
