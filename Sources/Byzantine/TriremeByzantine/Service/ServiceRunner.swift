// Executes decided blocks on a typed service, and answers the tasks that wait. The reactor's thread.
import CTrireme
import TriremeByzantineCore

/// What one member's batches have brought since this member's start.
struct LaneTally {
    var commands: UInt64 = 0
    var bytes: UInt64 = 0
    var refusedCommands: UInt64 = 0
}

/// What the reactor needs of a service whose types it does not know.
protocol ServiceRunner: AnyObject {
    /// By member.
    var tallies: [LaneTally] { get }
    var replay: ReplayGuard { get set }
    /// Microseconds until a timer needs a batch.
    var idleTime: UInt64 { get }
    /// The state with which a new cluster begins: a backup's, or else the service's initial one.
    func founding(from backup: ByzantineBackup?, _ signer: Signer) throws(TriremeError) -> Snapshot
    /// Returns whether it has sealed anything.
    @discardableResult func seal(into core: ByzantineCore) -> Bool
    /// Returns whether the core needs another turn at once.
    ///
    /// - Parameter flush: called before the first step.
    func execute(_ core: ByzantineCore, flush: () -> Void) throws(TriremeError) -> Bool
    /// Gives ``replay`` the last state, before the member stops.
    func end()
}

final class TypedRunner<Service: ReplicatedService>: ServiceRunner {
    /// Execution gives way to votes after so long.
    private static var turnNanoseconds: UInt64 { 5_000_000 }
    /// A timer that is due asks for a slot at most so often, since the leader's clock may be behind.
    private static var promptMicroseconds: UInt64 { 10_000 }

    private let shared: MemberShare
    @exclusivity(unchecked) private var machine: ServiceMachine<Service>
    @exclusivity(unchecked) private var replies: ReplyWriter = ReplyWriter()
    @exclusivity(unchecked) private var own: OwnBatches
    /// The slot, the time and the version of the state.
    private var block: Block = Block(slot: 0, parent: .zero, cut: [], time: 0, version: 1)
    /// How many commands of that slot are executed. A batch without commands counts as one.
    private var index: UInt32 = 0
    private var promptAt: UInt64 = 0
    /// Each start leaves a batch in the order. By that, a later start on an older copy of the directory knows what it is.
    private var hasGreeted: Bool = false
    private(set) var tallies: [LaneTally]
    @exclusivity(unchecked) var replay: ReplayGuard = ReplayGuard()

    init(_ service: Service, wires: ServiceWires<Service>, _ shared: MemberShare) throws(TriremeError) {
        (self.shared, own) = (shared, OwnBatches(shared.inbox))
        tallies = Array(repeating: LaneTally(), count: shared.setup.terms.members)
        machine = ServiceMachine(service, wires: wires)
        if let fault = follower?.hookFault { throw TriremeError(.stateMachine, fault) }
    }

    private var follower: (any SchemaFollower)? { machine.schemaLink as? any SchemaFollower }
    private var timerAt: UInt64 { max(machine.nextTimer ?? .max, promptAt) }
    var idleTime: UInt64 {
        let wallClock = trm_realtime_nanoseconds() / 1_000
        return max(timerAt, wallClock) - wallClock
    }

    /// Slots and time go on from a backup. Its state is written again, with this program's types.
    func founding(from backup: ByzantineBackup?, _ signer: Signer) throws(TriremeError) -> Snapshot {
        if let backup {
            follower?.terms.isBackup = true
            follower?.terms.acceptsLossyRestore = shared.setup.configuration.acceptsLossyRestore
            defer { follower?.terms.isBackup = false }
            let blocks = try backup.blocks(for: shared.setup.settings.sharedTypes)
            try load(backup.snapshot)
            for held in blocks {
                try begin(held.block)
                for batch in held.batches { apply(batch.signed, isAwaited: false) { _, _ in } }
            }
            // The first block would migrate too, but only a backup's migrations have to prove that they still exist.
            var migrated: Block = block
            migrated.version = max(block.version, shared.setup.settings.versions.lowerBound)
            try begin(migrated)
        }
        return Snapshot(founding: try snapshot(), slot: block.slot, time: block.time, version: block.version, signer)
    }

