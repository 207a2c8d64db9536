// The calls that save a state, bring it back, or replace it. Any thread.
import CTriremeAPI
import Trireme
import TriremeExecution

private struct BackupFile {
    let path: String
    let keyFile: String?
    let allowsStale: Bool
    let pool: String?

    init(_ pointer: UnsafeRawPointer?) throws(TriremeError) {
        let file = try trireme_backup_file(from: pointer, "file")
        try check(flags: file.flags, known: TRIREME_ALLOW_STALE, of: "the file")
        (path, keyFile, allowsStale) = (try required(text(file.path), "path"), text(file.key_file), file.flags != 0)
        pool = text(file.pool)
    }
}

/// Runs `body`, and tells its result. A summary that cannot be filled is refused before any file is written.
private func summarizing(into target: UnsafeMutableRawPointer?, _ body: () throws(TriremeError) -> BackupSummary)
    throws(TriremeError)
{
    if let target { _ = try trireme_backup_summary.size(at: target) }
    let found = try body()
    guard let target else { return }
    try trireme_backup_summary(
        size: 0, reserved: 0, cluster: trireme_cluster(found.clusterID),
        new_cluster: trireme_cluster(found.drawClusterID()), slot: found.slot, time_us: found.timestamp
    ).store(in: target, "summary")
}

@_cdecl("trireme_backup")
public func writeBackup(
    _ pointer: UnsafeRawPointer?, _ file: UnsafeRawPointer?, _ timeout: Int32, _ summary: UnsafeMutableRawPointer?,
    _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let (replica, file) = (try ReplicaHandle.at(pointer).replica, try BackupFile(file))
        try summarizing(into: summary) { () throws(TriremeError) in
            try blocking(cancellingAfter: duration(milliseconds: timeout)) { () throws(TriremeError) in
                try await replica.backup(
                    to: file.path, allowStale: file.allowsStale, keyFile: file.keyFile, pool: file.pool
                ).summary
            }
        }
    }
}

@_cdecl("trireme_verify_backup")
public func verifyBackup(_ file: UnsafeRawPointer?, _ summary: UnsafeMutableRawPointer?, _ error: ErrorPointer) -> Int32
{
    reporting(to: error) { () throws(TriremeError) in
        let file = try BackupFile(file)
        try summarizing(into: summary) { () throws(TriremeError) in
            try blocking { () throws(TriremeError) in
                try await Replica.verifyBackup(at: file.path, keyFile: file.keyFile, pool: file.pool)
            }
        }
    }
}

@_cdecl("trireme_restore")
public func restoreBackup(_ options: UnsafeRawPointer?, _ file: UnsafeRawPointer?, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let (options, file) = (try trireme_options(from: options, "options"), try BackupFile(file))
        let ((configuration, directory), id) = (try ReplicaHandle.checked(options), Int(options.id))
        guard configuration.shards.isEmpty else {
            throw TriremeError(
                .invalidConfiguration, "the cluster file has shards: restore a host with the command trireme restore")
        }
        try blocking { () throws(TriremeError) in
            try await Replica.restore(
                configuration, id: id, dataDirectory: directory, from: file.path, keyFile: file.keyFile, pool: file.pool
            )
        }
    }
}

@_cdecl("trireme_recover")
public func recoverState(
    _ options: UnsafeRawPointer?, _ recovery: UnsafeRawPointer?, _ summary: UnsafeMutableRawPointer?,
    _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let (options, recovery) = (
            try trireme_options(from: options, "options"), try trireme_recovery(from: recovery, "recovery")
        )
        try check(reserved: recovery.reserved, of: "the recovery")
        try summarizing(into: summary) { () throws(TriremeError) in try recover(options, recovery) }
    }
}

private func recover(_ options: trireme_options, _ recovery: trireme_recovery) throws(TriremeError) -> BackupSummary {
    let (path, accepts) = (
        try required(text(recovery.path), "path"), try required(recovery.accepts_loss, "accepts_loss")
    )
    let (configuration, directory) = try ReplicaHandle.checked(options)
    guard configuration.shards.isEmpty else {
        throw TriremeError(
            .invalidConfiguration,
            "the cluster file has shards, and this call takes one without: restore the newest backup")
    }
    let claim = try StartClaim(absolute(directory), isNew: false, timeout: .seconds(2))
    defer { extendLifetime(claim) }
    let states = try CallbackStates(
        trireme_machine(from: options.machine, "machine"), user: options.user, partitions: configuration.partitions)
    defer { states.destroy() }
    let written = try ReplicaHost.recover(
        configuration, dataDirectory: absolute(directory), machine: states.machines, to: absolute(path),
        beforeSlot: recovery.before_slot == 0 ? nil : recovery.before_slot
    ) { state in
        var found = trireme_survival(
            size: UInt32(MemoryLayout<trireme_survival>.size), member: UInt32(state.member),
            is_damaged: state.isDamaged ? 1 : 0, has_diverged: state.hasDiverged ? 1 : 0, slot: state.slot,
            time_us: state.timestamp, voted_slots: state.votedSlots, slots_behind_gap: state.slotsBehindGap,
            slots_left_out: state.slotsLeftOut)
        return accepts(options.user, &found) != 0
    }
    guard let written else { throw TriremeError(.stopped, "accepts_loss has returned 0, so no file was written") }
    return BackupSummary(written)
}

@_cdecl("trireme_resync")
public func resyncReplica(_ pointer: UnsafeRawPointer?, _ donor: Int32, _ timeout: Int32, _ error: ErrorPointer)
    -> Int32
{
    reporting(to: error) { () throws(TriremeError) in
        let replica = try ReplicaHandle.at(pointer).replica
        try blocking(cancellingAfter: duration(milliseconds: timeout)) { () throws(TriremeError) in
            try await replica.resync(from: donor == -1 ? nil : Int(donor))
        }
    }
}

/// `trireme_snapshot`.
@_cdecl("trireme_snapshot")
public func takeSnapshot(
    _ pointer: UnsafeRawPointer?, _ timeout: Int32, _ slot: UnsafeMutablePointer<UInt64>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let replica = try ReplicaHandle.at(pointer).replica
        let taken = try blocking(cancellingAfter: duration(milliseconds: timeout)) { () throws(TriremeError) in
            try await replica.snapshot()
        }
        slot?.pointee = taken
    }
}
