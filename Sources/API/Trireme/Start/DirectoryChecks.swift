// What a start checks and reads before the reactor opens the data directory.
import TriremeCore
import TriremeExecution
import TriremeRuntime
import TriremeStorage

struct DirectoryChecks {
    let keys: ReplicaKeys?
    let hold: UpgradeHold
    let origin: DirectoryOrigin
    private(set) var schemas: SchemaSettings
    /// The directory has run before, so it may be an old copy of itself.
    let mayBeOldCopy: Bool

    /// Adds what it has found to the reactor's options.
    init(_ start: ReplicaStart, _ machine: StateMachines, log: ReplicaLog, options: inout ReactorOptions)
        throws(TriremeError)
    {
        let (configuration, path, keeping) = (start.configuration, start.dataDirectory, start.keeping)
        keys = try ReplicaKeys(configuration)
        options.network.keys = keys?.ring
        try ReplicaHost.checkFileSystem(
            configuration, dataDirectory: path, logDevice: options.logDevice, logger: log.relayed)
        options.newHistory = try Self.newHistory(
            in: path, format: start.format, joins: start.joins, configuration, identity: options.identity)
        options.engine.replacesMember = start.joins && !start.format
        try OutgrownMark(in: path).check()
        schemas = start.isWitness ? SchemaSettings() : try SchemaSettings(for: machine, configuration, directory: path)
        schemas.keep(in: path, of: configuration.clusterID, tell: log.tell)
        let shard: Int? = configuration.share?.shard
        hold = try UpgradeHold(in: path, ofDirectory: shard.flatMap { keeping?.heldVersion(ofShard: $0) })
        options.engine.heldVersion = start.isWitness ? nil : hold.version
        mayBeOldCopy = options.isDurable && options.newHistory == nil
        origin = DirectoryOrigin(in: path, votes: "superblock")
        options.engine.core.isCopied = mayBeOldCopy && origin.isCopied
        if mayBeOldCopy, let keeping { options.onOldCopy = { keeping.noteOldCopy() } }
        if let shard, let keeping { options.foundingPermit = { keeping.permit(toFound: shard) } }
    }

    /// The history with which a start makes its directory; `nil` where it opens one.
    private static func newHistory(
        in path: String, format: Bool, joins: Bool, _ configuration: Configuration, identity: LogIdentity
    ) throws(TriremeError) -> ClusterHistory? {
        guard !joins else { return ClusterHistory(.joining) }
        guard format else {
            if let refusal = identity.refusalOfEmptyStart(at: path) { throw TriremeError(RuntimeError(refusal)) }
            return nil
        }
        guard (try? DirectoryStage(of: path))?.isFormatted != true else { return nil }
        // ◆ Such a cluster never begins empty: it has changed its members, or it begins with a backup.
        return ClusterHistory(configuration.founded != nil || identity.beginsWithBackup ? .joining : .empty)
    }
}
