// A typed service whose keys are spread over shards.
import TriremeConfiguration
import TriremeWire

/// A service that says which key each command and query concerns. Each shard has one value of this type, with the keys of its ranges.
///
/// The keys must be the same in every process and version, so do not use `hashValue`.
public protocol ShardedService: ReplicatedService {
    /// The key that decides the command's shard. Everything that the command touches has to be in that shard, and any other shard refuses it.
    /// The exception is the empty key, for a service whose shards each keep a share: any shard executes such a command.
    static func key(of command: Command) -> ShardKey
    /// The same for a query.
    static func key(ofQuery query: Query) -> ShardKey

    /// Do not implement this. It is a requirement only so that Swift specialises the default for each service.
    @_documentation(visibility: internal)
    static func rangeReader() -> @Sendable (UnsafeRawBufferPointer, Bool) -> Int?
}

extension ShardKey {
    /// A text in any of its spellings, such as "é" as one scalar or as two. The key is the UTF-8 of its Normalization Form C.
    public init(text: String) { self.init(utf8: text.normalSpelling) }
}

extension ShardedService where Query == Never {
    /// There is no query to route.
    public static func key(ofQuery query: Never) -> ShardKey {}
}

extension ShardedService {
    /// Gives the range of an encoded command or query, or `nil` if any shard may execute it.
    @_documentation(visibility: internal) @inlinable
    public static func rangeReader() -> @Sendable (UnsafeRawBufferPointer, Bool) -> Int? {
        let (commands, queries) = (try? Wire<Command>(), try? Wire<Query>())
        let (shares, empty) = (ShareRules<Self>.declared, ShardKey(utf8: ""))
        // Any shard may execute a command that commutes. No key's range is that of a query which reads a share ◆.
        return { bytes, isQuery in
            isQuery
                ? queries?.value(from: bytes).map {
                    shares?.readsShare($0) == true ? KeyRange.count : key(ofQuery: $0).range
                }
                : commands?.value(from: bytes).flatMap { shares?.commutes($0) == true ? nil : key(of: $0) }.flatMap {
                    $0 == empty ? nil : $0.range
                }
        }
    }
}
