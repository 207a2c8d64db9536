// The operator's word that no new version or schema of the service comes into force (docs/operating/upgrade.md). Any thread.
import Glibc
import Synchronization
import TriremeRuntime

/// Both need every member's offer, so one member that holds is enough. The file `held-version` carries the hold to its next program.
final class UpgradeHold: Sendable {
    private let path: Mutex<String>

    init(in directory: String) { path = Mutex(absolute(directory) + "/held-version") }

    /// `nil` without a hold. A file without a number holds too.
    var version: UInt16? {
        get throws(TriremeError) {
            try SmallFile(path: path.withLock { $0 }).readText().map {
                max(1, UInt16($0.prefix(while: \.isNumber)) ?? 1)
            }
        }
    }

    func set(_ version: UInt16?, at reactor: Reactor) throws(TriremeError) {
        try path.withLock { (path) throws(TriremeError) in
            guard
                version.map({ SmallFile(path: path).write(Array("\($0)\n".utf8)) })
                    ?? (unlink(path) == 0 || errno == ENOENT)
            else {
                throw TriremeError(
                    .storage,
                    "\(path) cannot be changed, so the hold stays as it was: check its permissions, and make room on the disk"
                )
            }
            reactor.send(.holdUpgrades(at: version))
        }
    }
}

extension ReplicaHost {
    /// Blocks until the reactor has taken it.
    func set(holdsUpgrades: Bool) throws(TriremeError) {
        try checkHasState()
        try hold.set(holdsUpgrades ? board.report.versions.machine : nil, at: reactor)
        for _ in 0..<400 where board.report.schema.holdsUpgrades != holdsUpgrades && !hasEnded { usleep(10_000) }
        guard board.report.schema.holdsUpgrades != holdsUpgrades else { return }
        throw TriremeError(
            .unavailable,
            "the replica does not respond, so this takes effect only when it goes on or restarts: check its status")
    }
}

extension Replica {
    /// Keeps new versions and types of the service from coming into force, so that every member can still go back to the former program.
    ///
    /// Call it before the last member gets the new program. The hold lasts through restarts, and is lost with this replica's directory.
    ///
    /// - Throws: `storage` where the hold cannot be written, `invalidArgument` at a witness.
    public func holdUpgrades() async throws(TriremeError) { try await set(holdsUpgrades: true) }

    /// Ends this replica's hold. What all members have comes into force once none of them holds it back.
    public func releaseUpgrades() async throws(TriremeError) { try await set(holdsUpgrades: false) }

    private func set(holdsUpgrades: Bool) async throws(TriremeError) {
        try await awayFromTasks { [host] in
            Result { () throws(TriremeError) in try host.set(holdsUpgrades: holdsUpgrades) }
        }.get()
    }
}
