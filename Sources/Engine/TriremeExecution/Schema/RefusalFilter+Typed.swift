// A typed service's refusals, between its bytes and the gateway's outcomes.
import TriremeConfiguration
import TriremeRuntime
import TriremeSchema
import TriremeTransactions

extension RefusalFilter {
    package init(_ types: ServiceTypes) {
        self.init(mark: TransactionCoding.markWord) { bytes, isAnswer in
            switch types.notice(Array(bytes), isAnswer) {
            case .locked: .locked
            case .moved(let run): .moved(first: run.first, last: run.last, shard: UInt16(run.shard), epoch: run.epoch)
            case nil: nil
            }
        }
    }
}

extension ServiceRefusal {
    /// Returns `nil` for a refusal that is not the service's.
    package init?(_ refusal: CommandOutcome.Refusal) {
        switch refusal {
        case .byService: self = .unfit
        case .locked: self = .notice(.locked)
        case .moved(let first, let last, let shard, let epoch):
            self = .notice(.moved(RangePlaces.Run(Int(first)...Int(max(first, last)), shard: Int(shard), epoch: epoch)))
        default: return nil
        }
    }
}
