// What a host with shards keeps beside its replicas, as those replicas and the host's pages see it (docs/operating/kept.md).
import TriremeRuntime

/// The directory and the registers. Any thread.
package protocol HostKeeping: Sendable {
    /// `nil` while the host has no directory.
    var report: KeeperReport? { get }
    /// Why the directory or the registers would not go on without the host of a member; `nil` where they would.
    func refusalToStop(member: Int, ofShard shard: Int) async -> String?

    func heldVersion(ofShard shard: Int) -> UInt16?
    /// Puts a replica's hold into the directory, or takes the shard's hold out of it.
    ///
    /// - Parameter version: asked again for each attempt, so that a late attempt does not undo a later call.
    func record(heldVersion version: @Sendable () -> UInt16?, ofShard shard: Int) async throws(TriremeError)

    /// - Parameter board: `nil` for a replica that begins empty, and so says nothing about the age of the host's files.
    func watch(_ board: ReportBoard?, ofShard shard: Int)
    /// A replica has found that its members remember more of it than the host's disk has. It may be called many times.
    func noteOldCopy()

    /// For a replica whose directory is new. It does not block.
    func permit(toFound shard: Int) -> FoundingPermit
}

/// How the keepers fare, by what one host knows. Other releases read it: add only optional fields.
package struct KeeperReport: Decodable, Sendable, Equatable {
    /// How many more keepers may fail. It is negative while there is no majority.
    package let spareForDirectory: Int
    /// `nil` where the cluster has never used registers.
    package let spareForRegisters: Int?
    /// Why this host is not ready.
    package let obstacle: String?
    package let warnings: [String]

    package init(spareForDirectory: Int, spareForRegisters: Int?, obstacle: String?, warnings: [String]) {
        (self.spareForDirectory, self.spareForRegisters) = (spareForDirectory, spareForRegisters)
        (self.obstacle, self.warnings) = (obstacle, warnings)
    }

    package var json: JSON {
        .members([
            "spareForDirectory": .integer(spareForDirectory),
            "spareForRegisters": spareForRegisters.map(JSON.integer) ?? .null,
            "obstacle": obstacle.map(JSON.string) ?? .null, "warnings": .array(warnings.map(JSON.string)),
        ])
    }

    package var metrics: [MetricFamily] {
        [
            ("trireme_directory_spare_keepers", "directory", spareForDirectory),
            ("trireme_registers_spare_keepers", "registers", spareForRegisters),
        ].compactMap { (name: String, subject: String, spare: Int?) in
            spare.map {
                MetricFamily(
                    name: name, help: "Keepers of the \(subject) that may still fail; below 0 without a majority.",
                    kind: .gauge, samples: [.init(value: Double($0))])
            }
        }
    }
}
