// From an empty thread to a running replica, and its turns.
import CTrireme
import Glibc
import TriremeCore
import TriremeStorage
import TriremeTransport

/// A device whose completions come from the reactor's ring.
public protocol ReactorDevice: StorageDevice, ~Copyable {
    mutating func complete(token: UInt64, result: Int32)
    /// Waits until nothing is under way, for so long at most. Returns whether nothing is.
    @discardableResult mutating func drain(nanoseconds: UInt64) -> Bool
    /// For benchmarks: each operation takes `factor` times as long. 0 and 1 change nothing.
    mutating func slowDown(by factor: UInt64)
    /// A snapshot for another thread to read; `nil` where it lies on a disk.
    func image(of file: SnapshotFile, _ options: ReactorOptions) -> MemorySnapshot?
}
extension RingDevice: ReactorDevice {
    public func image(of file: SnapshotFile, _ options: ReactorOptions) -> MemorySnapshot? { nil }
}
extension MemoryDevice: ReactorDevice {
    /// It completes by itself; nothing comes from the ring.
    public mutating func complete(token: UInt64, result: Int32) {}
    public mutating func drain(nanoseconds: UInt64) -> Bool { true }
    public mutating func slowDown(by factor: UInt64) {}
    public func image(of file: SnapshotFile, _ options: ReactorOptions) -> MemorySnapshot? {
        MemorySnapshot(file, on: self, identity: options.identity, partitions: options.partitions)
    }
}

/// Places in the ring's registered files, and classes of tokens (top byte).
private enum Layout {
    static let networkFiles: UInt32 = 0
    static let storageFiles: UInt32 = UDPNetwork.files
    static func wakerFile(_ geometry: LogGeometry) -> UInt32 {
        storageFiles + UInt32(DataDirectory.ringFileCount(geometry))
    }
    static let wakerClass: UInt64 = 0x03
}

/// The memory of the buffers. It goes with the last of those who use it: a client may be filling a buffer when the replica ends.
private final class Region: Sendable {
    nonisolated(unsafe) private var region: trm_region
    init(_ region: trm_region) { self.region = region }
    deinit { trm_region_unmap(&region) }
    var bytes: Int { region.bytes }
    var base: UnsafeMutableRawPointer { region.base! }
}

/// The ring and the memory that it knows.
private struct RingAndRegion: ~Copyable {
    let ring: OpaquePointer
    let region: Region
    deinit { trm_ring_destroy(ring) }
}

extension Reactor {
    /// Sets everything up, runs until told to stop, and takes everything down.
    func run() throws(RuntimeError) {
        let waker = waker
        let logBytes = Log<MemoryDevice>.memoryBytes(options.logOptions)
        // Whatever this replica's own batches hold, others may send the largest that there are.
        let bufferBytes = BufferPool.regionBytes(
            batchBytes: Limits.batchBytesMaximum, own: options.engine.ownBuffers,
            receive: options.engine.receiveBuffers, reserve: EngineSettings.reserveBuffers)
        let ground = try makeGround(bytes: bufferBytes + logBytes)
        let configured = ground.region.bytes
        let region = ground.region
        let base = region.base
        let pool = BufferPool(
            batchBytes: Limits.batchBytesMaximum, ownBatchBytes: options.engine.batchBytes,
            own: options.engine.ownBuffers,
            receive: options.engine.receiveBuffers, reserve: EngineSettings.reserveBuffers,
            region: UnsafeMutableRawBufferPointer(start: base, count: bufferBytes),
            release: { _ in extendLifetime(region) })
        let logPages = UnsafeMutableRawBufferPointer(start: base + bufferBytes, count: logBytes)
        let neighbours = makeNeighbours(pool, waker)
        // Whoever executes beside this thread reads the buffers.
        defer { neighbours.application.end() }
        let joiningEpoch = options.joins ? try chooseJoiningEpoch() : nil
        let network = try openNetwork(ground.ring, pool: pool)
        var pages = CountersPublisher(options, configuredBytes: UInt64(configured))
        let wakerFile = Layout.wakerFile(options.geometry)
        guard trm_ring_update_file(ground.ring, wakerFile, waker.descriptor) == 0 else {
            throw RuntimeError(.machine, "the kernel refused to watch the wake-up eventfd; start the replica again")
        }
        var settings = options.engine
        // What all others together may have under way must fit into this socket; members have equal ones (PROTOCOL §3.5).
        settings.unacknowledgedBatches = min(
            settings.unacknowledgedBatches, max(1, network.windowBatches(otherLanes: settings.core.members - 1)))
        settings.windowBatches = min(settings.windowBatches, settings.unacknowledgedBatches)
        if options.isDurable {
            var recovered = RecoveredState(settings)
            var log = try openLog(ground.ring, memory: logPages, joiningAs: joiningEpoch, into: &recovered, &pages)
            settings.generation = log.generation
            try restoreSnapshot(of: &log, into: neighbours.application, &recovered, &pages)
            let engine = Engine(
                settings: settings, recovered: recovered, log: log, network: network, pool: pool,
                application: neighbours.application, gateway: neighbours.gateway)
            try turn(engine, ground.ring, wakerFile: wakerFile, &pages, neighbours)
        } else {
            let directory = try openMemoryDirectory(joiningAs: joiningEpoch)
            pages.open()
            options.onLocked()
            settings.generation = directory.generation
            let log = Log(
                volatile: MemoryDevice(), identity: options.identity, generation: settings.generation,
                members: settings.core.members, geometry: options.geometry, options: options.logOptions,
                memory: logPages)
            let engine = Engine(
                settings: settings, recovered: RecoveredState(settings), log: log, network: network, pool: pool,
                application: neighbours.application, gateway: neighbours.gateway)
            try turn(engine, ground.ring, wakerFile: wakerFile, &pages, neighbours)
            extendLifetime(directory)
        }
    }

