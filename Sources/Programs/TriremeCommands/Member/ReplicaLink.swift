// How a command reaches a running replica: through its data directory, or through its admin address.
import ArgumentParser
import Glibc
import Trireme
import TriremeAdmin
import TriremeControl
import TriremeStorage
import TriremeTerminal

/// ``ReplicaControl`` answers the requests on both ways.
protocol ReplicaLink {
    /// - Throws: what the replica refuses with, too.
    func ask(_ request: String) throws -> String
    func page() throws -> StatusPage
    /// Of a host with shards.
    func hostStatus() throws -> HostStatus
    /// From a link to a host.
    func link(toShard shard: Int) throws -> any ReplicaLink
    /// Checks every block on its way.
    /// - Parameter image: the ticket of a snapshot in memory; `nil` for the newest one on disk.
    func copySnapshot(image: Substring?, to place: BackupPlace, progress: Backup.Progress) throws -> BackupDescription
}

struct RunningReplica: ParsableArguments {
    @Option(help: ArgumentHelp("The data directory of a running replica.", valueName: "dir"))
    var data: String?
    @OptionGroup var shard: ShardOption
    @OptionGroup(title: RemoteOptions.title) var remote: RemoteOptions

    func validate() throws {
        try remote.checkHasAddress()
        guard (data == nil) != (remote.at == nil) else {
            throw ValidationError("name one running replica: --data <dir> on its host, or --at <host:port>")
        }
    }

    func link() throws -> any ReplicaLink { try remote.link(otherwise: data, shard: shard.id) }

    /// Waits until a member that has just stopped no longer counts. A directory or an address may be a shard's, which takes longer.
    static func awaitSettling() { usleep(UInt32(ReplicaHost.settlingMilliseconds) * 1_000) }

    /// The options that name the replica's process again.
    var words: String {
        data.map { "--data \($0.shellWord)" } ?? "--at \((remote.at ?? "").shellWord)" + remote.credentials.words
    }
}

struct LocalReplica: ReplicaLink {
    private let data: String
    /// Of a shard that does not run.
    private var failure: String?

    /// Without a shard, the directory is that of a replica, or of a whole host.
    init(data: String, shard: Int? = nil) throws {
        guard let shard else {
            self.data = data
            return
        }
        let found = try ShardOption.directory(data, shard: shard)
        self.data = found.path
        failure = found.failure.map { "shard \(shard) does not run: \($0)" }
    }

    func link(toShard shard: Int) throws -> any ReplicaLink { try LocalReplica(data: data, shard: shard) }

    func hostStatus() throws -> HostStatus {
        guard let status = try HostStatus(directory: data) else {
            throw CLIError("\(data) is not the directory of a host with shards: name the --data of one")
        }
        return status
    }

    func ask(_ request: String) throws -> String { try ask(request) { answer, _ in answer } }
    func page() throws -> StatusPage {
        do { return try StatusPage(name: nil, path: data) } catch { throw failure.map(CLIError.init) ?? error }
    }

    func copySnapshot(image: Substring?, to place: BackupPlace, progress: Backup.Progress) throws -> BackupDescription {
        guard let image else { return try Backup.writeNewest(of: data, to: place, progress: progress) }
        return try ask("image-bytes \(image)") { _, connection in
            try Backup.check(.stream(connection, name: "what the replica sends"), copyingTo: place, progress: progress)
        }
    }

    private func ask<Value>(_ request: String, rest: (String, Int32) throws -> Value) throws -> Value {
        try ControlSocket.ask(
            request, in: data,
            absent: failure
                ?? "no replica takes commands in \(data): name the --data of one that runs here; an embedded one needs operable in its cluster file",
            rest: rest)
    }
}
