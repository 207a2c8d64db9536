// A running replica behind its admin address. Every call blocks the main thread, and gives way to Ctrl-C.
import Dispatch
import Glibc
import Synchronization
import Trireme
import TriremeAdmin
import TriremeControl
import TriremeCore
import TriremeStorage
import TriremeTerminal

final class RemoteReplica: ReplicaLink {
    /// The replica has neither answered nor refused.
    struct NoAnswer: Error, CustomStringConvertible {
        let description: String
        var mayHaveArrived: Bool = false
        var isInterruption: Bool = false
    }
    /// The address was asked in plaintext.
    struct NeedsTLS: Error, CustomStringConvertible { let description: String }
    private typealias Outcome = Result<AdminClient.Response, AdminFailure>

    static let timeoutSeconds: Int64 = 20
    /// Each request costs a handshake, so a command that polls is slowed down to this.
    private static let repeatMicroseconds: UInt32 = 80_000

    private let client: AdminClient
    private let address: RemoteAddress
    /// What the paths begin with.
    private var prefix: String = ""
    private var process: String = AdminProtocol.anyProcess
    private var lastRequest: String?

    init(_ client: AdminClient, at address: RemoteAddress, timeoutSeconds: Int64 = RemoteReplica.timeoutSeconds) {
        var client = client
        client.timeoutMilliseconds = timeoutSeconds * 1_000
        self.client = client
        self.address = address
    }

    var credentials: BasicCredentials? { client.credentials }

    func link(toShard shard: Int) -> any ReplicaLink {
        let link = RemoteReplica(client, at: address)
        link.prefix = AdminProtocol.prefix(ofShard: shard)
        return link
    }

    func hostStatus() throws -> HostStatus {
        guard let status = HostStatus(received: try wait(for: try start(nil, at: "/status")).body) else {
            throw CLIError("\(address) is not the admin address of a host with shards: name that of one")
        }
        return status
    }

    func ask(_ request: String) throws -> String {
        pace(request)
        let response = try wait(for: try start(request))
        guard let answering = response.headers.first(name: AdminProtocol.controlHeader) else {
            throw noAnswer(.foreign)
        }
        process = answering
        return Self.text(response)
    }

    func page() throws -> StatusPage {
        pace(AdminProtocol.countersPath)
        guard let page = StatusPage(received: try wait(for: try start(nil)).body) else { throw noAnswer(.foreign) }
        return page
    }

    /// The cluster file in force. Whoever may read the live page gets it.
    func clusterFile() throws -> [UInt8] { try wait(for: try start(nil, at: AdminProtocol.clusterFilePath)).body }

    private func pace(_ request: String) {
        if request == lastRequest { usleep(Self.repeatMicroseconds) }
        lastRequest = request
    }

    // MARK: Snapshots

    func copySnapshot(image: Substring?, to place: BackupPlace, progress: Backup.Progress) throws -> BackupDescription {
        // A write to a stalled pipe blocks, and a stream leaves no file to remove.
        if place.stream != nil { Interruption.release() }
        if let image { return try copy("image-bytes \(image)", to: place, progress) }
        // What has gone into a stream cannot be taken back.
        for _ in 0..<(place.stream == nil ? 3 : 0) {
            do { return try copy("snapshot-bytes", to: place, progress) } catch {
                guard error.isCaused(by: .snapshotReplaced) else { throw error }
            }
        }
        return try copy("snapshot-bytes", to: place, progress)
    }

    private func copy(_ request: String, to place: BackupPlace, _ progress: Backup.Progress) throws -> BackupDescription
    {
        let pair = try SocketPair()
        let call = try start(request, into: pair)
        // The main thread may wait for bytes that never come.
        let watch = Task.detached {
            while !Task.isCancelled, !Interruption.isPending { try? await Task.sleep(for: .milliseconds(50)) }
            pair.end()
        }
        defer { watch.cancel() }
        do {
            let source = BackupPlace.stream(pair.reading, name: "what \(address) sends")
            return try Backup.check(source, copyingTo: place, progress: progress)
        } catch {
            guard !Interruption.isPending else { throw CLIError("it was interrupted before the backup was whole") }
            // A transfer that has ended early explains the missing bytes.
            if let outcome = call.outcome, let failure = try accepted(outcome).failure {
                throw ControlError(Sentence(received: failure))
            }
            throw error
        }
    }

    /// Carries a body from the client's task to the main thread, and holds the task up while it is full.
    private final class SocketPair: Sendable {
        let reading: Int32
        private let writing: Int32