    private func makeGround(bytes: Int) throws(RuntimeError) -> RingAndRegion {
        if let refusal = ContainerLimits.here.refusal(bufferBytes: bytes) { throw RuntimeError(.machine, refusal) }
        var message = [CChar](repeating: 0, count: 512)
        var ring: OpaquePointer?
        var ringOptions = trm_ring_default_options(1_024)
        ringOptions.cq_entries = 8_192
        ringOptions.io = options.io
        guard trm_ring_create(&ring, &ringOptions, &message, message.count) == 0, let ring else {
            throw RuntimeError(.machine, Self.text(message))
        }
        if message[0] != 0 { options.tell(.warning(ThreadsAdvice.sentence(Self.text(message)))) }
        var region = trm_region()
        var regionOptions = trm_region_options(
            node: Int32(options.placement.node ?? -1), huge_table: false, shared: false)
        let mapped = trm_region_map(bytes, &regionOptions, &region)
        guard mapped == 0 else {
            trm_ring_destroy(ring)
            throw RuntimeError(
                .machine,
                "\(bytes >> 20) MiB of buffers could not be mapped (errno \(-mapped)); lower windowBatches"
            )
        }
        let ground = RingAndRegion(ring: ring, region: Region(region))
        _ = trm_raise_locked_memory_limit()
        if trm_ring_register_region(ring, ground.region.base, ground.region.bytes, &message, message.count) != 0 {
            // It only costs speed; said once.
            options.tell(.warning(Self.text(message)))
        }
        let files = [Int32](repeating: -1, count: Int(Layout.wakerFile(options.geometry)) + 1)
        let registered = trm_ring_register_files(ring, files, UInt32(files.count))
        guard registered == 0 else {
            throw RuntimeError(
                .machine, "\(files.count) files cannot be registered for I/O (errno \(-registered)); raise ulimit -n")
        }
        return ground
    }

    private func openNetwork(_ ring: OpaquePointer, pool: BufferPool) throws(RuntimeError) -> UDPNetwork {
        var network = options.network
        network.firstFile = Layout.networkFiles
        network.providedBuffers = pool.count
        network.reservedBuffers = EngineSettings.repairBuffers
        return try whenPortsAreFree { () throws(TransportError) in
            try UDPNetwork(
                ring: ring, options: network, boot: .random(in: 1 ... .max), now: trm_monotonic_nanoseconds())
        }
    }
    private func whenPortsAreFree<Opened: ~Copyable>(
        _ open: () throws(TransportError) -> Opened
    ) throws(RuntimeError) -> Opened {
        let begin = trm_monotonic_nanoseconds()
        while true {
            do {
                return try open()
            } catch {
                // The ring of a process that has just ended keeps its ports until its last writes are over.
                // Nothing is measured yet. A start that gives up says so, and can be repeated.
                let patience: UInt64 =
                    switch error.code {
                    case .portInUse: 5_000_000_000
                    case .socket: 2_000_000_000
                    default: 0
                    }
                guard trm_monotonic_nanoseconds() - begin < patience else {
                    if error.code == .portInUse, trm_lock_is_held(options.dataDirectory + "/lock") {
                        throw RuntimeError(
                            .storage(.locked),
                            "data directory \(options.dataDirectory): a replica runs there already, and has this member's ports; stop that one first"
                        )
                    }
                    throw RuntimeError(error.code == .ring ? .machine : .network, error.message)
                }
            }
            if isStopping { throw RuntimeError(Self.interrupted) }
            usleep(20_000)
        }
    }

