// Finds out which nodes serve, when a client asks where a shard is. While nobody asks, it does nothing.
import NIOCore
import Synchronization

/// Any thread may read the views and ask. The rest belongs to the prober's event loop.
final class RespProber: @unchecked Sendable {
    typealias Probe = @Sendable (RespNodeAddress) -> EventLoopFuture<RespNodeState?>

    /// Sockets at a time. Probes that no question depends on take half of them at most, so hosts that are switched off cannot take all.
    private static var probesMaximum: Int { 256 }
    /// After so long a question is answered with what is known.
    private static var timeout: TimeAmount { .seconds(2) }
    /// How often waiting questions are looked at when no probe ends.
    private static var step: TimeAmount { .milliseconds(5) }

    private struct Question {
        let asked: NIODeadline
        /// The shards that are not settled yet.
        var places: Range<Int>
        let answered: EventLoopPromise<Void>
    }

    private let eventLoop: any EventLoop
    private let probe: Probe
    /// Between two probes of one node: 10 ms, or what keeps all of them below 5,000 a second.
    private let gap: TimeAmount
    private let shards: Mutex<[RespShardView]>
    private var questions: [Question] = []
    /// By the shard's place: when its newest question came.
    private var wanted: [Int: NIODeadline] = [:]
    private var probes: Int = 0
    private var isReviewPosted: Bool = false
    private var timer: Scheduled<Void>?
    private var isClosed: Bool = false

    init(_ views: [RespShardView], on eventLoop: any EventLoop, probe: @escaping Probe) {
        (self.eventLoop, self.probe) = (eventLoop, probe)
        shards = Mutex(views)
        let nodes = views.reduce(0) { $0 + $1.nodes.count }
        gap = .microseconds(Int64(max(10_000, 200 * nodes)))
    }

    /// In the order in which this host has learnt of the shards.
    var views: [RespShardView] { shards.withLock { $0 } }
    func view(_ place: Int) -> RespShardView { shards.withLock { $0[place] } }
    func place(ofShard id: Int) -> Int? { shards.withLock { $0.firstIndex { $0.shard.id == id } } }
    /// Takes the views of the present shards.
    func follow(_ views: [RespShardView]) {
        shards.withLock { known in
            for place in known.indices {
                let newer = views.first { $0.shard.id == known[place].shard.id }
                known[place].isRemoved = newer == nil
                if let newer { known[place].follow(newer) }
            }
            known += views.filter { view in !known.contains { $0.shard.id == view.shard.id } }
        }
    }
    func note(runsHere: Bool, at place: Int) { shards.withLock { $0[place].note(runsHere: runsHere) } }

    /// Fulfils the promise once the views of these shards are newer than this call, and never during it.
    func refresh(_ places: Range<Int>, _ answered: EventLoopPromise<Void>) {
        eventLoop.execute { [self] in
            guard !isClosed else { return answered.succeed() }
            let now = eventLoop.now
            questions.append(Question(asked: now, places: places, answered: answered))
            for place in places { wanted[place] = now }
            postReview()
        }
    }

    /// On its event loop.
    func close() {
        isClosed = true
        timer?.cancel()
        for question in questions { question.answered.succeed() }
        (questions, wanted) = ([], [:])
    }

    /// One review serves all that has happened in a turn of the event loop.
    private func postReview() {
        guard !isReviewPosted, !isClosed else { return }
        isReviewPosted = true
        eventLoop.execute { [self] in
            isReviewPosted = false
            review()
        }
    }

    private func review() {
        let now = eventLoop.now
        for (place, asked) in wanted { startProbes(at: place, asked: asked, now: now) }
        var (waiting, over) = ([Question](), [Question]())
        for var question in questions {
            while let place = question.places.first, view(place).isSettled(asked: question.asked, now: now) {
                question.places.removeFirst()
            }
            let isOver = question.places.isEmpty || now - question.asked >= Self.timeout
            if isOver { over.append(question) } else { waiting.append(question) }
        }
        questions = waiting
        let oldest = questions.first?.asked ?? .distantFuture
        wanted = wanted.filter { $0.value >= oldest }
        if !questions.isEmpty, timer == nil {
            timer = eventLoop.scheduleTask(in: Self.step) { [self] in
                timer = nil
                review()
            }
        }
        for question in over { question.answered.succeed() }
    }

    private func startProbes(at place: Int, asked: NIODeadline, now: NIODeadline) {
        for (node, isNeeded) in view(place).due(asked: asked, now: now, gap: gap)
        where probes < Self.probesMaximum / (isNeeded ? 1 : 2) {
            probes += 1
            shards.withLock { $0[place].beginProbe(of: node.host, now: now) }
            probe(node).whenSuccess { [self] answer in
                probes -= 1
                shards.withLock { $0[place].endProbe(of: node.host, answer, now: eventLoop.now) }
                postReview()
            }
        }
    }
}
