// Answers the requests that concern a whole host: through the socket in its data directory, and through its admin address.
import Dispatch
import Glibc
import Logging
import TriremeControl

/// What differs between `trireme serve` and an embedded host.
package protocol OperatedHost: Sendable {
    var logger: Logger { get }
    var isEmbedded: Bool { get }
    var steward: Steward { get }
    var links: HostLinks { get }
    var hosted: HostedShards { get }
    /// The page's JSON; `nil` where the command has to read the directory.
    var status: JSON? { get }
    /// Whether a backup needs no pause.
    var isWithoutTransactions: Bool { get }
    /// Whether the shards' state machine knows its ranges.
    var hasRanges: Bool { get }

    func reachAll() throws(TriremeError) -> Coordinator
    func start(shard: Int, joins: Bool) throws
    /// Returns the shards that the cluster file gives this host, and that have not started here.
    func reload(founding: Int?) throws -> [Int]
}

/// One thread at a time uses the socket. `queue` answers one request at a time.
package final class HostControl: @unchecked Sendable {
    /// `nil` where there can be none: the host runs without it.
    let socket: ControlSocket?
    private let host: any OperatedHost
    private let ranges: RangeControl
    private let changes: ChangeControl
    private let queue: DispatchQueue = DispatchQueue(label: "trireme-control")
    private let recording: DispatchQueue = DispatchQueue(label: "trireme-ranges")
    private var recordedRevision: Int = 0

    /// - Parameter isLocalCluster: `trireme cluster` runs the host, and starts new ones.
    package init(_ host: any OperatedHost, directory: String, isLocalCluster: Bool = false) {
        (self.host, ranges) = (host, RangeControl(host))
        changes = ChangeControl(steward: host.steward, isLocalCluster: isLocalCluster)
        socket = ControlSocket.forServing(in: directory, group: host.links.configuration.controlGroup) {
            host.logger.warning("\($0)")
        }
    }

    /// Answers a request that comes within so long.
    package func serve(milliseconds: Int32) {
        recordRanges()
        guard let socket else {
            _ = usleep(UInt32(milliseconds) * 1_000)
            return
        }
        socket.serve(milliseconds: milliseconds) { request in
            try queue.sync { try answerNow(request, from: socket.caller) }
        }
    }

    /// Keeps the shards' ranges in the directory's record, where `trireme status` reads them.
    private func recordRanges() {
        let (supervisor, atlas) = (host.links.local, host.links.router.atlas)
        guard case let revision = atlas.revision, exchange(&recordedRevision, with: revision) != revision else {
            return
        }
        recording.async { supervisor.noteRanges(of: atlas.presentShards) }
    }

    private func answerNow(_ request: String, from caller: String) throws -> String {
        let log = ChangeLog(logger: host.logger, caller: caller, request: request)
        return try onlyReads(request) ? answer(request, log) : log.answer { try answer(request, log) }
    }

    private func answer(_ request: String, _ log: ChangeLog) throws -> String {
        let words = request.split(separator: " ")
        switch words.first {
        case "shards": return host.status?.line ?? ""
        case "directory": return host.steward.status?.summary.joined(separator: "\t") ?? ""
        case "keepers": return host.steward.base.keepers.report?.json.line ?? ""
        case "file": return ClusterFileText.sent(host.hosted.configurationInForce, isEmbedded: host.isEmbedded).line
        case "ok-to-stop" where words.count == 2:
            let (other, keepers) = (Int(words[1]) ?? -1, host.steward.base.keepers)
            // The keepers may take seconds, in which a member may fail.
            if let refusal = try host.hosted.refusalToStop(host: other)
                ?? blocking({ await keepers.refusalToStop(host: other) }) ?? host.hosted.refusalToStop(host: other)
            {
                throw ControlError(refusal)
            }
            return "yes"
        case "start" where words.count == 3:
            try host.start(shard: Int(words[1]) ?? -1, joins: words[2] == "join")
            return "yes"
        case "reload" where words.count == 2:
            return try host.reload(founding: Int(words[1])).map(String.init).joined(separator: " ")
        default:
            if let answer = try ranges.answer(words, log) ?? changes.answer(words) { return answer }
            throw ControlError(
                MissingShard.refusal(among: host.links.local.shards.map(\.id), at: "host \(host.links.id)"))
        }
    }
}

extension HostControl: Control {
    package func onlyReads(_ request: String) -> Bool {
        // A shard's own questions are told that they need --shard.
        (["shards", "directory", "keepers"] + RangeControl.questions + ChangeControl.questions + ReplicaControl.reads)
            .contains(
                request.split(separator: " ").first ?? "")
    }

    package func answer(_ request: String, from caller: String) async throws -> ControlAnswer {
        try await withCheckedThrowingContinuation { continuation in
            queue.async { continuation.resume(with: Result { .line(try self.answerNow(request, from: caller)) }) }
        }
    }
}