    private func chooseJoiningEpoch() throws(RuntimeError) -> UInt32 {
        let core = options.engine.core
        var choice = JoinEpoch(founding: core.epoch)
        if core.members > 1 {
            choice.ask(try whenPortsAreFree { () throws(TransportError) in try Inquiry(options.network) }, core)
            if choice.answered.isEmpty {
                options.tell(
                    .warning(
                        "join: no other member answers, so this machine's clock alone numbers its starts; if the others refuse it as replaced, "
                            + "empty its directory, and join again while they are up"))
            }
        }
        return choice.epoch(wallClock: trm_realtime_nanoseconds() / 1_000)
    }

    private func openMemoryDirectory(joiningAs joiningEpoch: UInt32?) throws(RuntimeError) -> MemoryDirectory {
        do {
            return try MemoryDirectory(
                at: options.dataDirectory, identity: options.identity, epoch: options.engine.core.epoch,
                format: options.format, joiningAs: joiningEpoch)
        } catch { throw RuntimeError(error) }
    }

    private func openLog(
        _ ring: OpaquePointer, memory: UnsafeMutableRawBufferPointer, joiningAs joiningEpoch: UInt32?,
        into recovered: inout RecoveredState, _ pages: inout CountersPublisher
    ) throws(RuntimeError) -> Log<RingDevice> {
        do {
            let isNew = options.format || options.joins
            if isNew { try DataDirectory.create(at: options.dataDirectory, geometry: options.geometry) }
            let owner = LogOwner(
                identity: options.identity, quorums: options.engine.core.quorums, partitions: options.partitions)
            var device = RingDevice(
                try DataDirectory(
                    at: options.dataDirectory, geometry: options.geometry, owner: owner,
                    tell: { [options] in options.tell(.warning($0)) }), io: options.io)
            if isNew {
                try Log.format(
                    &device, identity: options.identity, geometry: options.geometry, epoch: options.engine.core.epoch,
                    joiningAs: joiningEpoch)
            }
            // The directory is locked, so nobody else writes the page.
            pages.open()
            options.onLocked()
            var reached = StartProgress(readBytes: 0, snapshotBytes: 0)
            for (index, descriptor) in device.directory.ringFiles.enumerated()
            where trm_ring_update_file(ring, Layout.storageFiles + UInt32(index), descriptor) != 0 {
                throw RuntimeError(.machine, "a file of \(options.dataDirectory) was refused for I/O; raise ulimit -n")
            }
            device.attach(ring: ring, firstFile: Layout.storageFiles)
            return try Log.open(
                device, identity: options.identity, geometry: options.geometry, members: options.engine.core.members,
                quorums: options.engine.core.quorums, partitions: options.partitions, options: options.logOptions,
                memory: memory, isNew: isNew
            ) { (event) throws(StorageError) in
                try recovered.take(event)
                if case .batch(let batch, _, _) = event { reached.readBytes += UInt64(batch.payloadBytes) }
                try advance(reached, &pages)
            }
        } catch let error as StorageError {
            throw RuntimeError(error)
        } catch let error as RuntimeError {
            throw error
        } catch {
            throw RuntimeError(.ended, "\(error)")
        }
    }

    private func restoreSnapshot(
        of log: inout Log<RingDevice>, into application: any Application, _ recovered: inout RecoveredState,
        _ pages: inout CountersPublisher
    ) throws(RuntimeError) {
        var reached = StartProgress(readBytes: 0, snapshotBytes: log.snapshotDescription?.lengthBytes ?? 0)
        do throws(StorageError) {
            let found = try recovered.restoreSnapshot(of: &log, into: application) { (bytes) throws(StorageError) in
                reached.readBytes += UInt64(bytes)
                try advance(reached, &pages)
            }
            guard let damage = found else { return }
            options.tell(
                .warning(
                    "\(damage.message). This replica fetches that snapshot first, and casts no vote until it has it"
                ))
        } catch {
            throw RuntimeError(error)
        }
    }

    /// Tells others how far the start has got, and ends it where that is wanted.
    private func advance(_ reached: StartProgress, _ pages: inout CountersPublisher) throws(StorageError) {
        announce(reached)
        pages.publish(reached)
        if isStopping { throw Self.interrupted }
    }

    // MARK: Turns

