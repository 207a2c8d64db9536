// A typed service with commands that need no common order (docs/coding/home-shards.md).

/// A service of which each site orders some commands in its own home shard. So the death of another site does not stop them.
///
/// Those commands change only a *share*, of which each shard has one, and a view folds all shares. Keyed commands and the other queries must
/// not touch the share. `checkCommutativity` of the test kit checks both.
public protocol CommutingService: ShardedService {
    /// Whether a view is the same in whichever order, and in whichever shard, this command is executed. Its key is not used then.
    static func commutes(_ command: Command) -> Bool
    /// Whether a query reads the share. Only a view may ask it, since one shard would give a part of the answer.
    static func readsShare(_ query: Query) -> Bool
}

/// The declarations of a ``CommutingService``, for code that only knows a ``ShardedService``.
@usableFromInline package struct ShareRules<Service: ShardedService>: Sendable {
    @usableFromInline package let commutes: @Sendable (Service.Command) -> Bool
    @usableFromInline package let readsShare: @Sendable (Service.Query) -> Bool

    /// `nil` for any other service.
    @usableFromInline package static var declared: Self? {
        (Service.self as? any CommutingService.Type)?.rules as? Self
    }
}

extension CommutingService {
    fileprivate static var rules: any Sendable {
        ShareRules<Self>(commutes: { commutes($0) }, readsShare: { readsShare($0) })
    }
}
