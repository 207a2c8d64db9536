// From a data directory and a share of the reactor's memory to a shard that is ready to start. The reactor's thread.
import CTrireme
import Glibc
import TriremeCore
import TriremeStorage
import TriremeTransport

final class ShardOpener {
    /// The sockets have the first places in the ring's table of files, and the data directory's files follow.
    private static let storageFiles = UDPNetwork.files
    static func files(_ options: ReactorOptions) -> UInt32 {
        storageFiles + UInt32(DataDirectory.ringFileCount(options.geometry))
    }
    /// Whatever this replica's own batches hold, others may send the largest that there are.
    private static func bufferBytes(_ options: ReactorOptions) -> Int {
        BufferPool.regionBytes(
            batchBytes: Limits.batchBytesMaximum, own: options.engine.ownBuffers,
            receive: options.engine.receiveBuffers, reserve: EngineSettings.reserveBuffers)
    }
    static func memoryBytes(_ options: ReactorOptions) -> Int {
        bufferBytes(options) + Log<MemoryDevice>.memoryBytes(options.logOptions)
    }

    private let reactor: Reactor
    private let options: ReactorOptions
    private let ring: OpaquePointer
    private let pool: BufferPool
    private let logMemory: UnsafeMutableRawBufferPointer
    let neighbours: Neighbours
    // The shard takes these over.
    private var directory: MemoryDirectory?
    private var pages: CountersPublisher!

    init(_ reactor: Reactor, on ground: borrowing ReactorRing) {
        self.reactor = reactor
        options = reactor.options
        ring = ground.ring
        let (region, bufferBytes) = (ground.region, Self.bufferBytes(options))
        pool = BufferPool(
            batchBytes: Limits.batchBytesMaximum, ownBatchBytes: options.engine.batchBytes,
            own: options.engine.ownBuffers,
            receive: options.engine.receiveBuffers, reserve: EngineSettings.reserveBuffers,
            prefaults: options.engine.core.prefaults,
            region: UnsafeMutableRawBufferPointer(start: region.base, count: bufferBytes),
            release: { _ in extendLifetime(region) })
        logMemory = UnsafeMutableRawBufferPointer(
            start: region.base + bufferBytes, count: Self.memoryBytes(options) - bufferBytes)
        neighbours = reactor.makeNeighbours(pool, reactor.waker)
        pages = CountersPublisher(options, configuredBytes: UInt64(region.bytes))
    }

    func openOnDisk() throws(RuntimeError) -> Shard<RingDevice> {
        let engine = try open { try openLog(into: &$0) }
        return Shard(engine, neighbours, pages: pages.take()!, directory: nil, reactor)
    }

    func openInMemory() throws(RuntimeError) -> Shard<MemoryDevice> {
        let engine = try open { recovered in
            let opened = try MemoryDirectory(
                at: options.dataDirectory, identity: options.identity, epoch: options.engine.core.epoch,
                new: options.newHistory)
            let (generation, history) = (opened.generation, opened.history)
            // An earlier process has taken part, and its promises and votes ended with it (PROTOCOL §9 ◆).
            if history.isSettled { recovered.core.becomeForgetful() }
            directory = consume opened
            try noteLocked()
            return Log(
                volatile: MemoryDevice(), identity: options.identity, generation: generation,
                members: options.engine.core.members, history: history, geometry: options.geometry,
                options: options.logOptions, memory: logMemory)
        }
        return Shard(engine, neighbours, pages: pages.take()!, directory: directory.take(), reactor)
    }

    private func noteLocked() throws(RuntimeError) {
        // The directory is locked, so nobody else writes the page.
        pages.open(with: reactor.observer)
        options.onLocked()
        if let refusal = options.beforeVoting() { throw RuntimeError(.storage(.io), refusal) }
    }

