// A cluster on other hosts, for tasks, with bytes.
import TriremeAwaits

/// Sends commands, reads and subscriptions to a cluster. Any number of tasks may share it, and their requests share messages.
///
/// When its replica fails, it goes on at another one. Callers see a delay, and each command is executed once.
///
/// ```swift
/// let cluster = try await RemoteCluster(RemoteSettings(addresses: ["10.0.0.1:7500"]))
/// let reply = try await cluster.submit(command)
/// ```
///
/// It has one thread and one connection until ``close(timeout:)``, or until nobody refers to it or to one of its feeds.
/// Beyond 64 subscriptions, it has one more of each for every 64.
public final class RemoteCluster: Sendable {
    @usableFromInline let thread: ClientThread
    let feedThreads: FeedThreads

    /// Returns once a replica has let the client in.
    ///
    /// - Throws: as ``RemoteClient/init(_:)`` and ``RemoteClient/connect(timeout:)``, with the settings' timeout.
    public init(_ settings: RemoteSettings) async throws(TriremeError) {
        thread = try await ClientThread(settings)
        feedThreads = FeedThreads(thread, settings)
    }
    /// Returns at once. Requests wait for the connection.
    init(unconnected settings: RemoteSettings) throws(TriremeError) {
        thread = try ClientThread(unconnected: settings)
        feedThreads = FeedThreads(thread, settings)
    }
    deinit { thread.post(.close(.seconds(1), nil)) }

    /// The cluster that has answered.
    public var id: ClusterID { thread.facts.cluster ?? ClusterID(high: 0, low: 0) }
    /// The session of this client's commands. The first command opens it.
    public var session: SessionID? { thread.facts.session }
    /// HOST:PORT of the replica that serves the client at present.
    public var replica: String? { thread.facts.replica?.description }
    var isConnected: Bool { thread.facts.replica != nil }

    /// Submits a command, again if need be, and waits for its reply.
    ///
    /// - Parameters:
    ///   - deadline: the command is not executed after it.
    ///   - timeout: ends the waiting, and does not stop the command. ``RemoteSettings/timeout`` holds too.
    /// - Throws: `outcomeUnknown` or `replyDropped` when it may have been executed or was. With every other code it was not.
    @inlinable public nonisolated(nonsending) func submit(
        _ command: [UInt8], deadline: Deadline? = nil, timeout: Duration? = nil
    )
        async throws(TriremeError) -> [UInt8]
    {
        try await submitWithPosition(command, deadline: deadline, timeout: timeout).reply
    }
    /// As ``submit(_:deadline:timeout:)``, and with the position at which the command was executed.
    @inlinable @inline(__always) public nonisolated(nonsending) func submitWithPosition(
        _ command: [UInt8], deadline: Deadline? = nil, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition) {
        try await thread.call(deadline: deadline, timeout: timeout).reply(to: command, keeping: self)
    }

    /// Reads the state at one replica. A read that throws had no effect.
    @inlinable public nonisolated(nonsending) func read(
        _ query: [UInt8], _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    )
        async throws(TriremeError) -> [UInt8]
    {
        try await readWithPosition(query, strength, timeout: timeout).reply
    }
    /// As ``read(_:_:timeout:)``, and with the position of the state that was read.
    @inlinable @inline(__always) public nonisolated(nonsending) func readWithPosition(
        _ query: [UInt8], _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition) {
        try await thread.call(reading: strength, timeout: timeout).reply(to: query, keeping: self)
    }

    /// The events after a position, and then each new one. For `nil` it begins with the cluster's very first event.
    public func events(after position: FeedPosition?) -> RemoteFeed<[UInt8]> {
        RemoteFeed(cluster: self, kind: .events, after: position) { bytes, _, _ in Array(bytes) }
    }
    /// The executed commands after a position, and then each new one. The replicas have to keep commands.
    public func commands(after position: FeedPosition?) -> RemoteFeed<[UInt8]> {
        RemoteFeed(cluster: self, kind: .commands, after: position) { bytes, _, _ in Array(bytes) }
    }

    /// Ends the session and the connection. Commands in flight get `outcomeUnknown`, and later calls `stopped`.
    ///
    /// - Parameter timeout: how long to wait until the cluster has ended the session.
    public func close(timeout: Duration = .seconds(1)) async {
        feedThreads.close()
        await withCheckedContinuation { thread.post(.close(timeout, $0)) }
    }
}
