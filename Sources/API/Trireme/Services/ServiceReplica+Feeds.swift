// A typed service's events and commands, from a position on.

extension ServiceReplica {
    /// The events after a position, and then each new one. Every replica gives the same events at the same positions.
    ///
    /// ```swift
    /// for try await entry in replica.events(after: saved) { try await database.commit(entry.value, entry.position) }
    /// ```
    ///
    /// The sequence throws as ``Replica/events(after:)`` does, and `unsupportedVersion` for an event that this program cannot decode.
    ///
    /// - Parameter position: that of the last event that the consumer has; `nil` for all that the cluster ever emitted.
    @inlinable public func events(after position: FeedPosition?) -> Feed<Service.Event> {
        raw.feed(.events, after: position) { [coder] (bytes, position, _) throws(TriremeError) in
            try coder.event(bytes, at: position)
        }
    }

    /// The commands that the service has executed after a position, and then each new one: for audit and replay.
    ///
    /// It has the commands of committed transactions, and none that were refused. It throws `unsupportedVersion` for one that this program
    /// cannot decode.
    public func commands(after position: FeedPosition?) -> Feed<Service.Command> {
        raw.feed(.commands, after: position) { [coder] (bytes, position, inForce) throws(TriremeError) in
            try coder.command(bytes, at: position, inForce: inForce)
        }
    }
}
