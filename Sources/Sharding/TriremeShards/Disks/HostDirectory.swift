import CTrireme
import Glibc
import Synchronization
// The data directory of a host with shards. It decides which shard is formatted, which joins, and which starts as it is.
import TriremeCore
import TriremePlacement
import TriremeStorage

/// Holds the directory's lock, and keeps its ``HostRecord``.
package final class HostDirectory: Sendable {
    /// What a start does with a shard's directory.
    package enum Mode: Sendable {
        case open, format, join
        /// As `format`, but the replica never founds its shard.
        case formatToJoin

        package var formats: Bool { self == .format || self == .formatToJoin }
        package var joins: Bool { self == .join || self == .formatToJoin }
    }

    private static let lockTimeout: Duration = .seconds(5)

    private let path: String
    private let lock: Int32
    private let record: Mutex<HostRecord>
    private let warn: @Sendable (String) -> Void

    /// - Parameters:
    ///   - directories: of this host's shards, by shard.
    ///   - format: the shards of a host that has never run are formatted. Each then joins its members, or founds the shard with them.
    ///   - warn: is told when the record cannot be written. The shards run without it.
    package init(
        at path: String, _ configuration: Configuration, host: Int, directories: [Int: String], format: Bool,
        joins: Bool = false, warn: @escaping @Sendable (String) -> Void
    ) throws(TriremeError) {
        try Self.prepare(path, isNew: format || joins)
        let lock = try Self.takeLock(path)
        var record: HostRecord
        do throws(TriremeError) {
            record = try Self.record(at: path) ?? HostRecord(cluster: configuration.clusterID, host: host)
            try Self.adopt(&record, configuration.clusterID, path: path)
            try Self.refuseOlderFile(configuration, than: record, shards: Set(directories.keys), path: path)
            record.host = host
            for (shard, directory) in directories { Self.list(shard, at: directory, configuration, in: &record, path) }
            let isNew: Bool = format && Self.beginFounding(&record, directories)
            if let problem = Self.write(record, in: path) {
                guard !isNew else { throw TriremeError(.storage, problem) }
                warn(problem)
            }
        } catch {
            close(lock)
            throw error
        }
        (self.path, self.lock, self.warn) = (path, lock, warn)
        self.record = Mutex(record)
    }
    package convenience init(
        at path: String, _ configuration: Configuration, plan: HostPlan, format: Bool, joins: Bool,
        warn: @escaping @Sendable (String) -> Void
    ) throws(TriremeError) {
        try self.init(
            at: path, configuration, host: plan.host,
            directories: Dictionary(uniqueKeysWithValues: plan.parts.map { ($0.shard, $0.directory) }), format: format,
            joins: joins, warn: warn)
    }
    deinit { close(lock) }

    /// Lists a shard that the host gets while it runs, or whose directory has changed.
    package func list(_ shard: Int, at directory: String, _ configuration: Configuration) {
        // Listing reads the disks. A disk that hangs must not hold the lock.
        var copy = record.withLock { $0 }
        Self.list(shard, at: directory, configuration, in: &copy, path)
        change { record in
            // A start or a move may have gone on, and only those know the shard's stage and ranges.
            if let present = record[shard] {
                copy[shard]?.stage = present.stage
                copy[shard]?.ranges = present.ranges
            }
            record[shard] = copy[shard]
        }
    }

    package func mode(of part: HostPlan.Part, format: Bool, joins: Bool) throws(TriremeError) -> Mode {
        if let refusal = part.refusal { throw refusal }
        return try mode(of: part.shard, at: part.directory, format: format, joins: joins)
    }

    /// A directory that has run is never formatted and never joins, whatever the flags say.
    package func mode(of shard: Int, at directory: String, format: Bool, joins: Bool) throws(TriremeError) -> Mode {
        guard Self.isEmpty(directory) else { return .open }
        if let former = record.withLock({ $0[shard] }).map({ Self.directory(of: $0, in: path) }), Self.hasRun(former) {
            throw TriremeError(
                .dataDirectory,
                "its data is in \(former), and the \(.clusterFile) leads to \(directory): list that disk in disks again, or move the directory; "
                    + "if that disk is failing, delete the directory, and start once with \(.join)"
            )
        }
        guard !joins else { return .join }
        let (cluster, entries) = record.withLock { ($0.cluster, $0.entries) }
        let identity = LogIdentity(clusterLow: cluster.low, clusterHigh: cluster.high, replica: .init(0))
        // That refusal advises a restore, which is wrong for a shard that has voted here.
        let hasRun = entries.contains { $0.shard == shard && $0.stage == .started }
        // An empty directory beside shards that have run may be a disk that is not mounted.
        let isFounding = entries.contains { $0.shard == shard && $0.stage == .founding }
        // ◆ A restored cluster never begins empty. Only the cluster's ID has that mark, so the shard's replica cannot know.
        if format, isFounding { return identity.beginsWithBackup ? .formatToJoin : .format }
        if !hasRun, let refusal = identity.refusalOfEmptyStart(at: directory) {
            throw TriremeError(.dataDirectory, "\(refusal)")
        }
        guard isFounding || entries.allSatisfy({ $0.stage != .started }) && !format else {
            throw TriremeError(
                .dataDirectory,
                "data directory \(directory): it is empty, and this host has run before. If its disk is not mounted, mount it. If the disk "
                    + "was lost, or the host is new to this shard, start it once with \(.join)", cause: PassingCause())
        }
        return .open
    }

    /// For a shard that was added to a running cluster, and of which the operator says that it has never run.
    package func mode(ofAdded part: HostPlan.Part) throws(TriremeError) -> Mode {
        guard try mode(of: part, format: false, joins: true) == .join else { return .open }
        // ◆ Its directory is empty, and others may rely on the votes that were in it.
        guard record.withLock({ $0[part.shard]?.stage }) != .started else {
            throw TriremeError(
                .dataDirectory,
                "data directory \(part.directory): it is empty, and the shard has run here: mount its disk, or start it once with \(.join)",
                cause: PassingCause()
            )
        }
        change { $0[part.shard]?.stage = .founding }
        return .format
    }

    /// From now on the shard is never formatted here. Its replica must not vote before this has succeeded ◆.
    ///
    /// - Returns: what went wrong.
    package func endFounding(of shard: Int) -> String? {
        record.withLock { record in
            guard record[shard]?.stage == .founding else { return nil }
            var next = record
            next[shard]?.stage = .started
            if let problem = Self.write(next, in: path) { return problem }
            record = next
            return nil
        }
    }
    /// The shard's replica runs.
    package func noteStarted(_ shard: Int) {
        change {
            $0[shard]?.stage = .started
            $0[shard]?.failure = nil
        }
    }
    package func noteRanges(of shards: [ShardMap.Entry]) {
        change { record in
            for shard in shards { record[shard.id]?.ranges = shard.rangeWords }
        }
    }

    package func hasStarted(_ shard: Int) -> Bool { record.withLock { $0[shard]?.stage == .started } }
    package var shards: [Int] { record.withLock { $0.entries.map(\.shard) } }

    /// Deletes the data of a shard that has left this host, and whose replica has ended. Returns what went wrong.
    package func discard(_ shard: Int) -> String? {
        guard let entry = record.withLock({ $0[shard] }) else { return nil }
        let directory = Self.directory(of: entry, in: path)
        // A start that has failed still keeps its CPUs.
        RunningShards[directory] = nil
        // A crash leaves no half of a replica's directory.
        let doomed = directory + ".removed"
        guard rename(directory, doomed) == 0 || errno == ENOENT, (try? DirectoryEntries.removeTree(doomed)) != nil
        else {
            return "\(directory) cannot be deleted (\(String(cString: strerror(errno)))): delete it yourself"
        }
        change { $0[shard] = nil }
        return nil
    }

    package func noteFailure(_ failure: String, of shard: Int) { change { $0[shard]?.failure = failure } }

    private func change(_ body: (inout HostRecord) -> Void) {
        let problem: String? = record.withLock { record in
            let before = record
            body(&record)
            return record == before ? nil : Self.write(record, in: path)
        }
        problem.map(warn)
    }

    // MARK: Reading

    private static func file(in path: String) -> String { path + "/shards" }

    /// `nil` where no host with shards has started.
    package static func record(at path: String) throws(TriremeError) -> HostRecord? {
        guard let text = try SmallFile(path: file(in: path)).readText() else { return nil }
        guard let record = HostRecord(text: text) else {
            throw TriremeError(
                .dataDirectory,
                "\(file(in: path)) is damaged: remove it, and start the host again"
            )
        }
        return record
    }

    package static func directory(of entry: HostRecord.Entry, in path: String) -> String {
        entry.directory.hasPrefix("/") ? entry.directory : "\(path)/\(entry.directory)"
    }

    /// Whether a host has not finished its first start.
    package static func awaitsFormat(at path: String) throws(TriremeError) -> Bool {
        let stages = try record(at: path)?.entries.map(\.stage) ?? []
        return stages.contains(.founding) || !stages.contains(.started)
    }

    /// Whether nothing was promised there. What cannot be read is left to the replica's start, which says why.
    private static func isEmpty(_ directory: String) -> Bool {
        (try? DirectoryStage(of: directory))?.isEmpty == true
    }
    private static func hasRun(_ directory: String) -> Bool {
        switch try? DirectoryStage(of: directory) {
        case .founded, .memory, .restoring, .withoutSuperblock: true
        case .new, .unfinished, .prepared, .foreign, nil: false
        }
    }

    // MARK: Opening

    private static func prepare(_ path: String, isNew: Bool) throws(TriremeError) {
        // At a later start, a missing parent is likely a disk that is not mounted.
        do throws(StorageError) {
            if isNew { try DirectoryEntries.makeDirectories(path) }
        } catch {
            throw TriremeError(.dataDirectory, "data directory \(error.message)")
        }
        guard mkdir(path, 0o700) == 0 || errno == EEXIST else {
            throw TriremeError(
                .dataDirectory,
                "data directory \(path): it cannot be made (\(String(cString: strerror(errno)))); its parent must be there and writable",
                cause: PassingCause()
            )
        }
        guard hasRun(path) else { return }
        throw TriremeError(
            .dataDirectory,
            "data directory \(path): it is that of one replica, and the \(.clusterFile) has shards: name the host's directory, or an empty one"
        )
    }

    /// -1 where the directory takes no file: shards on other disks still run, and each has a lock of its own.
    private static func takeLock(_ path: String) throws(TriremeError) -> Int32 {
        let lock = open(path + "/lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        let deadline = ContinuousClock.now + lockTimeout
        while lock >= 0, flock(lock, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK {
            guard ContinuousClock.now < deadline else {
                close(lock)
                throw TriremeError(.locked, "data directory \(path): a host runs there already; stop that one first")
            }
            usleep(20_000)
        }
        return lock
    }

    private static func adopt(_ record: inout HostRecord, _ cluster: ClusterID, path: String) throws(TriremeError) {
        guard record.cluster != cluster else { return }
        guard record.entries.allSatisfy({ $0.stage == .listed }) else {
            throw TriremeError(
                .wrongCluster,
                "data directory \(path): it belongs to the cluster \(record.cluster), and the \(.clusterFile) says \(cluster): name that cluster's "
                    + "file, or another directory")
        }
        record = HostRecord(cluster: cluster, host: record.host)
    }

    /// A removal raises a shard's epoch. A file that drops this host without one is out of date, and the shard would lose a member unnoticed.
    private static func refuseOlderFile(
        _ configuration: Configuration, than record: HostRecord, shards: Set<Int>, path: String
    ) throws(TriremeError) {
        for entry in record.entries where !shards.contains(entry.shard) {
            let directory = directory(of: entry, in: path)
            guard let epoch = configuration.shard(entry.shard)?.epoch, epoch <= entry.epoch, hasRun(directory) else {
                continue
            }
            throw TriremeError(
                .invalidConfiguration,
                "shard \(entry.shard) has run here in epoch \(entry.epoch), and the \(.clusterFile) lists its members of epoch \(epoch) without this host: "
                    + "use the current file, or move \(directory) away if the shard has removed this host")
        }
    }

    private static func list(
        _ shard: Int, at directory: String, _ configuration: Configuration, in record: inout HostRecord, _ path: String
    ) {
        // The entry keeps the old directory while that still has the data, so `mode` can name it.
        if let former = record[shard].map({ Self.directory(of: $0, in: path) }), isEmpty(directory), hasRun(former) {
            return
        }
        // The data directory may be moved with the shards in it.
        let (whole, inside) = (absolute(directory), absolute(path) + "/")
        let stored = whole.hasPrefix(inside) ? String(whole.dropFirst(inside.count).drop { $0 == "/" }) : whole
        record[shard] = HostRecord.Entry(
            shard: shard, stage: record[shard]?.stage ?? .listed,
            epoch: max(record[shard]?.epoch ?? 1, configuration.shard(shard)?.epoch ?? 1),
            ranges: configuration.rangeWords(ofShard: shard),
            directory: stored.filter { !$0.isNewline })
    }

    /// Returns whether the host is new, or has not finished its first start.
    private static func beginFounding(_ record: inout HostRecord, _ directories: [Int: String]) -> Bool {
        guard !directories.keys.contains(where: { record[$0]?.stage == .founding }) else { return true }
        // Either may be lost with a disk: the record, or the shards' directories.
        guard record.entries.allSatisfy({ $0.stage == .listed }), !directories.values.contains(where: hasRun) else {
            return false
        }
        for shard in directories.keys { record[shard]?.stage = .founding }
        return true
    }

    /// Returns what went wrong.
    private static func write(_ record: HostRecord, in path: String) -> String? {
        guard !SmallFile(path: file(in: path)).write(Array(record.text.utf8)) || trm_directory_sync(path) != 0 else {
            return nil
        }
        return "\(file(in: path)) cannot be written: check the owner of \(path), and the room on its disk"
    }
}
