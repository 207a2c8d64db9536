// A service's events, as a consumer's task reads them.

/// The events after a position, and then each new one. It ends when its task is cancelled.
public struct ByzantineEvents<Service: ReplicatedService>: AsyncSequence, Sendable {
    /// Reads the events one after the other.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate var source: ByzantineEvents
        fileprivate var taken: ArraySlice<EventStore.Entry> = []

        /// Waits for the next event.
        public mutating func next() async throws(TriremeError) -> FeedEntry<Service.Event>? {
            if taken.isEmpty {
                taken = try await source.store.entries(after: source.position, retractions: source.retractions)
            }
            guard let entry = taken.popFirst() else { return nil }
            source.position = entry.position
            let event = try entry.value.span.bytes.withUnsafeBytes {
                [coder = source.coder] (bytes) throws(TriremeError) in
                try coder.event(bytes, at: entry.position)
            }
            return FeedEntry(
                position: entry.position, timestamp: entry.timestamp, session: nil, version: entry.version, value: event
            )
        }
    }

    let store: EventStore
    let coder: ServiceCoder<Service>
    var position: FeedPosition?
    let retractions: Int

    /// Each pass begins at the same position.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(source: self) }
}
