// The subcommands that this module adds to `trireme`, in the order of its help.
import ArgumentParser

package enum ServerCommands {
    /// Those that run replicas, talk to them, or prepare their data directories.
    package static let operating: [any ParsableCommand.Type] = [
        InitCommand.self, Serve.self, Cluster.self, Status.self, Call.self, Member.self, HostCommand.self,
        ShardCommand.self,
        ChangeCommand.self,
        UpgradeCommand.self,
        BackupCommand.self,
        RestoreCommand.self,
        RecoverCommand.self, Keygen.self, UserCommand.self, CertificateCommand.self,
    ]
    /// Those that only read files and compute.
    package static let inspecting: [any ParsableCommand.Type] = [LogCommand.self, QuorumsCommand.self]
}