    private func snapshot() throws(TriremeError) -> [UInt8] {
        var writer = SnapshotWriter(version: Int(block.version))
        do { try machine.snapshot(to: &writer, sorts: true) } catch {
            throw TriremeError(
                .stateMachine, "the service's state after slot \(block.slot) has no encoding: \(error)", cause: error)
        }
        return writer.bytes
    }

    func seal(into core: ByzantineCore) -> Bool {
        if core.maySeal, !exchange(&hasGreeted, with: true) {
            core.seal([])
            return true
        }
        let hasSealed = own.seal(into: core)
        guard idleTime == 0 else { return hasSealed }
        promptAt = trm_realtime_nanoseconds() / 1_000 + Self.promptMicroseconds
        guard core.maySeal, core.undecidedOwnBatches == 0 else { return hasSealed }
        core.seal([])
        return true
    }

    // MARK: Execution

    func execute(_ core: ByzantineCore, flush: () -> Void) throws(TriremeError) -> Bool {
        var end: UInt64?
        defer { if end != nil, !replay.isProving { shared.events.publish() } }
        while let step = core.nextExecutionStep() {
            if end == nil { flush() }
            end = end ?? trm_monotonic_nanoseconds() + Self.turnNanoseconds
            switch step {
            case .execute(let held): try execute(held, core)
            case .restore(let snapshot): try restore(snapshot)
            case .takeSnapshot:
                core.noteSnapshot(try snapshot())
                if !replay.isProving { return true }
            }
            own.pass(block.cut[shared.setup.settings.me].mark)
            // A replay runs in one piece, so that nothing of a wrong one leaves this member.
            if trm_monotonic_nanoseconds() > end ?? 0, !replay.isProving { return true }
        }
        guard core.isStateSound else {
            replay.retract()
            return false
        }
        // The rest of a damaged log comes from the others. A survivor's backup must not wait for that.
        for request in shared.inbox.takeLocalRequests(withQueries: !replay.isProving) { answer(request, core) }
        replay.rest(after: block.slot) { machine.digest }
        return false
    }

    func end() { replay.end(after: block.slot) { machine.digest } }

    private func check(version: UInt64, of slot: UInt64, from oldest: UInt64) throws(TriremeError) {
        guard case let versions = shared.setup.settings.versions, version < oldest || version > versions.upperBound
        else { return }
        throw TriremeError(
            .unsupportedVersion,
            "slot \(slot) needs version \(version) of the service, and this program has \(versions.lowerBound) to \(versions.upperBound): start one that has it"
        )
    }

    private func restore(_ snapshot: Snapshot) throws(TriremeError) {
        let former = block.slot
        try load(snapshot)
        replay.restart(slot: block.slot, time: block.time)
        if !snapshot.checkpoint.isFounding { shared.events.noteRestore(at: block.slot, from: former) }
    }

    private func load(_ snapshot: Snapshot) throws(TriremeError) {
        block = snapshot.checkpoint.block
        try check(version: block.version, of: block.slot, from: 1)
        do {
            try snapshot.state.withUnsafeBytes { bytes in
                var reader = SnapshotReader(bytes, version: Int(block.version))
                try machine.restore(from: &reader)
            }
        } catch {
            throw TriremeError(
                .stateMachine, "the service cannot read the snapshot of slot \(block.slot): \(error)", cause: error)
        }
        index = .max
    }

    private func begin(_ next: Block) throws(TriremeError) {
        let former = exchange(&block, with: next).version
        try check(version: block.version, of: block.slot, from: shared.setup.settings.versions.lowerBound)
        for version in stride(from: former + 1, through: block.version, by: 1) {
            machine.migrateState(toVersion: Int(version))
            if let fault = follower?.migrationFault { throw TriremeError(.stateMachine, fault) }
        }
        index = 0
    }

    private func execute(_ held: HeldBlock, _ core: ByzantineCore) throws(TriremeError) {
        try begin(held.block)
        for batch in held.batches {
            let (member, first, refused) = (batch.signed.member, index, machine.refusedCommands)
            let requests = member == shared.setup.settings.me ? own.takeRequests(of: batch.position) : []
            apply(batch.signed, isAwaited: !requests.isEmpty) { events, count in
                if !events.isEmpty { shared.events.add(events, of: block, firstIndex: first) }
                tallies[member].commands += UInt64(count)
            }
            tallies[member].bytes += UInt64(batch.signed.payload.count)
            tallies[member].refusedCommands += machine.refusedCommands - refused
            reply(to: requests, from: first, core)
        }
        try replay.endSlot(block.slot, time: block.time) { machine.digest }
    }

