// The refusal of a command that concerns one shard, and was given none.
import TriremeConfiguration
import TriremeCore

package enum MissingShard {
    package static func refusal(among ids: [Int], at place: String) -> String {
        Cause.shardNotNamed.refusal(after: "\(place) has \(Configuration.list("shard", ids)): ").text
    }
}
