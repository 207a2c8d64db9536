// How a command reaches a running replica: through its data directory, or through its admin address.
import ArgumentParser
import Trireme
import TriremeAdmin
import TriremeStorage

/// ``ReplicaControl`` answers the requests on both ways.
protocol ReplicaLink {
    /// - Throws: what the replica refuses with, too.
    func ask(_ request: String) throws -> String
    func page() throws -> StatusPage
    /// Checks every block on its way.
    /// - Parameter image: the ticket of a snapshot in memory; `nil` for the newest one on disk.
    func copySnapshot(image: Substring?, to place: BackupPlace, progress: Backup.Progress) throws -> BackupDescription
}

struct RunningReplica: ParsableArguments {
    @Option(help: ArgumentHelp("The data directory of a running replica.", valueName: "dir"))
    var data: String?
    @OptionGroup(title: RemoteOptions.title) var remote: RemoteOptions

    func validate() throws {
        guard (data == nil) != (remote.at == nil) else {
            throw ValidationError("name one running replica: --data <dir> on its host, or --at <host:port>")
        }
    }

    func link() throws -> any ReplicaLink { try remote.link(otherwise: data) }
}

struct LocalReplica: ReplicaLink {
    let data: String

    func ask(_ request: String) throws -> String { try ask(request) { answer, _ in answer } }
    func page() throws -> StatusPage { try StatusPage(name: nil, path: data) }

    func copySnapshot(image: Substring?, to place: BackupPlace, progress: Backup.Progress) throws -> BackupDescription {
        guard let image else { return try Backup.writeNewest(of: data, to: place, progress: progress) }
        return try ask("image-bytes \(image)") { _, connection in
            try Backup.check(.stream(connection, name: "what the replica sends"), copyingTo: place, progress: progress)
        }
    }

    private func ask<Value>(_ request: String, rest: (String, Int32) throws -> Value) throws -> Value {
        try ControlSocket.ask(
            request, in: data,
            absent:
                "trireme serve runs no replica in \(data): name the --data of one that it runs here; an embedded replica has methods of Replica instead",
            rest: rest)
    }
}
