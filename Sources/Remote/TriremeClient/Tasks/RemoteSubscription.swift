// One subscription of a task's client, for a feed or for a merge.

/// It keeps its client open, and ends when nobody refers to it.
@usableFromInline final class RemoteSubscription: ShardSource {
    private let buffer: FeedBuffer = FeedBuffer()
    private let cluster: RemoteCluster
    private let kind: FeedKind
    private let thread: ClientThread

    init(to kind: FeedKind, from start: FeedStart, of cluster: RemoteCluster) {
        (self.kind, self.cluster, thread) = (kind, cluster, cluster.feedThreads.take())
        thread.post(.subscribe(kind, start, buffer))
    }
    deinit {
        thread.post(.unsubscribe(buffer))
        cluster.feedThreads.giveBack(thread)
    }

    func next() async throws(TriremeError) -> (entries: [FeedEntry<[UInt8]>], passed: UInt64) {
        let (chunk, passed): (FeedChunk, UInt64) = try await next(isolation: nil)
        return (chunk.separated, passed)
    }
    @usableFromInline func next(isolation: isolated (any Actor)?) async throws(TriremeError) -> (
        chunk: FeedChunk, passed: UInt64
    ) {
        switch await buffer.next(isolation: isolation) {
        case .entries(let entries, let start, let passed):
            if let start { thread.post(.subscribe(kind, start, buffer)) }
            return (entries, passed)
        case .failure(let error): throw error
        case .cancelled: return (FeedChunk(), 0)
        }
    }

    var origin: FeedPosition? { buffer.origin }

    func want(beyond time: UInt64) {
        buffer.wanted = time
        thread.post(.ask(buffer))
    }
}
