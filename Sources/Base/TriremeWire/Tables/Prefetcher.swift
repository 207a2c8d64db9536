// Lets a service name the entries that its next commands will need (docs/coding/large-states.md).

/// Passes from `ReplicatedService.prefetch(_:with:)` to ``LargeTable/prefetch(_:with:)``.
///
/// A lookup in a large table waits for memory twice: for its slot in the index, and then for its entry. So Trireme makes two passes over the
/// next few commands, and all their waits overlap.
public struct Prefetcher {
    /// False in the first pass, which loads the index.
    @usableFromInline let wantsEntries: Bool
    @usableFromInline let isWanted: UnsafeMutablePointer<Bool>

    @inlinable package init(wantsEntries: Bool, isWanted: UnsafeMutablePointer<Bool>) {
        (self.wantsEntries, self.isWanted) = (wantsEntries, isWanted)
    }

    /// The default hook calls this, so that a service without a hook of its own is not asked again.
    @inlinable package func decline() { isWanted.pointee = false }
}
