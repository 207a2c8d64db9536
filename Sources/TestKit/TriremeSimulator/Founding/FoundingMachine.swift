// One machine of a ``FoundingRun``: a disk that people empty and copy, and the production engine, which always starts as with `--format`.
import TriremeCore
import TriremeRuntime
import TriremeStorage

final class FoundingMachine {
    final class Process {
        @exclusivity(unchecked) var engine: Engine<SimulatedDisk, SimulatedNetwork>
        let endpoint: Endpoint
        let load: SteadyLoad
        var checkedSlot: UInt64 = 0

        init(_ engine: consuming Engine<SimulatedDisk, SimulatedNetwork>, _ endpoint: Endpoint, _ load: SteadyLoad) {
            self.engine = engine
            (self.endpoint, self.load) = (endpoint, load)
        }
    }
    /// What a copy of the disk keeps, and what the world knows of it.
    struct Volume {
        var files: [FileContent]
        /// The history in which a process on it has decided a slot.
        var history: UInt64?
    }

    let replica: ReplicaID
    let image: DiskImage
    private(set) var process: Process?
    /// See ``Volume/history``.
    var history: UInt64?
    var wakeAt: UInt64 = .max
    private var isCopied: Bool = false
    private var incarnation: Int = 0

    init(_ replica: ReplicaID, image: DiskImage) { (self.replica, self.image) = (replica, image) }

    var volume: Volume { Volume(files: image.files, history: history) }

    func start(in scenario: Scenario, on wire: Wire, seed: UInt64, change: (inout EngineSettings) -> Void) throws {
        guard process == nil else { return }
        incarnation += 1
        image.start(incarnation: incarnation)
        var settings: EngineSettings = scenario.engineSettings(replica, seed: seed, incarnation: incarnation)
        (settings.core.offers, settings.core.isCopied) = (settings.core.knows, isCopied)
        change(&settings)
        let (endpoint, load) = (
            Endpoint(wire: wire, replica: replica, incarnation: incarnation), SteadyLoad(snapshotBytes: 8)
        )
        load.payloadBytes = 64
        let pool = BufferPool(
            batchBytes: settings.batchBytes, own: settings.ownBuffers, receive: settings.receiveBuffers,
            reserve: EngineSettings.reserveBuffers)
        var engine = try Engine<SimulatedDisk, SimulatedNetwork>.open(
            settings, network: SimulatedNetwork(endpoint), pool: pool, application: load, gateway: load
        ) { recovered in
            let (identity, geometry) = (scenario.identity(replica), scenario.geometry)
            var disk = SimulatedDisk(image)
            do throws(StorageError) {
                try Log<SimulatedDisk>.format(
                    &disk, identity: identity, geometry: geometry, epoch: 1, history: ClusterHistory(.empty))
            } catch {
                guard error.code == .alreadyFormatted else { throw error }
            }
            return try Log.open(
                disk, identity: identity, geometry: geometry, members: scenario.members, quorums: scenario.quorums,
                options: scenario.logOptions
            ) { (event) throws(StorageError) in try recovered.take(event) }
        }
        engine.start()
        process = Process(engine, endpoint, load)
    }

    func losePower() {
        guard let ending = process.take() else { return }
        isCopied = ending.engine.core.recalling.isInDoubt
        ending.endpoint.close()
        image.crash(.power)
        wakeAt = .max
    }

    func empty() {
        losePower()
        image.replace()
        (history, isCopied) = (nil, false)
    }

    /// - Parameter byFiles: a start notices a copy of files, and not a snapshot of the whole volume.
    func putBack(_ volume: Volume, byFiles: Bool) {
        empty()
        (image.files, history, isCopied) = (volume.files, volume.history, byFiles)
    }
}