    private func apply(_ batch: SignedBatch, isAwaited: Bool, publish: (borrowing EventWriter, _ commands: Int) -> Void)
    {
        let count = Self.commandCount(in: batch.payload)
        replies.removeAll()
        replies.beginBatch(count: count, isWanted: isAwaited)
        if machine.nextTimer ?? .max <= block.time {
            replies.events.cause = .beforeBatch
            machine.fire(
                at: Moment(timestamp: block.time, slot: block.slot, index: index, version: Int(block.version)),
                events: &replies.events)
        }
        if count > 0 {
            batch.payload.withUnsafeBytes { payload in
                let commands = CommandBatch(
                    payload: payload, count: count, stride: 0, slot: block.slot, timestamp: block.time,
                    isOwn: isAwaited,
                    version: Int(block.version), origins: CommandOrigins(firstIndex: index))
                machine.apply(commands, of: batch.member, replies: &replies)
            }
        }
        replies.finishAll()
        _ = replies.endBatch()
        publish(replies.events, count)
        replies.removeFeedEntries()
        index += UInt32(max(count, 1))
    }

    /// The first limit that one of a batch's commands breaks.
    static func brokenLimit(in payload: [UInt8], _ wire: Wire<Service.Command>) -> KeyLimit? {
        var limit: KeyLimit?
        if wire.mayHaveSlowKeys { _ = commandCount(in: payload) { limit = limit ?? wire.brokenLimit(in: $0) } }
        return limit
    }

    /// Every member passes over a batch that is not a list of whole commands ◆.
    static func commandCount(in payload: [UInt8], each visit: (UnsafeRawBufferPointer) -> Void = { _ in }) -> Int {
        payload.withUnsafeBytes { bytes in
            var (count, offset) = (0, 0)
            while offset + CommandLayout.headerBytes <= bytes.count {
                let length = Int(UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
                visit(UnsafeRawBufferPointer(rebasing: bytes[(offset + CommandLayout.headerBytes)...].prefix(length)))
                offset += CommandLayout.footprint(length)
                count += 1
            }
            return offset == bytes.count ? count : 0
        }
    }

    // MARK: Replies

    private var position: OrderPosition { OrderPosition(slot: block.slot, index: index == .max ? .max : index &- 1) }

    /// A reply that could not be stored has a mark in the place of its length.
    private func takeReplies() -> ArraySlice<[UInt8]?> {
        replies.withBytes { bytes in
            var (all, offset) = (ArraySlice<[UInt8]?>(), 0)
            while offset < bytes.count {
                let length = Int(UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
                let isStored = ReplyFault(rawValue: UInt32(length)) == nil
                all.append(isStored ? Array(bytes[offset + 4..<offset + 4 + length]) : nil)
                offset += CommandLayout.footprint(isStored ? length : 0)
            }
            return all
        }
    }

    private func reply(to requests: ArraySlice<Request>, from first: UInt32, _ core: ByzantineCore) {
        guard !requests.isEmpty else { return }
        var (rest, next) = (takeReplies(), first)
        for request in requests {
            switch request.work {
            case .commands(_, let count):
                request.finish(
                    Request.Outcome(
                        replies: Array(rest.prefix(count)), position: OrderPosition(slot: block.slot, index: next)))
                (rest, next) = (rest.dropFirst(count), next + UInt32(count))
            case .query, .snapshot: answer(request, core)
            }
        }
    }

    private func answer(_ request: Request, _ core: ByzantineCore) {
        guard case .query(let bytes, _) = request.work else {
            let tail = (request.isLocal ? core.logTail : nil).map {
                MemberCoding.Tail(sharedTypes: shared.setup.settings.sharedTypes, log: $0)
            }
            let backup = ByzantineBackup.Contents(terms: core.terms, snapshot: core.storedSnapshot, tail: tail)
            return request.finish(Request.Outcome(position: position, backup: backup))
        }
        let queries = CommandBatch([bytes], slot: block.slot, timestamp: block.time, version: Int(block.version))
        replies.removeAll()
        replies.beginBatch(count: 1, isWanted: true)
        machine.answer(queries: queries, replies: &replies)
        _ = replies.endBatch()
        request.finish(Request.Outcome(replies: Array(takeReplies()), position: position))
    }
}
