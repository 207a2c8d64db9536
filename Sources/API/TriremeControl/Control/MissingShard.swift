// The refusal of a command that concerns one shard, and was given none.
import TriremeConfiguration

package enum MissingShard {
    /// Commands of other releases know the refusal by this ending.
    private static let hint: String = "name one with --shard"

    package static func refusal(among ids: [Int], at place: String) -> String {
        "\(place) has \(Configuration.list("shard", ids)): \(hint)"
    }
    package static func isCause(of error: any Error) -> Bool { "\(error)".hasSuffix(hint) }
}
