// Why a typed service has not executed a command that was ordered, or has not answered a query.
import TriremeConfiguration

/// The cause of such an error. A session keeps it as it keeps a reply, so it speaks of all copies of the command.
package enum ServiceRefusal: Error, Equatable {
    /// The bytes are not valid, their version is not in force, or no partition takes them.
    case unfit
    case notice(ShardNotice)
}

extension TriremeError {
    package init(_ refusal: ServiceRefusal) {
        let text =
            switch refusal {
            case .unfit:
                "the service has refused the request, so it had no effect: send bytes that the schema and the version in force allow"
            case .notice(.locked):
                "a transaction or a move has locked the key, so this had no effect: try again, and if the lock stays, check that all shards run"
            case .notice(.moved(let run)):
                "the key has moved to shard \(run.shard), so this had no effect: send it there, or through a host"
            }
        self.init(refusal == .unfit ? .invalidArgument : .conflict, text, cause: refusal)
    }

    package var refusal: ServiceRefusal? { cause as? ServiceRefusal }
}
