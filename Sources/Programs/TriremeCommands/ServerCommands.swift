// The subcommands that this module adds to `trireme`, in the order of its help.
import ArgumentParser

package enum ServerCommands {
    /// Those that run replicas, talk to them, or prepare their data directories.
    package static func operating<Service: ServedService>(_: Service.Type) -> [any ParsableCommand.Type] {
        [
            InitCommand.self, Serve<Service>.self, Cluster<Service>.self, Status.self, Call.self, Follow.self,
            Member.self, HostCommand.self,
            ShardCommand.self,
            ChangeCommand.self,
            UpgradeCommand.self,
            BackupCommand.self,
            RestoreCommand.self,
            RecoverCommand<Service>.self, Keygen.self, UserCommand.self, CertificateCommand.self,
        ]
    }
    /// Those that only read files and compute.
    package static let inspecting: [any ParsableCommand.Type] = [LogCommand.self, QuorumsCommand.self]
}