    private func open<Device: ReactorDevice & ~Copyable>(
        _ openLog: (inout RecoveredState) throws -> Log<Device>
    ) throws(RuntimeError) -> Engine<Device, UDPNetwork> {
        let network = try openNetwork(pool: pool)
        if let warning = network.bufferWarning { options.tell(.warning(warning)) }
        var settings = options.engine
        // What all others together may have in flight must fit into this socket; members have equal ones (PROTOCOL §3.5).
        settings.unacknowledgedBatches = min(
            settings.unacknowledgedBatches, max(1, network.windowBatches(otherLanes: options.network.members.count - 1))
        )
        settings.windowBatches = min(settings.windowBatches, settings.unacknowledgedBatches)
        var restoredBytes: UInt64 = 0
        do {
            let engine = try Engine<Device, UDPNetwork>.open(
                settings, network: network, pool: pool, application: neighbours.application,
                gateway: neighbours.gateway,
                restored: { (bytes, total) throws(StorageError) in
                    restoredBytes += UInt64(bytes)
                    try advance(StartProgress(readBytes: restoredBytes, snapshotBytes: total))
                }, openLog: openLog)
            engine.search?.require(options.foundingPermit)
            return engine
        } catch let error as StorageError {
            throw RuntimeError(error)
        } catch {
            throw error as? RuntimeError ?? RuntimeError(.ended, "\(error)")
        }
    }

    private func openNetwork(pool: BufferPool) throws(RuntimeError) -> UDPNetwork {
        var network = options.network
        network.firstFile = 0
        network.providedBuffers = pool.count
        network.reservedBuffers = EngineSettings.repairBuffers
        // The own lane's share is never received into.
        network.loneBuffers = options.engine.laneShare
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
                let timeout: UInt64 =
                    switch error.code {
                    case .portInUse: 5_000_000_000
                    case .socket: 2_000_000_000
                    default: 0
                    }
                guard trm_monotonic_nanoseconds() - begin < timeout else {
                    if error.code == .portInUse, trm_lock_is_held(options.dataDirectory + "/lock") {
                        throw RuntimeError(
                            .storage(.locked),
                            "data directory \(options.dataDirectory): a replica runs there already, and has this member's ports; stop that one first"
                        )
                    }
                    throw RuntimeError(error.code == .ring ? .machine : .network, error.message)
                }
            }
            if reactor.isStopping { throw RuntimeError(Reactor.interrupted) }
            usleep(20_000)
        }
    }

    private func openLog(into recovered: inout RecoveredState) throws -> Log<RingDevice> {
        let isNew = options.newHistory != nil
        if isNew {
            try DataDirectory.create(
                at: options.dataDirectory, geometry: options.geometry,
                logDevice: options.logDevice.map { ($0, options.identity) })
        }
        let owner = LogOwner(
            identity: options.identity, quorums: options.engine.core.quorums, partitions: options.partitions)
        var device = RingDevice(
            try DataDirectory(
                at: options.dataDirectory, geometry: options.geometry, owner: owner, logDevice: options.logDevice,
                tell: { [options] in options.tell(.warning($0)) }), io: options.io)
        if let history = options.newHistory {
            try Log.format(
                &device, identity: options.identity, geometry: options.geometry, epoch: options.engine.core.epoch,
                history: history)
        }
        try noteLocked()
        options.onFilesOpen(FileWatch(device.directory))
        var reached = StartProgress(readBytes: 0, snapshotBytes: 0)
        for (index, descriptor) in device.directory.ringFiles.enumerated()
        where trm_ring_update_file(ring, Self.storageFiles + UInt32(index), descriptor) != 0 {
            throw RuntimeError(.machine, "a file of \(options.dataDirectory) was refused for I/O; raise ulimit -n")
        }
        device.attach(ring: ring, firstFile: Self.storageFiles)
        device.delay(byNanoseconds: options.diskDelayNanoseconds)
        return try Log.open(
            device, identity: options.identity, geometry: options.geometry, members: options.engine.core.members,
            quorums: options.engine.core.quorums, partitions: options.partitions, options: options.logOptions,
            memory: logMemory, isNew: isNew
        ) { (event) throws(StorageError) in
            try recovered.take(event)
            if case .batch(let batch, _, _) = event { reached.readBytes += UInt64(batch.payloadBytes) }
            try advance(reached)
        }
    }

    /// Tells others how far the start has got, and ends it where that is wanted.
    private func advance(_ reached: StartProgress) throws(StorageError) {
        reactor.announce(reached)
        pages.publish(reached)
        if reactor.isStopping { throw Reactor.interrupted }
    }
}
