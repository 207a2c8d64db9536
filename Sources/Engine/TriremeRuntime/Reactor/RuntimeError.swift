// Why a runtime could not be set up, or ended.
import TriremeStorage

/// A failure in one sentence, and what kind of thing failed.
public struct RuntimeError: Error, Sendable, CustomStringConvertible {
    public enum Code: Sendable {
        /// The machine lacks, or forbids, what is needed: io_uring, memory, descriptors, threads.
        case machine
        /// The network cannot be used as configured.
        case network
        /// The data directory or the log in it, as the storage tells it.
        case storage(StorageError.Code)
        /// A running replica ended by itself.
        case ended
    }
    public let code: Code
    public let description: String
    public init(_ code: Code, _ description: String) {
        self.code = code
        self.description = description
    }
    public init(_ error: StorageError) { self.init(.storage(error.code), error.message) }
}
