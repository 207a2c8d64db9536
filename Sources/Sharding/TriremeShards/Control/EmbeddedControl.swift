// How the operator's commands reach an embedded host whose configuration is operable.
import Dispatch
import Logging
import Synchronization
import TriremeControl

final class EmbeddedControl: Sendable {
    private let state: Mutex<(control: HostControl, server: ControlServer)?>

    init(_ local: LocalShards, _ links: HostLinks, _ steward: Steward) {
        let start = local.start
        let control = HostControl(
            EmbeddedHost(local: local, links: links, steward: steward), directory: start.dataDirectory)
        state = Mutex((control, ControlServer(control.socket) { control.serve(milliseconds: 0) }))
        start.lead.attach(control) { [weak links, file = start.configuration] in
            links?.hosted.configurationInForce ?? file
        }
    }

    func close() { _ = state.withLock { $0.take() } }
}

extension HostLinks {
    fileprivate var hosted: HostedShards {
        HostedShards(of: id, in: configuration, replicas: local.replicas.mapValues(\.host))
    }
}

private struct EmbeddedHost: OperatedHost {
    var isEmbedded: Bool { true }
    /// The command that asks gives up after 20 s, and follows a longer start in the status.
    private static let startTimeout: DispatchTimeInterval = .seconds(10)

    let local: LocalShards
    let links: HostLinks
    let steward: Steward

    var logger: Logger { local.start.logger }
    var hosted: HostedShards { links.hosted }
    var status: JSON? { nil }
    var isWithoutTransactions: Bool { local.start.transactions == nil }
    var hasRanges: Bool { local.start.moves != nil }

    func reachAll() throws(TriremeError) -> Coordinator { try local.start.coordinator(links) }

    func start(shard: Int, joins: Bool) throws {
        guard local.supervisor.replicas[shard] == nil else { throw ControlError("shard \(shard) runs here already") }
        let done = DispatchSemaphore(value: 0)
        let task = Task {
            defer { done.signal() }
            try await local.restart(shard, joins: joins)
        }
        if done.wait(timeout: .now() + Self.startTimeout) == .success { try blocking { try await task.value } }
    }

    func reload(founding: Int?) throws -> [Int] {
        throw ControlError(
            "an embedded host reads no cluster file by itself: use trireme shard add and trireme host add")
    }
}