    private func turn<Device: ReactorDevice & ~Copyable>(
        _ engine: consuming Engine<Device, UDPNetwork>, _ ring: OpaquePointer, wakerFile: UInt32,
        _ pages: inout CountersPublisher, _ neighbours: Neighbours
    ) throws(RuntimeError) {
        let capacity = 256
        let completions = UnsafeMutablePointer<trm_completion>.allocate(capacity: capacity)
        defer {
            completions.deallocate()
            // A disk that stands still holds up no end: what it may yet write into is not freed then.
            let timeout = min(1_000_000_000 + 2 * engine.core.timeouts.disk, 5_000_000_000)
            engine.end { $0.drain(nanoseconds: timeout) }
        }
        var lookout = Lookout(Reporter(options))
        engine.diskTimes = board.diskTimes
        for line in MembersAdvice.lines(engine.core.epochs.newest, options.network) { options.tell(line) }
        engine.start()
        _ = trm_ring_poll_multishot(ring, wakerFile, UInt32(POLLIN), Layout.wakerClass << 56)
        // Whoever waits for the start reads the replica's real role.
        lookout.reporter.report(&engine, board: board, now: trm_monotonic_nanoseconds())
        announceRunning()
        var idling = Idling(options.placement.idle)
        while !isStopping {
            let now = trm_monotonic_nanoseconds()
            engine.stages.begin(turn: engine.counters.turns, now: now)
            if now >= lookout.dueAt { lookOut(&lookout, &engine, ring, neighbours, &pages, now: now) }
            engine.network.tick(now: now)
            let sealed = engine.counters.ownBatches
            let due = engine.turn(now: now, wallClock: trm_realtime_nanoseconds() / 1_000)
            if engine.counters.ownBatches > sealed { idling.noteWork() }
            if let failure = engine.failure { throw RuntimeError(.ended, failure.description) }
            if engine.hasNotice, let notice = engine.takeNotice() { options.tell(.warning(notice)) }
            engine.stages.note(submissions: trm_ring_pending(ring))
            engine.stages.end(.tick, work: 0)
            // What left in the middle of the turn is over by now, and no reason to wake up.
            let early = takeCompletions(&engine, ring, completions, capacity, wakerFile: wakerFile, &pages)
            var completed = early.count
            var needTurn = early.needTurn
            var sleepsOn = true
            // The system call that sleeps also sends, and returns as soon as that is done. That is no reason for a turn either.
            while sleepsOn {
                // Sending may have used up the link's share, which opens again at a time of its own.
                let until = needTurn ? now : min(due, engine.network.deadline)
                let maySleep = try rest(ring, engine, until: until, &idling, neighbours, &pages)
                let late = takeCompletions(&engine, ring, completions, capacity, wakerFile: wakerFile, &pages)
                completed += late.count
                let mayGetMore = engine.isFedByThreads && engine.ownInFlight > 0
                needTurn = needTurn || late.needTurn
                sleepsOn = maySleep && !needTurn && !mayGetMore && late.count > 0
            }
            if needTurn { idling.noteWork() }
            engine.stages.note(completions: completed)
            engine.stages.end(.kernel, work: completed)
        }
        pages.publish(
            lookout.reporter.report, engine: &engine, ring: ring, application: neighbours.application, now: .max)
    }

    /// Takes what the kernel has finished. Returns how much that was, and whether any of it needs a turn.
    private func takeCompletions<Device: ReactorDevice & ~Copyable>(
        _ engine: inout Engine<Device, UDPNetwork>, _ ring: OpaquePointer,
        _ completions: UnsafeMutablePointer<trm_completion>, _ capacity: Int, wakerFile: UInt32,
        _ pages: inout CountersPublisher
    ) -> (count: Int, needTurn: Bool) {
        var total = 0
        var needTurn = false
        var count = capacity
        while count == capacity {
            count = Int(trm_ring_completions(ring, completions, UInt32(capacity)))
            for i in 0..<count {
                let completion = completions[i]
                if TransportToken.isOurs(completion.token) {
                    if engine.network.complete(completion) { needTurn = true }
                    continue
                }
                needTurn = true
                if completion.token >> 56 == Layout.wakerClass {
                    _ = trm_event_drain(waker.descriptor)
                    pages.count(systemCalls: 1)
                    if !completion.more {
                        _ = trm_ring_poll_multishot(ring, wakerFile, UInt32(POLLIN), Layout.wakerClass << 56)
                    }
                } else {
                    engine.log.device.complete(token: completion.token, result: completion.result)
                }
            }
            total += count
        }
        return (total, needTurn)
    }

    static func text(_ message: [CChar]) -> String {
        String(decoding: message.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
