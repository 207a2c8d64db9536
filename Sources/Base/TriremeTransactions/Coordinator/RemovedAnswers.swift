// What a removed shard would answer (PROTOCOL §22). It had no range, no open vote and no record of a commit ◆.

extension TransactionStep {
    var standingAtRemovedShard: TransactionStanding? {
        switch self {
        // The coordinator tries again, at the shards that have the keys now.
        case .prepare, .prepareInTurn: .refused(.moved([]))
        case .ask, .abort: .forgotten
        case .commit, .pause, .prolong, .resume: .done
        default: nil
        }
    }
}

extension ShardInquiry {
    var answerOfRemovedShard: [UInt8]? {
        switch self {
        case .backlog: TransactionCoding.backlogs.encode(.empty)
        case .probe, .queues: Self.yes
        case .ranges: []
        default: nil
        }
    }
}
