// Answers the requests that concern a whole host: through the socket in its data directory, and through its admin address.
import Dispatch
import Glibc
import Trireme
import TriremeAdmin
import TriremeTerminal

/// The main thread alone uses the socket. `queue` answers one request at a time.
final class HostControl: @unchecked Sendable {
    /// `nil` where there can be none: the host runs without it.
    private let socket: ControlSocket?
    private let host: ServedHost
    private let ranges: RangeControl
    private let changes: ChangeControl
    private let queue: DispatchQueue = DispatchQueue(label: "trireme-control")

    /// - Parameter isLocalCluster: `trireme cluster` runs the host, and starts new ones.
    init(_ host: ServedHost, directory: String, isLocalCluster: Bool) {
        (self.host, ranges) = (host, RangeControl(host.links))
        changes = ChangeControl(steward: host.links.steward, isLocalCluster: isLocalCluster)
        socket = ControlSocket.forServing(in: directory)
    }

    /// Answers a request that comes within so long.
    func serve(milliseconds: Int32) {
        guard let socket else {
            _ = usleep(UInt32(milliseconds) * 1_000)
            return
        }
        socket.serve(milliseconds: milliseconds) { request in
            try queue.sync { try answerNow(request, from: socket.caller) }
        }
    }

    private func answerNow(_ request: String, from caller: String) throws -> String {
        let log = ChangeLog(logger: host.logger, caller: caller, request: request)
        return try onlyReads(request) ? answer(request, log) : log.answer { try answer(request, log) }
    }

    private func answer(_ request: String, _ log: ChangeLog) throws -> String {
        let words = request.split(separator: " ")
        switch words.first {
        case "shards": return JSON.object(host.site.status.json).line
        case "file": return ClusterFileText.json(host.site.configurationInForce).line
        case "ok-to-stop" where words.count == 2:
            if let refusal = try host.site.refusalToStop(host: Int(words[1]) ?? -1) { throw CLIError(refusal) }
            return "yes"
        case "start" where words.count == 3:
            try host.start(shard: Int(words[1]) ?? -1, joins: words[2] == "join")
            return "yes"
        case "reload" where words.count == 2:
            return try host.reload(founding: Int(words[1])).map(String.init).joined(separator: " ")
        default:
            if let answer = try ranges.answer(words, log) ?? changes.answer(words) { return answer }
            throw CLIError(MissingShard.refusal(among: host.shards.map(\.id), at: "host \(host.id)"))
        }
    }
}

extension HostControl: AdminControl {
    func onlyReads(_ request: String) -> Bool {
        // A shard's own questions are told that they need --shard.
        (["shards"] + RangeControl.questions + ChangeControl.questions + ReplicaControl.reads).contains(
            request.split(separator: " ").first ?? "")
    }

    func answer(_ request: String, from caller: String) async -> AdminAnswer {
        let result = await withCheckedContinuation { continuation in
            queue.async { continuation.resume(returning: Result { try self.answerNow(request, from: caller) }) }
        }
        do { return .text(try result.get() + "\n") } catch { return .text("\(error)\n", status: 409) }
    }
}

extension ControlSocket {
    /// Says so where there can be none.
    static func forServing(in directory: String) -> ControlSocket? {
        do { return try ControlSocket(in: directory) } catch {
            Announcer.warn("trireme member and trireme backup cannot reach this replica: \(error)")
            return nil
        }
    }
}