        init() throws {
            var pair: [Int32] = [-1, -1]
            guard socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &pair) == 0 else {
                throw CLIError("no socket can be opened (\(String(cString: strerror(errno))))")
            }
            (reading, writing) = (pair[0], pair[1])
        }
        deinit { for descriptor in [reading, writing] { close(descriptor) } }

        func write(_ bytes: UnsafeRawBufferPointer) throws {
            var done = 0
            while done < bytes.count {
                let count = send(writing, bytes.baseAddress! + done, bytes.count - done, Int32(MSG_NOSIGNAL))
                guard count >= 0 || errno == EINTR else { throw CancellationError() }
                done += max(0, count)
            }
        }
        /// The reader gets what was written, and then the end.
        func end() { shutdown(writing, Int32(SHUT_WR)) }
    }

    // MARK: One request

    private final class Call: Sendable {
        let done: DispatchSemaphore = DispatchSemaphore(value: 0)
        let result: Mutex<Outcome?> = Mutex(nil)
        var outcome: Outcome? { result.withLock { $0 } }
    }

    /// - Parameter request: `nil` asks for the page at `path`.
    private func start(_ request: String?, at path: String = AdminProtocol.countersPath, into pair: SocketPair? = nil)
        throws -> Call
    {
        guard !Interruption.isPending else { throw NoAnswer(description: "it was interrupted", isInterruption: true) }
        let call = Call()
        Task.detached { [client, process, prefix] in
            var sink: AdminClient.Sink?
            if let pair { sink = { try pair.write($0) } }
            let outcome: Outcome
            do throws(AdminFailure) {
                outcome = .success(
                    try await client.send(
                        prefix + (request == nil ? path : AdminProtocol.controlPath),
                        headers: [AdminProtocol.controlHeader: process], body: request, into: sink))
            } catch {
                outcome = .failure(error)
            }
            call.result.withLock { $0 = outcome }
            pair?.end()
            call.done.signal()
        }
        return call
    }

    /// After Ctrl-C the replica has up to a second more, since the answer may be the ticket that withdraws a change.
    private func wait(for call: Call) throws -> AdminClient.Response {
        var isInterrupted = false
        while call.done.wait(timeout: .now() + .milliseconds(500)) == .timedOut {
            guard !isInterrupted else {
                throw NoAnswer(
                    description: "it was interrupted before \(address) answered", mayHaveArrived: true,
                    isInterruption: true)
            }
            isInterrupted = Interruption.isPending
        }
        return try accepted(call.outcome ?? .failure(.closed))
    }

    private func accepted(_ outcome: Outcome) throws -> AdminClient.Response {
        let response = try outcome.mapError(noAnswer).get()
        guard response.status != 200 else { return response }
        let text = Self.text(response)
        let refusal: AdminRefusal? = AdminRefusal(received: text)
        if refusal == .needsTLS { throw NeedsTLS(description: "\(address) uses TLS: use https") }
        guard response.headers.first(name: "Content-Type")?.hasPrefix("text/plain") == true, !text.isEmpty else {
            throw noAnswer(.foreign)
        }
        switch response.status {
        case 401 where client.credentials == nil:
            throw CLIError(
                "\(address) needs a user: "
                    + (address.isPlain ? "set tls in its cluster file, and give --user" : "give --user"))
        case 401: throw CLIError("\(address) does not admit this user with this secret: check both")
        case 403 where refusal == .needsCertificate:
            throw CLIError("\(address) needs a client certificate: give --certificate and --private-key")
        case 404 where refusal == .noPage, 405:
            throw CLIError("\(address) runs a release without commands from other hosts: run the command on its host")
        default: throw ControlError(Sentence(received: text))
        }
    }

    private static func text(_ response: AdminClient.Response) -> String {
        String(decoding: response.body.last == 10 ? response.body.dropLast() : response.body[...], as: UTF8.self)
    }

    private func noAnswer(_ failure: AdminFailure) -> NoAnswer {
        let remedy =
            switch failure {
            case .unreachable, .foreign, .handshake: "check that it is the adminAddress of a replica that runs"
            case .stalled: "the replica is stopped or hangs, or the network drops its packets"
            case .closed: "check that the replica runs, and that this is its adminAddress"
            case .noTLS:
                "check that it is an adminAddress, and set tls in its cluster file; without tls, trireme status takes --at with an http URL"
            case .untrusted:
                "check this host's clock, give that authority's certificate with --authority, or renew the replica's"
            case .otherName: "use a name or address that the certificate lists"
            case .refusesCertificate: "give a valid one from the cluster's tls.clientAuthority"
            }
        return NoAnswer(description: "\(address) \(failure): \(remedy)", mayHaveArrived: failure.mayHaveArrived)
    }
}
