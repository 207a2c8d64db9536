// Lets a service name the entries that its next commands will need (docs/coding/large-states.md).

/// Passes from `ReplicatedService.prefetch(_:with:)` to ``LargeTable/prefetch(_:with:)``. It is valid only during that call.
///
/// A lookup in a large table waits for memory several times. Trireme gathers the keys of the next few commands, and lets all their waits overlap.
public struct Prefetcher {
    @usableFromInline let queue: UnsafeMutablePointer<PrefetchQueue>

    @inlinable package init(_ queue: UnsafeMutablePointer<PrefetchQueue>) { self.queue = queue }

    /// The default hook calls this, so that a service without a hook of its own is not asked again.
    @inlinable package func decline() { queue.pointee.isDeclined = true }
}
