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
    public func events(after position: FeedPosition?) -> Feed<Service.Event> {
        let wire = coder.wires.event
        return raw.feed(.events, after: position) { (bytes, position, _) throws(TriremeError) in
            if let event = wire.value(from: bytes) { return event }
            guard !bytes.isEmpty else {
                throw TriremeError(
                    .trimmed,
                    "the event at \(position) is lost, since it nests too deep to be encoded: go on after that position",
                    cause: TrimmedFeed(oldest: position))
            }
            do {
                return try wire.decode(Array(bytes))
            } catch {
                throw TriremeError(
                    .unsupportedVersion,
                    "the event at \(position) is no \(Service.Event.self) of this program (\(error)): keep the cases that earlier "
                        + "versions have emitted, or read it from `raw`", cause: error)
            }
        }
    }

    /// The commands that the service has executed after a position, and then each new one: for audit and replay.
    ///
    /// Bytes that do not decode are left out, and so are commands whose version was not in force. The service never saw those.
    public func commands(after position: FeedPosition?) -> Feed<Service.Command> {
        let wire = coder.wires.command
        return raw.feed(.commands, after: position) { bytes, _, inForce in
            wire.value(from: bytes).flatMap { Service.version(of: $0) <= inForce ? $0 : nil }
        }
    }
}
