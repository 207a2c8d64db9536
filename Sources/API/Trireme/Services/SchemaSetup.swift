// Connects a starting replica to the schema that its data directory remembers.
import Glibc
import TriremeExecution
import TriremeRuntime

extension SchemaSettings {
    /// - Throws: `stateMachine` where the program does not fit that schema.
    init(for machine: StateMachines, _ configuration: Configuration, directory: String) throws(TriremeError) {
        self.init()
        board = SchemaBoard(of: machine)
        (provesSnapshots, acceptsLossyRestore) = (configuration.durability == .disk, configuration.acceptsLossyRestore)
        cluster = configuration.clusterID.high ^ configuration.clusterID.low
        let file = SchemaFile(in: directory)
        // Without a log the replica has no past, and its cluster may have none either.
        guard configuration.durability == .disk else { return }
        guard access(directory + "/superblock", F_OK) == 0 else { return }
        memory = try file.read(of: configuration.clusterID)
        guard let reason = memory?.misfit(of: machine) else { return }
        throw TriremeError(
            .stateMachine, "the service does not fit the schema of the cluster in \(directory), since \(reason)")
    }

    mutating func keep(in directory: String, of cluster: ClusterID, tell: @escaping @Sendable (LogLine) -> Void) {
        self.tell = tell
        remember = { memory in
            let file = SchemaFile(in: directory)
            guard !file.write(memory, of: cluster) else { return }
            tell(
                .warning(
                    "\(file.path) cannot be written, so the next start may refuse new types: make room on the disk"))
        }
    }
}
