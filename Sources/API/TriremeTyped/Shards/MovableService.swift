// What a service implements so that ranges of its keys can move between shards.
import TriremeConfiguration
import TriremeWire

/// A service whose ranges can move while it runs. Trireme freezes the ranges, copies their contents, and changes their owner.
///
/// The three functions must be deterministic. The shard executes nothing else meanwhile, so keep a large state by ``ShardKey/range``, or make it
/// a ``StreamableService``.
///
/// A timer moves with the first key that ``TransactionalService/keys(ofTimer:)`` names, and keeps its number. So no two shards may use the
/// same number. Sessions stay in their shard, so the state must not depend on them.
public protocol MovableService: TransactionalService {
    /// A part of the state. It stands in logs, so it may change only as a command may.
    associatedtype Contents

    /// Everything that the state has for the keys of these ranges.
    func contents(of ranges: KeyRanges, in context: borrowing Context) -> Contents
    /// Removes just that.
    mutating func remove(_ ranges: KeyRanges)
    /// Adds what another shard has given. This one has nothing for those keys.
    mutating func insert(_ contents: Contents)

    /// The event with which this shard's feed tells that ranges have left or arrived. With the default, `nil`, it tells nothing.
    ///
    /// - Parameter version: the one in force. All members must agree, so a running service gives an event only from a new version on.
    static func event(for change: RangeChange, version: Int) -> Event?

    /// The version that brought moves; ``TransactionalService/transactionsVersion`` unless you say otherwise. It never changes again.
    static var movesVersion: Int { get }
}

struct Cargo<Contents> {
    var contents: Contents
    var timers: [UInt64: UInt64]
}

// The pointers lead to a value of this type. Their callers know it only as a `TransactionalService`.
extension MovableService {
    /// The service has had moves for as long as transactions.
    public static var movesVersion: Int { transactionsVersion }

    /// The feed tells nothing of moves.
    public static func event(for change: RangeChange, version: Int) -> Event? { nil }

    package static func contentsLayout() throws(WireError) -> [UInt8] { try Wire<Contents>().layout }
    static func allTypes() throws(WireError) -> TypeLayout { try Wire<AllTypes<Self, Cargo<Contents>>>().typeLayout }
    static func cargo(_ bytes: [UInt8]) -> Cargo<Contents>? { try? Wire<Cargo<Contents>>().decode(bytes) }

    static func export<Same>(
        _ ranges: KeyRanges, timers: [UInt64: UInt64], of service: UnsafeMutableRawPointer,
        in context: borrowing ServiceContext<Same>
    ) -> [UInt8]? {
        let contents = service.assumingMemoryBound(to: Self.self).pointee.contents(of: ranges, in: context.rebound())
        return try? Wire<Cargo<Contents>>().encode(Cargo(contents: contents, timers: timers))
    }
    /// `nil` for bytes that do not decode.
    static func timers(in bytes: [UInt8]) -> [UInt64: UInt64]? { cargo(bytes)?.timers }

    static func announce<Same>(_ change: RangeChange, in context: borrowing ServiceContext<Same>) {
        var own: Context = context.rebound()
        if let event = event(for: change, version: own.version) { own.emit(event) }
    }

    static func remove(_ ranges: KeyRanges, from service: UnsafeMutableRawPointer) {
        service.assumingMemoryBound(to: Self.self).pointee.remove(ranges)
    }
    /// Returns the timers.
    static func insert(_ bytes: [UInt8], into service: UnsafeMutableRawPointer) -> [UInt64: UInt64] {
        guard let cargo = cargo(bytes) else {
            preconditionFailure(
                "\(Contents.self) has changed while ranges moved, and their keys would be lost: start the program before this one"
            )
        }
        service.assumingMemoryBound(to: Self.self).pointee.insert(cargo.contents)
        return cargo.timers
    }
}

extension ServiceContext {
    /// - Precondition: `Same` is this context's own service.
    fileprivate func rebound<Same>() -> ServiceContext<Same> {
        ServiceContext<Same>(
            position: position, now: now, session: session, version: version,
            runtime: unsafeDowncast(runtime.takeUnretainedValue(), to: ServiceRuntime<Same>.self), events: events,
            cause: cause)
    }
}
