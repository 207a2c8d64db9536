// Why a runtime could not be set up, or ended.
import TriremeCore
import TriremeStorage

/// A failure in one sentence, and what kind of thing failed.
public struct RuntimeError: Explained, Sendable, CustomStringConvertible {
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
    public let sentence: Sentence
    public var description: String { sentence.text }
    @_disfavoredOverload
    public init(_ code: Code, _ description: some StringProtocol) {
        (self.code, sentence) = (code, Sentence(String(description)))
    }
    public init(_ code: Code, _ sentence: Sentence) { (self.code, self.sentence) = (code, sentence) }
    public init(_ error: StorageError) { self.init(.storage(error.code), error.sentence) }
}
