// Where a consumer stands in the merged feed of several shards.
import TriremeConfiguration

/// The position of the last handled entry in each shard. It is valid at every host, and for every choice of shards.
///
/// Store its ``description`` together with an entry's effect, and go on after it.
public struct ShardCursor: Hashable, Sendable, LosslessStringConvertible {
    /// By shard. The feed of a shard without a position begins with that shard's very first entry.
    public var positions: [Int: FeedPosition]

    /// Without positions: before the first entry of every shard.
    public init(_ positions: [Int: FeedPosition] = [:]) { self.positions = positions }

    /// From the text of ``description``; `nil` for anything else, also for text that was cut short.
    public init?(_ description: String) {
        guard description.hasPrefix("["), description.hasSuffix("]") else { return nil }
        positions = [:]
        let list = description.dropFirst().dropLast()
        for part in list.isEmpty ? [] : list.split(separator: ",", omittingEmptySubsequences: false) {
            let halves = part.split(separator: "=", omittingEmptySubsequences: false)
            guard halves.count == 2, let shard = Int(halves[0]), Configuration.Shard.ids.contains(shard),
                let position = FeedPosition(String(halves[1])), positions.updateValue(position, forKey: shard) == nil
            else { return nil }
        }
    }
    /// From a stored ``description``. A consumer that took bad text for no cursor would get all entries again.
    ///
    /// - Throws: `invalidArgument` for any other text.
    public init(stored text: String) throws(TriremeError) {
        guard let cursor = ShardCursor(text) else {
            throw TriremeError(
                .invalidArgument,
                "\(String(text.prefix(100)).debugDescription) is no cursor; that is a list of SHARD=POSITION in square brackets: store a "
                    + "cursor's whole description")
        }
        self = cursor
    }
    /// `[SHARD=POSITION,…]`, by rising shard.
    public var description: String {
        "[" + positions.sorted { $0.key < $1.key }.map { "\($0)=\($1)" }.joined(separator: ",") + "]"
    }

    /// Whether the shard was added after a consumer of all shards had stored this. It needs all of that shard's entries then ◆.
    package func predates(_ shard: ShardMap.Entry, in map: ShardMap) -> Bool {
        !positions.isEmpty && positions[shard.id] == nil
            && shard.cluster == Configuration.Shard(id: shard.id, hosts: [], ranges: []).clusterID(in: map.cluster)
    }

    /// Goes past the ends of the removed shards.
    ///
    /// - Parameters:
    ///   - shards: those that the feed follows; `nil` for all.
    ///   - otherStart: where a shard without a position begins.
    ///   - first: of a feed that runs: the shards with which it began. Any other one begins with its first entry.
    /// - Throws: `trimmed` where the consumer has missed entries of one ◆.
    package mutating func pass(
        removedIn map: ShardMap, of kind: FeedKind, among shards: [Int]?, otherStart: FeedStart, first: [Int]? = nil
    )
        throws(TriremeError)
    {
        let wasAway = shards == nil && otherStart == .newest && !positions.isEmpty
        for removed in map.removed where shards?.contains(removed.id) != false {
            guard let last = (kind == .events ? removed.lastEvent : removed.lastCommand).flatMap(FeedPosition.init)
            else { continue }
            guard
                positions[removed.id].map({ $0 >= last })
                    ?? (otherStart != .first && !wasAway && first?.contains(removed.id) != false)
            else {
                throw TriremeError(
                    .trimmed,
                    "shard \(removed.id) was removed with its \(kind) up to position \(last): put that into the cursor to go on without them; a hold would have kept the shard",
                    cause: TrimmedFeed(oldest: last))
            }
            positions[removed.id] = positions[removed.id] ?? last
        }
    }

    /// Notes that this entry is handled.
    public mutating func advance<Value>(past entry: ShardEntry<Value>) { positions[entry.shard] = entry.entry.position }
}

/// An event or a command in the merged feed of several shards.
@dynamicMemberLookup public struct ShardEntry<Value> {
    /// The shard that has ordered it.
    public let shard: Int
    /// The entry as that shard's own feed gives it.
    public let entry: FeedEntry<Value>

    /// An entry from its parts, for a consumer's tests.
    @inlinable public init(shard: Int, entry: FeedEntry<Value>) { (self.shard, self.entry) = (shard, entry) }

    /// The entry's `value`, `position`, `timestamp`, `session` and `version`.
    @inlinable public subscript<Part>(dynamicMember path: KeyPath<FeedEntry<Value>, Part>) -> Part {
        entry[keyPath: path]
    }
}
extension ShardEntry: Sendable where Value: Sendable {}
extension ShardEntry: Equatable where Value: Equatable {}
