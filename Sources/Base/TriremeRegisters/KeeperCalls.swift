// Carries a host's questions to the keepers and their replies back: repetitions, timeouts and changes of epoch. It has no I/O and no clock of its own.
import TriremeBasics
import TriremeConfiguration

/// A call is one read, change or listing, and has one open question at a time. One thread uses this. Times are microseconds.
package final class KeeperCalls {
    package typealias ID = UInt64
    private struct Call {
        let name: RegisterName
        let isOfSweep: Bool
        let end: UInt64
        let expire: () -> Void
        var begin: () -> Void = {}
        var request: RegisterRequest?
        var silent: [Int] = []
        var take: (Keeper, RegisterReply.Answer) -> Void = { _, _ in }
        var askedAt: UInt64 = 0
        var dueAt: UInt64 = .max
        var beginsWhenDue: Bool = false
    }
    private static let roundTripMaximum: UInt64 = 1_000_000

    package private(set) var keepers: RegisterKeepers = RegisterKeepers()
    /// Whether a question needs every keeper's answer. Where several files may be old copies, any majority could lack the newest vote ◆.
    package var needsAll: Bool = false
    /// When ``tick()`` is due; the maximum while nothing is open.
    package private(set) var alarm: UInt64 = .max
    var random: CoreRandom
    private let host: Int
    private let now: () -> UInt64
    private let send: (RegisterRequest, _ hosts: [Int]) -> Void
    private var calls: [ID: Call] = [:]
    private var lastID: ID
    private var measuredRoundTrip: UInt64?

    /// - Parameter send: must not deliver a reply before it returns.
    package init(host: Int, seed: UInt64, now: @escaping () -> UInt64, send: @escaping (RegisterRequest, [Int]) -> Void)
    {
        (self.host, self.now, self.send, random) = (host, now, send, CoreRandom(seed: seed))
        // No reply to an earlier process may match a call of this one ◆.
        lastID = random.next() >> 1
    }

    package var count: Int { calls.count }
    /// To the nearest quorum, with the keepers' writes.
    var roundTrip: UInt64 { measuredRoundTrip ?? Self.roundTripMaximum / 4 }

    func open(_ name: RegisterName, isOfSweep: Bool = false, timeout: UInt64, expire: @escaping () -> Void) -> ID {
        lastID += 1
        calls[lastID] = Call(name: name, isOfSweep: isOfSweep, end: now() + timeout, expire: expire)
        alarm = min(alarm, now() + timeout)
        return lastID
    }
    /// Runs `body` now, and again whenever the call has to begin again.
    func begin(_ id: ID, with body: @escaping () -> Void) {
        calls[id]?.begin = body
        body()
    }
    /// Until its next ``begin(_:with:)``, only its timeout runs.
    func suspend(_ id: ID) {
        calls[id]?.silent = []
        calls[id]?.dueAt = .max
        calls[id]?.begin = {}
    }
    /// Who has to answer, of these keepers.
    func quorum(of keepers: RegisterKeepers) -> KeeperQuorum {
        needsAll ? KeeperQuorum(majoritiesOf: (keepers.present + keepers.next).map { [$0] }) : keepers.quorum
    }
    func close(_ id: ID) { calls[id] = nil }
    /// Ends a call as its timeout would.
    package func cancel(_ id: ID) { calls.removeValue(forKey: id)?.expire() }
    /// As in a crash, no call ends.
    package func abandon() { calls = [:] }
    package func cancelAll() { while let id = calls.keys.max() { cancel(id) } }

    /// Replaces the call's question. `take` gets one answer of each host.
    func ask(
        _ question: RegisterRequest.Question, for id: ID, at hosts: [Int]? = nil,
        take: @escaping (Keeper, RegisterReply.Answer) -> Void
    ) {
        guard var call = calls[id] else { return }
        let request = RegisterRequest(
            sender: host, call: id, number: (call.request?.number ?? 0) &+ 1, keepers: keepers, name: call.name,
            isOfSweep: call.isOfSweep, question: question)
        (call.request, call.take, call.askedAt, call.beginsWhenDue) = (request, take, now(), false)
        call.silent = hosts ?? (keepers.isGathering ? [] : keepers.quorum.hosts)
        call.dueAt = call.silent.isEmpty ? .max : now() + 2 * roundTrip + 5_000
        (calls[id], alarm) = (call, min(alarm, call.dueAt))
        send(request, call.silent)
    }

    /// The call begins again after about one round trip, unless other keepers complete its quorum first.
    func backOff(_ id: ID) {
        guard var call = calls[id], !call.beginsWhenDue else { return }
        (call.dueAt, call.beginsWhenDue) = (call.askedAt + roundTrip + random.below(roundTrip / 2) + 500, true)
        (calls[id], alarm) = (call, min(alarm, call.dueAt))
    }
    /// Call it when a question has got a quorum.
    func measure(_ id: ID) {
        guard let sample = calls[id].map({ min(now().elapsed(since: $0.askedAt), Self.roundTripMaximum) }) else {
            return
        }
        measuredRoundTrip = max(sample, (3 * (measuredRoundTrip ?? 0) + sample) / 4)
    }

    /// A question in flight may still get its quorum in the former epoch, so only calls without keepers begin again.
    package func learn(_ newer: RegisterKeepers) {
        guard newer.epoch > keepers.epoch else { return }
        keepers = newer
        for id in calls.keys.sorted() where calls[id]?.request != nil && calls[id]?.dueAt == .max { calls[id]?.begin() }
    }

    package func receive(_ reply: RegisterReply) {
        if case .newer(let newer) = reply.answer { learn(newer) }
        guard let call = calls[reply.call], call.request?.number == reply.number,
            call.silent.contains(reply.sender.host)
        else { return }
        calls[reply.call]?.silent.removeAll { $0 == reply.sender.host }
        if case .newer = reply.answer { call.begin() } else { call.take(reply.sender, reply.answer) }
    }

    package func tick() {
        let now = now()
        for id in calls.keys.sorted() {
            guard let call = calls[id] else { continue }
            if now >= call.end {
                cancel(id)
            } else if now >= call.dueAt, let request = call.request {
                guard !call.beginsWhenDue, request.keepers.epoch == keepers.epoch else {
                    call.begin()
                    continue
                }
                calls[id]?.dueAt = now + min(now.elapsed(since: call.askedAt), Self.roundTripMaximum / 2)
                send(request, call.silent)
            }
        }
        alarm = calls.values.reduce(.max) { min($0, $1.end, $1.dueAt) }
    }
}
