// What a replica remembers of the schema from one start to the next (docs/internals/disk-format.md#the-schema).
import TriremeConfiguration
import TriremeTransactions
import TriremeWire

package struct SchemaMemory: Equatable, Sendable {
    /// It decides about the commands that the log has from before it. `nil` where a snapshot has covered those.
    var first: SchemaEdition?
    package var latest: SchemaEdition
    /// A program with other types has executed commands from before the first edition, and may have written a snapshot of that ◆.
    var hasGuessed: Bool = false

    /// Why a program cannot start with this memory, and the remedy.
    package func misfit(of state: StateMachines) -> String? {
        guard let own = state.types?.schema else { return SchemaWarden.untyped }
        return latest.schema.flatMap { own.refusal(ofUpgradeFrom: $0, version: latest.version) }
            ?? ReplayLimits.misfit(oldestVersion: state.oldestVersion, inForce: latest.version)
    }
}

/// The file `schema` of a data directory.
package struct SchemaFile {
    private struct Content {
        var format: UInt32 = 1
        var cluster: (high: UInt64, low: UInt64)
        var memory: SchemaMemory
    }
    private static let wire: Wire<Content> = TransactionCoding.wire()

    private let file: SmallFile
    package var path: String { file.path }

    package init(in directory: String) { file = SmallFile(path: directory + "/schema") }

    /// Returns `nil` where there is no such file, or it is damaged or another cluster's. The order has the schema too.
    ///
    /// - Parameter cluster: `nil` for any.
    package func read(of cluster: ClusterID?) throws(TriremeError) -> SchemaMemory? {
        guard let content = try file.read().flatMap({ try? Self.wire.decode($0) }), content.format == 1,
            cluster.map({ content.cluster == ($0.high, $0.low) }) != false, content.memory.latest.schema != nil
        else { return nil }
        return content.memory
    }

    /// Returns whether that has worked.
    package func write(_ memory: SchemaMemory, of cluster: ClusterID) -> Bool {
        file.write(Self.wire.encode(Content(cluster: (cluster.high, cluster.low), memory: memory)))
    }
}
