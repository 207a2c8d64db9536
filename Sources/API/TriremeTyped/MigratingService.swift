// What a service implements so that a new version can reshape its state.

/// A service whose state changes when a version comes into force.
///
/// ```swift
/// static var migrations: [Int: StateMigration] {
///     [2: { $0.cents = exchange(&$0.euros, with: [:]).mapValues { $0 * 100 } }]
/// }
/// ```
///
/// Every replica runs each migration once, between the same two commands. So does a cluster that begins with an older backup, or with the
/// initial state. A migration must be deterministic, and the replica executes nothing else meanwhile.
public protocol MigratingService: ReplicatedService {
    /// Turns the state of the version before into that of the next one.
    typealias StateMigration = (inout Self) -> Void

    /// By the version that each leads to, from 2 to ``ReplicatedService/newestVersion``. Once a version is in force, its entry can neither come nor go.
    static var migrations: [Int: StateMigration] { get }
}

extension MigratingService {
    static var migratedVersions: [Int] { migrations.keys.sorted() }

    /// - Parameter service: a value of this type, which the caller knows only as a `ReplicatedService`.
    static func migrate(_ service: UnsafeMutableRawPointer, to version: Int) {
        migrations[version]?(&service.assumingMemoryBound(to: Self.self).pointee)
    }
}
