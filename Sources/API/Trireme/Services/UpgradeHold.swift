// The operator's word that no new version or schema of the service comes into force (docs/operating/upgrade.md). Any thread.
import Glibc
import Synchronization
import TriremeRuntime

/// Both need every member's offer, so one member that holds is enough. The file `held-version` carries the hold to its next program.
///
/// A shard's hold is in the cluster's directory too, and all its replicas follow that. So it outlasts the replica that has got it.
package final class UpgradeHold: Sendable {
    private struct Versions {
        var own: UInt16?
        var ofDirectory: UInt16?

        var lowest: UInt16? { [own, ofDirectory].compactMap(\.self).min() }
    }
    private let path: Mutex<String>
    private let versions: Mutex<Versions>

    /// A file without a number holds too.
    init(in directory: String, ofDirectory: UInt16?) throws(TriremeError) {
        let path: String = absolute(directory) + "/held-version"
        let own: UInt16? = try SmallFile(path: path).readText().map {
            max(1, UInt16($0.prefix(while: \.isNumber)) ?? 1)
        }
        self.path = Mutex(path)
        versions = Mutex(Versions(own: own, ofDirectory: ofDirectory))
    }

    /// `nil` without a hold.
    var version: UInt16? { versions.withLock { $0.lowest } }
    /// That of the file.
    package var own: UInt16? { versions.withLock { $0.own } }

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
            change(at: reactor) { $0.own = version }
        }
    }

    func follow(_ version: UInt16?, at reactor: Reactor) { change(at: reactor) { $0.ofDirectory = version } }

    private func change(at reactor: Reactor, _ edit: (inout Versions) -> Void) {
        versions.withLock { versions in
            let before: UInt16? = versions.lowest
            edit(&versions)
            if versions.lowest != before { reactor.send(.holdUpgrades(at: versions.lowest)) }
        }
    }
}

extension ReplicaHost {
    /// Blocks until the reactor has taken it.
    func set(holdsUpgrades: Bool) throws(TriremeError) {
        try checkHasState()
        try hold.set(holdsUpgrades ? board.report.versions.machine : nil, at: reactor)
        do { try blocking { [self] () async throws(TriremeError) in try await recordHold() } } catch {
            // Without a majority no host can be drained either, and this replica's host repeats the hold until it is recorded.
            guard holdsUpgrades else {
                throw TriremeError(
                    error.code, "the directory still has the shard's hold, since \(error.message)", cause: error)
            }
        }
        followHold()
        var isTaken: Bool { board.report.schema.holdsUpgrades == (hold.version != nil) }
        for _ in 0..<400 where !isTaken && !hasEnded { usleep(10_000) }
        guard !isTaken else { return }
        throw TriremeError(
            .unavailable,
            "the replica does not respond, so this takes effect only when it goes on or restarts: check its status")
    }

    private func recordHold() async throws(TriremeError) {
        guard let shard = configuration.share?.shard else { return }
        try await keeping?.record(heldVersion: { [hold] in hold.own }, ofShard: shard)
    }

    /// Takes the hold that the directory has for this replica's shard.
    package func followHold() {
        guard !isWitness, let shard = configuration.share?.shard else { return }
        hold.follow(keeping?.heldVersion(ofShard: shard), at: reactor)
    }
}

extension Replica {
    /// Keeps new versions and types of the service from coming into force, so that every member can still go back to the former program.
    ///
    /// Call it before the last member gets the new program. The hold lasts through restarts. It is lost with this replica's directory,
    /// unless the replica is of a host with shards.
    ///
    /// - Throws: `storage` where the hold cannot be written, `invalidArgument` at a witness.
    public func holdUpgrades() async throws(TriremeError) { try await set(holdsUpgrades: true) }

    /// Ends this replica's hold, and that of a replica that has left its shard. What all members have comes into force once none of them holds it back.
    public func releaseUpgrades() async throws(TriremeError) { try await set(holdsUpgrades: false) }

    private func set(holdsUpgrades: Bool) async throws(TriremeError) {
        try await awayFromTasks { [host] in
            Result { () throws(TriremeError) in try host.set(holdsUpgrades: holdsUpgrades) }
        }.get()
    }
}
