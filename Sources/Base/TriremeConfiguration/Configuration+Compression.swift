// The setting `compression` (docs/operating/performance.md#compress-batches).

extension Configuration {
    /// When a replica compresses its batches with LZ4. They travel and are stored in that form.
    public enum Compression: String, Sendable, CaseIterable {
        /// Never. The replica still expands the batches of others.
        case off
        /// Every batch that shrinks by an eighth.
        case on
        /// Only while a disk or a link is the bottleneck, and commands flow faster for it.
        case automatic
    }
}
