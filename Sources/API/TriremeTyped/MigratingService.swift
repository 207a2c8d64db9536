// What a service implements so that a new version can reshape its state.
import TriremeWire

/// A service whose state changes when a version comes into force.
///
/// ```swift
/// static var migrations: [Int: StateMigration] {
///     [2: { $0.cents = exchange(&$0.euros, with: [:]).mapValues { $0 * 100 } }]
/// }
/// static var formerProperties: [Int: [PartialKeyPath<Self>]] { [2: [\.euros]] }
/// ```
///
/// Every replica runs each migration once, between the same two commands. So does a cluster that begins with an older backup, or with the
/// initial state. A migration must be deterministic, and the replica executes nothing else meanwhile.
public protocol MigratingService: ReplicatedService {
    /// Turns the state of the version before into that of the next one.
    typealias StateMigration = (inout Self) -> Void

    /// By the version that each leads to, from 2 to ``ReplicatedService/newestVersion``. Once a version is in force, its entry can neither come nor go.
    static var migrations: [Int: StateMigration] { get }

    /// By version: the properties that it no longer reads, and that its migration has to leave empty, zero or `nil`. No case of an enum counts as zero.
    ///
    /// Trireme refuses a state that still has data in one of them afterwards. So a program that has lost the migration's code cannot restore
    /// an older backup without that data. A version up to ``ReplicatedService/oldestVersion`` needs an entry if no migration changes a backup's state.
    static var formerProperties: [Int: [PartialKeyPath<Self>]] { get }
}

extension MigratingService {
    /// None.
    public static var formerProperties: [Int: [PartialKeyPath<Self>]] { [:] }

    static var migratedVersions: [Int] { migrations.keys.sorted() }
    static func listsFormerProperties(of version: Int) -> Bool { formerProperties[version] != nil }

    /// - Parameter service: a value of this type, which the caller knows only as a `ReplicatedService`.
    /// - Returns: what is wrong with the state afterwards.
    static func migrate(_ service: UnsafeMutableRawPointer, to version: Int) -> String? {
        let state: UnsafeMutablePointer<Self> = service.assumingMemoryBound(to: Self.self)
        migrations[version]?(&state.pointee)
        guard let place = formerProperties[version]?.firstIndex(where: { !isBlank(state.pointee[keyPath: $0]) }) else {
            return nil
        }
        return
            "the migration to version \(version) has left data in formerProperties[\(version)][\(place)], which that version would ignore: "
            + "start a program whose migration converts that property and then empties it"
    }

    private static func isBlank(_ value: Any) -> Bool {
        func isEmpty(_ sequence: some Sequence) -> Bool { !sequence.contains { _ in true } }
        func isZero<Value>(_ value: Value) -> Bool {
            (try? Wire<Value>())?.encode(value).allSatisfy { $0 == 0 } == true
        }
        // A large table need not be encoded for this.
        if let sequence = value as? any Sequence { return isEmpty(sequence) }
        return _openExistential(value, do: isZero)
    }
}
