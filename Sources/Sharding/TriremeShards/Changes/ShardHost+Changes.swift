// How a service changes the hosts and shards of its cluster (docs/operating/shards.md).

extension ShardHost {
    /// This host's configuration, with the hosts and shards that the cluster has now. A new host starts with it.
    public var configurationInForce: Configuration { links.configuration.withAbsolutePaths }

    /// The hosts and the running changes, as far as this host knows; `nil` until the hosts have founded their directory.
    public var clusterStatus: ClusterStatus? { steward.status }

    /// Asks the hosts how far each change is, and what it waits for.
    public func runningChanges() async throws(TriremeError) -> [RunningChange] { try await steward.runningChanges() }

    /// Says what a change would do, and changes nothing.
    ///
    /// - Throws: as ``change(_:progress:)``.
    public func plan(_ change: ClusterChange) async throws(TriremeError) -> ClusterChange.Plan {
        try await steward.begin(change, isDryRun: true)
    }

    /// Has the cluster make a change, and waits until it is done. The cluster goes on with it if this task is cancelled or this host dies.
    ///
    /// ```swift
    /// let shard = try await host.change(.addShard(on: [2, 3, 4]))
    /// try await host.change(.removeHost(0)) { print($0) }
    /// ```
    ///
    /// - Parameter progress: called with one sentence whenever the change waits for something else.
    /// - Returns: the number of the host or the shard. For a new host it returns at once.
    /// - Throws: `invalidArgument`, `invalidConfiguration` or `unavailable` where nothing was changed. `outcomeUnknown` where the change may
    ///   go on: call again to follow it. `conflict` where somebody has cancelled it.
    @discardableResult public func change(_ change: ClusterChange, progress: (@Sendable (String) -> Void)? = nil)
        async throws(TriremeError) -> Int
    {
        let id = try await steward.begin(change, isDryRun: false).id
        if case .addHost = change.kind { return id }
        var told: String?
        while let line = try await steward.progress(of: change, id: id) {
            if exchange(&told, with: line) != line { progress?(line) }
            guard (try? await Task.sleep(for: .milliseconds(50))) != nil, links.isRunning else {
                throw TriremeError(
                    .outcomeUnknown,
                    "the cluster goes on with the change (\(line)): ask any host for it again to wait for its end")
            }
        }
        return id
    }

    /// Lets the directory go on from this host's copy, after a majority of its keepers was lost for good. Those must never run again.
    ///
    /// - Throws: `invalidArgument` while a majority of them answers.
    public func recoverDirectory() async throws(TriremeError) { _ = try await steward.recover() }
}
