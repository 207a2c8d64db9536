// A host's link to one shard of the transfers mix. It fails as a real one does: with a refusal, or with an outcome that is unknown.
import TriremeConfiguration
import TriremeRequests
import TriremeTyped

/// Only the simulator's thread uses it.
final class SimulatedLink: ShardLink, @unchecked Sendable {
    private static let stopped: TriremeError = TriremeError(.stopped, "the host was killed")

    private let shard: Int
    private let position: CommandPosition
    private let network: TransferNetwork
    private let tasks: SimulatedTasks
    var isOpen: Bool = true

    init(to entry: ShardMap.Entry, _ network: TransferNetwork, _ tasks: SimulatedTasks) {
        (shard, position) = (entry.id, CommandPosition(cluster: entry.cluster, slot: 0, index: 0))
        (self.network, self.tasks) = (network, tasks)
    }

    var isConnected: Bool { network.isolated != shard }

    func submit(_ command: [UInt8], deadline: Deadline?, timeout: Duration?) async throws(TriremeError) -> Reply {
        guard let step = command.withUnsafeBytes(TransactionCoding.step(from:)) else {
            preconditionFailure("the hosts of the transfers mix send only steps")
        }
        return try await reply(timeout: timeout, silence: .outcomeUnknown) { answer in
            network.send(step, to: shard) { answer(TransactionCoding.standings.encode($0)) }
        }
    }

    func read(_ query: [UInt8], _ strength: ReadStrength, timeout: Duration?) async throws(TriremeError) -> Reply {
        try await reply(timeout: timeout, silence: .unavailable) { answer in
            network.request(shard, isLocal: strength == .local, { try $0.read(query) }, then: answer)
        }
    }

    private func reply(timeout: Duration?, silence: TriremeError.Code, send: (@escaping ([UInt8]) -> Void) -> Void)
        async throws(TriremeError) -> Reply
    {
        guard isOpen else { throw Self.stopped }
        guard !Task.isCancelled else { throw TriremeError(.notSubmitted, "the task was cancelled") }
        guard !network.hasFaults || network.draw(100) > 0 else { throw TriremeError(.overloaded, "the shard is busy") }
        // A connection that breaks ends the wait before its timeout.
        let longestWait: Duration = .seconds(network.hasFaults && network.draw(2) == 0 ? 1 : 60)
        guard let bytes = await tasks.wait(atMost: min(timeout ?? longestWait, longestWait), begin: send) else {
            throw TriremeError(silence, "the shard has not answered")
        }
        return (bytes, position)
    }

    func follow(_ kind: FeedKind, from start: FeedStart) throws(TriremeError) -> any ShardSource {
        throw TriremeError(.invalidArgument, "the transfers mix has no feeds")
    }
    func close(timeout: Duration) async { isOpen = false }
}
