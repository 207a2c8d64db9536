// The order in which requests follow their keys from shard to shard. Pure.
import DequeModule
import TriremeRequests

/// Each shard answers in order, so the requests of one key keep their order if all take the same hops. A removed shard takes no more
/// requests, so this queue plays its part: a request passes it only behind those that it has handed back.
package struct MovedQueue<Request> {
    package enum Way {
        case to(Int)
        /// That shard has not executed the request, and does not say where its key is.
        case backFrom(Int)

        package var shard: Int {
            switch self {
            case .to(let shard), .backFrom(let shard): shard
            }
        }
    }
    package enum Step: Equatable {
        /// The caller sends the first request there, and then removes it.
        case send(to: Int)
        /// The first request has passed a removed shard, and is the last one now.
        case passed
        /// A removed shard still has earlier requests.
        case wait
    }

    private var waiting: Deque<(request: Request, way: Way)> = Deque()

    package init() {}

    package var count: Int { waiting.count }
    package var first: (request: Request, way: Way)? { waiting.isEmpty ? nil : waiting[0] }

    package mutating func append(_ request: Request, _ way: Way) { waiting.append((request, way)) }
    @discardableResult package mutating func popFirst() -> (request: Request, way: Way)? { waiting.popFirst() }

    /// Decides about the first request.
    ///
    /// - Parameters:
    ///   - heir: where that request's key went from a removed shard; `nil` for a shard that remains.
    ///   - hasRequests: whether a shard may still hand requests back.
    package mutating func step(heir: (Int) -> Int?, hasRequests: (Int) -> Bool) -> Step {
        let (request, way) = waiting[0]
        var target = way.shard
        if case .backFrom = way, let next = heir(target) { target = next }
        guard heir(target) != nil else { return .send(to: target) }
        guard !hasRequests(target) else { return .wait }
        _ = waiting.popFirst()
        waiting.append((request, .backFrom(target)))
        return .passed
    }
}
