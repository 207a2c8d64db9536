// A typed service on other hosts: values instead of bytes.
import TriremeAwaits

/// Sends a `ReplicatedService` its commands and queries, and follows its events. It works as a ``RemoteCluster`` does.
///
/// ```swift
/// let ledger = try await RemoteService<Ledger>(RemoteSettings(addresses: ["10.0.0.1:7500"]))
/// let balance = try await ledger.submit(.deposit(account: 7, amount: 100))
/// ```
public struct RemoteService<Service: ReplicatedService>: ServiceEndpoint {
    /// The same client in the raw layer.
    public let raw: RemoteCluster
    @usableFromInline let coder: ServiceCoder<Service>

    /// Returns once a replica has let the client in.
    ///
    /// - Throws: as ``RemoteCluster/init(_:)``, and `invalidArgument` when one of the service's types has no encoding.
    ///   `unsupportedVersion` when its types do not fit the service's; later calls throw that too, if an upgrade brings it about.
    public init(_ settings: RemoteSettings) async throws(TriremeError) {
        coder = try ServiceCoder()
        raw = try await RemoteCluster(settings.with(coder.wires.schema))
    }

    /// Submits a command, again if need be, and waits for its reply. It is executed once at most, and not after the deadline.
    @inlinable @discardableResult public nonisolated(nonsending) func submit(
        _ command: Service.Command, deadline: Deadline? = nil, timeout: Duration? = nil
    ) async throws(TriremeError) -> Service.Reply {
        try await submitWithPosition(command, deadline: deadline, timeout: timeout).reply
    }

    /// Submits a command, again if need be, and waits for its reply. It is executed once at most, and not after the deadline.
    /// It also returns the position at which the command was executed.
    @inlinable @inline(__always) public nonisolated(nonsending) func submitWithPosition(
        _ command: Service.Command, deadline: Deadline? = nil, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: Service.Reply, position: CommandPosition) {
        let call: AwaitedCall = try raw.thread.call(deadline: deadline, timeout: timeout)
        coder.fill(call, with: command)
        await call.run(keeping: raw)
        return (try coder.reply(of: call), call.position)
    }

    /// Asks the state at one replica. A query that throws had no effect.
    /// It also returns the position of the state that has answered. The events after it are those that the answer lacks.
    @inlinable @inline(__always) public nonisolated(nonsending) func queryWithPosition(
        _ query: Service.Query, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    ) async throws(TriremeError) -> (answer: Service.Answer, position: CommandPosition) {
        try await coder.answer(to: query, by: raw.thread.call(reading: strength, timeout: timeout), keeping: raw)
    }

    /// The events after a position, and then each new one. It throws `unsupportedVersion` for an event that this program cannot decode.
    @inlinable public func events(after position: FeedPosition?) -> RemoteFeed<Service.Event> {
        RemoteFeed(cluster: raw, kind: .events, after: position) { [coder] (bytes, position, _) throws(TriremeError) in
            try coder.event(bytes, at: position)
        }
    }
    /// The commands that the service has executed after a position, and then each new one. It throws as the events do.
    public func commands(after position: FeedPosition?) -> RemoteFeed<Service.Command> {
        RemoteFeed(cluster: raw, kind: .commands, after: position) {
            [coder] (bytes, position, version) throws(TriremeError) in
            try coder.command(bytes, at: position, inForce: version)
        }
    }

    /// Ends the session and the connection.
    public func close(timeout: Duration = .seconds(1)) async { await raw.close(timeout: timeout) }
}
