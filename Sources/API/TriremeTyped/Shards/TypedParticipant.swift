// What a typed service has beside its ``Participant``: the timers that wait, and the versions. The thread that executes.
import TriremeConfiguration
import TriremeStateMachine
import TriremeWire

@usableFromInline final class TypedParticipant {
    struct Stored {
        var core: Participant.Stored
        var waiting: WaitingWork
        var transactionsVersion: Int
        /// Once the shard has taken part in a move.
        var movesVersion: Int?
    }
    /// All of its state.
    struct Copy {
        let stored: Stored
        let additions: Participant.Additions?
    }
    private struct OtherVersion: Error, CustomStringConvertible { let description: String }
    private static let storedWire: Wire<Stored> = TransactionCoding.wire()
    private static let additionsWire: Wire<Participant.Additions> = TransactionCoding.wire()

    @usableFromInline @exclusivity(unchecked) private(set) var hasObstacles: Bool = false
    let core: Participant
    @usableFromInline let obstructed: ObstructedRanges
    var waiting: WaitingWork = WaitingWork()
    /// The commands that the present step has committed, for the feed.
    var committed: [[UInt8]] = []
    /// Whether the cluster version has queues and shared locks.
    var hasQueues: Bool = false
    /// While a stream leaves the shard.
    var journal: ChangeJournal? { didSet { isCopying = journal != nil } }
    @usableFromInline @exclusivity(unchecked) private(set) var isCopying: Bool = false
    private let transactionsVersion: Int?
    private let movesVersion: Int?
    private let streamsVersion: Int?

    init<Service: ReplicatedService>(_ service: Service.Type, signal: ShardSignal?) {
        core = Participant(signal: signal)
        obstructed = core.obstructed
        transactionsVersion = (service as? any TransactionalService.Type)?.transactionsVersion
        movesVersion = (service as? any MovableService.Type)?.movesVersion
        streamsVersion = (service as? any StreamableService.Type)?.streamsVersion
    }

    func canMove(version: Int) -> Bool { movesVersion.map { version >= $0 } ?? false }
    func canStream(version: Int) -> Bool { hasQueues && streamsVersion.map { version >= $0 } ?? false }

    @usableFromInline func noteChange(to part: UInt64, range: Int) {
        guard let journal, journal.covers(range: range) else { return }
        withUnsafeBytes(of: part) { journal.note(0, $0, UnsafeRawBufferPointer(start: nil, count: 0)) }
    }

    @usableFromInline func noteRequests(_ count: Int) { core.requestCount &+= count }

    /// Why the key must not be touched.
    @usableFromInline func obstacle(to key: ShardKey, writes: Bool) -> ShardNotice? {
        core.obstacle(to: key, writes: writes)
    }

    /// Empty for bytes that are not an inquiry.
    @usableFromInline func answer<Service: TransactionalService>(
        inquiry bytes: UnsafeRawBufferPointer, of service: Service, with runtime: ServiceRuntime<Service>, version: Int
    ) -> [UInt8] {
        guard let inquiry = TransactionCoding.inquiry(from: bytes) else { return [] }
        return withUnsafePointer(to: service) {
            core.answer(inquiry, of: TypedPieces(service: $0, runtime: runtime, version: version))
        }
    }

    /// Returns the reply, which is empty for bytes that are not a step.
    @usableFromInline func execute<Service: TransactionalService>(
        step bytes: UnsafeRawBufferPointer, of service: inout Service, in context: borrowing ServiceContext<Service>
    ) -> [UInt8] {
        guard context.version >= Service.transactionsVersion, let step = TransactionCoding.step(from: bytes),
            hasQueues || !step.needsQueues
        else {
            return []
        }
        let standing = withUnsafeMutablePointer(to: &service) { core.execute(step, on: TypedContents($0, context)) }
        hasObstacles = core.hasObstacles
        return TransactionCoding.standings.encode(standing)
    }

    /// Returns whether the item waits for locks or frozen ranges.
    func postpones(_ item: WaitingWork.Item, of service: some ReplicatedService) -> Bool {
        guard transactionsVersion != nil else { return false }
        guard core.holdsKeys, let service = service as? any TransactionalService else { return false }
        return waiting.holds(item, of: service, core)
    }

    // MARK: Snapshots

    var copy: Copy? {
        core.stored.map {
            let stored = Stored(
                core: $0, waiting: waiting, transactionsVersion: transactionsVersion ?? 0,
                movesVersion: $0.hasRanges ? movesVersion : nil)
            return Copy(stored: stored, additions: core.additions)
        }
    }
    static func digest(of copy: Copy?) -> UInt64 {
        copy.map { storedWire.digest(of: $0.stored) &+ ($0.additions.map(additionsWire.digest) ?? 0) } ?? 0
    }
    static func isLonger(_ copy: Copy?, than bytes: Int) -> Bool {
        guard let copy else { return false }
        return storedWire.isLonger(copy.stored, than: bytes)
            || copy.additions.map { additionsWire.isLonger($0, than: bytes) } == true
    }

    static func write(_ copy: Copy?, to writer: inout SnapshotWriter) throws {
        if let copy { try storedWire.write(copy.stored, to: &writer) }
        if let additions = copy?.additions { try additionsWire.write(additions, to: &writer) }
    }

    static func read(from reader: inout SnapshotReader) throws -> Copy? {
        guard reader.leftBytes > 0 else { return nil }
        return Copy(
            stored: try storedWire.read(from: &reader),
            additions: reader.leftBytes == 0 ? nil : try additionsWire.read(from: &reader))
    }

    /// Reads the rest of the snapshot. A service without transactions leaves it unread, so the replica refuses the snapshot.
    func restore(from reader: inout SnapshotReader) throws {
        guard transactionsVersion != nil else { return }
        let copy = try Self.read(from: &reader)
        let stored = copy?.stored
        for (feature, found, own) in [
            ("transactions", stored?.transactionsVersion, transactionsVersion),
            ("moves", stored?.movesVersion, movesVersion),
        ] {
            guard let found, found != own else { continue }
            throw OtherVersion(
                description:
                    "the snapshot has \(feature) since version \(found), and this program's \(feature)Version is \(own.map(String.init) ?? "missing"): set it to \(found)"
            )
        }
        core.restore(stored?.core, copy?.additions)
        (waiting, hasObstacles, journal) = (stored?.waiting ?? WaitingWork(), core.hasObstacles, nil)
    }
}

extension CopyFacts {
    /// From what follows a typed service's own state in a snapshot.
    package init(afterService bytes: [UInt8]) throws {
        var reader = SnapshotReader(bytes)
        _ = try Timers(from: &reader)
        let copy = try TypedParticipant.read(from: &reader)
        self.init(copy?.stored.core, copy?.additions)
    }
}
