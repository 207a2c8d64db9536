// The entries of one subscription, between the client's thread and the consumer's task.
import DequeModule
import Synchronization
import TriremeBasics

/// When it is full, the subscription ends, and begins again after the last entry once the consumer has taken them. So a slow consumer
/// holds up no reply.
final class FeedBuffer: Sendable {
    enum News {
        /// With a start, the subscription has to begin again there.
        case entries(FeedChunk, FeedStart?, passed: UInt64)
        case failure(TriremeError)
        case cancelled
    }
    private struct State {
        var chunks: Deque<FeedChunk> = Deque()
        var bytes: Int = 0
        /// The subscription has ended, and begins again with the last chunk.
        var wasFull: Bool = false
        /// A time mark after the entries that the consumer has not got; 0 for none.
        var passed: UInt64 = 0
        var progress: FeedProgress = FeedProgress()
        var wanted: UInt64?
        var error: TriremeError?
        var waiter: CheckedContinuation<Void, Never>?
    }

    private static let bytesMaximum: Int = 8 << 20
    private let state: Mutex<State> = Mutex(State())

    /// The last time that the consumer has asked the feed to pass.
    var wanted: UInt64? {
        get { state.withLock { $0.wanted } }
        set { state.withLock { $0.wanted = newValue } }
    }

    /// Returns whether there is room for more. ``announce()`` tells the consumer.
    func append(_ chunk: FeedChunk) -> Bool {
        state.withLock { state in
            state.chunks.append(chunk)
            state.bytes += chunk.memoryBytes
            state.wasFull = state.bytes >= Self.bytesMaximum
            return !state.wasFull
        }
    }
    /// It holds after the entries that were appended.
    func note(_ progress: FeedProgress) {
        state.withLock { state in
            if progress.passed > state.progress.passed {
                (state.passed, state.progress.passed) = (progress.passed, progress.passed)
            }
            state.progress.origin = state.progress.origin ?? progress.origin
        }
    }
    var origin: FeedPosition? { state.withLock { $0.progress.origin } }
    func announce() { state.withLock { $0.waiter.take() }?.resume() }

    func fail(_ error: TriremeError) {
        state.withLock { $0.error = error }
        announce()
    }

    func next(isolation: isolated (any Actor)?) async -> News {
        while !Task.isCancelled {
            if let news = take() { return news }
            await withTaskCancellationHandler {
                await withCheckedContinuation { waiter in
                    let hasNews = state.withLock { state in
                        state.waiter = waiter
                        return !state.chunks.isEmpty || state.passed > 0 || state.error != nil
                    }
                    if hasNews || Task.isCancelled { announce() }
                }
            } onCancel: {
                announce()
            }
        }
        return .cancelled
    }

    private func take() -> News? {
        state.withLock { state in
            guard !state.chunks.isEmpty || state.passed > 0 else { return state.error.map(News.failure) }
            let chunk: FeedChunk = state.chunks.popFirst() ?? FeedChunk()
            state.bytes -= chunk.memoryBytes
            guard state.chunks.isEmpty else { return .entries(chunk, nil, passed: 0) }
            let start: FeedStart? = exchange(&state.wasFull, with: false) ? .after(chunk.entries.last?.position) : nil
            return .entries(chunk, start, passed: exchange(&state.passed, with: 0))
        }
    }
}
