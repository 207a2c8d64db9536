// `verify`: whether this program can restore a backup.
import TriremeCLISupport
import TriremeCommands
import TriremeTerminal

struct VerifyCommand<Service: ReplicatedService>: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "verify", abstract: "Check that this program can restore a backup.",
            discussion: """
                Loads the backup into memory, and compares the state's digest with the one that it was written with. Then it runs \
                the migrations that the backup lacks. It needs no cluster, and changes nothing.
                """)
    }

    @Argument(help: ArgumentHelp("The backup's file, or the directory with those of all shards.", valueName: "path"))
    var backup: String
    @Option(help: ArgumentHelp("A key file that has the secret of an encrypted backup.", valueName: "file"))
    var key: String?

    func run() throws {
        do {
            var files: [String] = [backup]
            if BackupSet.isDirectory(backup) {
                let set = try BackupSet(in: backup)
                try set.verify(in: backup, key: key)
                files = set.shards.map { BackupSet.file(ofShard: $0.shard, in: backup) }
            }
            for file in files {
                let found = try blocking { [key] in
                    try await ServiceReplica<Service>.verifyBackup(at: file, keyFile: key)
                }
                try Terminal.output(
                    "\(file.printable) is whole, and this program restores its state at slot \(found.slot)\n")
            }
        } catch {
            throw fail("verify", (error as? TriremeError)?.worded(.command) ?? error)
        }
    }
}
