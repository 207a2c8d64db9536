// A client of a replica in this process. The client's thread.
import CTriremeAPI
import Synchronization
import Trireme
import TriremeClient
import TriremeClientProtocol
import TriremeRuntime
import TriremeShards

final class AttachedEnd: ShardEnd {
    @exclusivity(unchecked) fileprivate var client: Client
    private let replica: Replica
    private let capacity: Int
    /// It runs on the reactor's thread, so it never waits, and nothing rings its bell.
    let isOfAgent: Bool
    var port: ClientPort { client.port }
    /// Set for a host's client.
    @exclusivity(unchecked) var detour: Detour?
    private let bell: Bell
    private let feeds: AttachedFeeds
    private let isWoken: Atomic<Bool> = Atomic(false)
    /// A request has found no buffer, so a free one ends a poll's wait too.
    @exclusivity(unchecked) private var wantsBuffer: Bool = false
    @exclusivity(unchecked) private var hasSubscribed: Bool = false

    init(to replica: Replica, _ options: trireme_attach_options, isOfAgent: Bool = false) throws(TriremeError) {
        self.isOfAgent = isOfAgent
        try check(reserved: options.reserved, of: "the options")
        let bell = try Bell()
        capacity = options.outstanding == 0 ? Client.defaultOutstanding : Int(options.outstanding)
        (self.replica, self.bell, feeds) = (replica, bell, AttachedFeeds(of: replica, bell: bell))
        let durability = ReplyDurability.quorumPlus(Int(options.extra_copies))
        if isOfAgent {
            client = try replica.host.agentClient(outstanding: capacity, durability: durability)
        } else {
            client = try replica.host.client(
                outstanding: capacity, durability: durability, keepsReplica: true, onReplies: { bell.ring() })
        }
        client.port.subscribe(toBuffers: false)
    }
    deinit { feeds.unsubscribeAll() }

    var descriptor: Int32 { bell.descriptor }
    var outstanding: Int { client.outstanding + feeds.outstanding }
    var waitsLocally: Bool { !isOfAgent }
    var isUsedUp: Bool { (replica.hasEnded || isLeaving) && outstanding == 0 }
    var isLeaving: Bool { detour?.isOn == true || detour != nil && replica.hasEnded && replica.host.wasRemoved }
    var session: trireme_session { trireme_session(cluster: trireme_cluster(client.cluster), number: 0) }
    func waitUntilConnected(timeout: Duration?) {}

    // MARK: Requests

    func submit(_ commands: SizedArray<trireme_command>, taken: inout Int) throws(TriremeError) {
        var deadlines = Deadlines()
        try requesting { () throws(TriremeError) in
            while taken < commands.count {
                let command = try commands.load(taken)
                let data = try bytes(command.data, command.length, of: "a command")
                let (id, deadline) = (command.id(), try deadlines.of(command))
                if id == nil, deadline == nil {
                    try client.submit(data, tag: command.tag)
                } else {
                    try client.submit(data, id: id, deadline: deadline, tag: command.tag)
                }
                taken += 1
            }
        }
    }
    func submit(_ rest: UnsafeRawBufferPointer, like first: trireme_command, skipped: Int, deadline: Deadline?)
        throws(TriremeError) -> Int
    {
        try requesting { () throws(TriremeError) in
            try client.submit(
                rest, each: first.length, id: first.id(plus: skipped), deadline: deadline,
                tag: first.tag &+ UInt64(skipped))
        }
    }
    func read(_ queries: SizedArray<trireme_query>, taken: inout Int) throws(TriremeError) {
        try requesting { () throws(TriremeError) in
            while taken < queries.count {
                let query = try queries.load(taken)
                try client.submitRead(
                    bytes(query.data, query.length, of: "a query"), ReadStrength(query), tag: query.tag)
                taken += 1
            }
        }
    }
    func subscribe(_ subscription: Subscription) throws(TriremeError) {
        guard !isOfAgent else {
            throw .argument("an agent has no subscriptions: follow the feed with a client from trireme_attach")
        }
        try subscription.checkIsOfOneFeed()
        hasSubscribed = true
        try feeds.subscribe(subscription)
    }
    func unsubscribe(tag: UInt64) { feeds.unsubscribe(tag: tag) }
    func ask(tag: UInt64, beyond time: UInt64) { feeds.ask(tag: tag, beyond: time) }
    func progress(of tag: UInt64) -> FeedProgress? { feeds.progress(of: tag) }
    func abandonRead(tag: UInt64) {}
    func flush() {}

    /// After `overloaded` the caller polls. That must end although nothing may be outstanding.
    @inline(__always)
    fileprivate func requesting<Value>(_ body: () throws(TriremeError) -> Value) throws(TriremeError) -> Value {
        do {
            return try body()
        } catch {
            if error.code == .overloaded, client.outstanding < capacity, !isOfAgent {
                wantsBuffer = true
                client.port.subscribe(toBuffers: true)
                if client.outstanding == 0, client.port.hasBuffer { bell.ring() }
            }
            throw error
        }
    }

    // MARK: Completions

    func poll(into completions: inout Completions, timeout: Duration?) {
        guard !isOfAgent || client.mayHaveOutcomes else { return }
        var deadline: ContinuousClock.Instant?
        while true {
            let wasRung = bell.answer()
            // Each source gets half of the room first, so that neither starves the other.
            if hasSubscribed { feeds.take(limit: (completions.room + 1) / 2) { completions.append($0) } }
            client.collectWithPositions(limit: completions.room) { tag, outcome, position in
                completions.append(outcome, tag: tag, position: position, copies: true)
            }
            if hasSubscribed { feeds.take(limit: completions.room) { completions.append($0) } }
            let mayHaveRoom = wasRung && exchange(&wantsBuffer, with: false)
            if mayHaveRoom { client.port.subscribe(toBuffers: false) }
            let isWoken = isWoken.exchange(false, ordering: .sequentiallyConsistent)
            if completions.count > 0 || mayHaveRoom || isWoken || timeout == .zero || isOfAgent { return }
            guard let timeout else {
                bell.wait(atMost: .seconds(1))
                continue
            }
            let now = ContinuousClock.now
            let end = deadline ?? now + timeout
            guard now < end else { return }
            deadline = end
            bell.wait(atMost: min(end - now, .seconds(1)))
        }
    }
    func wake() {
        isWoken.store(true, ordering: .sequentiallyConsistent)
        bell.ring()
    }

    func close(timeout: Duration?) -> [KeptCompletion] {
        var remains: [KeptCompletion] = []
        feeds.unsubscribeAll()
        feeds.take(limit: .max) { remains.append($0) }
        let deadline = (isOfAgent ? .zero : timeout).map { ContinuousClock.now + $0 }
        repeat {
            client.collectWithPositions(waitingAtMost: deadline.map { $0 - .now } ?? .seconds(1)) {
                tag, outcome, position in
                remains.append(KeptCompletion(outcome, tag: tag, position: position))
            }
        } while client.outstanding > 0 && deadline.map({ $0 > .now }) ?? true
        client.port.abandon()
        client.collectWithPositions { tag, outcome, position in
            remains.append(KeptCompletion(Self.givenUp(outcome), tag: tag, position: position))
        }
        // Replies that nobody reads would hold the replica's stop up.
        client.port.leave()
        return remains
    }
    /// The port tells of a replica that has ended, but it is the client that has.
    private static func givenUp(_ outcome: Client.Outcome) -> Client.Outcome {
        switch outcome {
        case .unknown(let error) where error.code == .outcomeUnknown:
            .unknown(
                TriremeError(
                    .outcomeUnknown, "the client was closed with the command in flight: it may be executed or not"))
        case .refused(let error) where error.code == .stopped:
            .refused(TriremeError(.stopped, "the client was closed before the request was answered"))
        default: outcome
        }
    }
}

@_cdecl("trireme_attach")
public func attachClient(
    _ replica: UnsafeRawPointer?, _ options: UnsafeRawPointer?,
    _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try ClientHandle.make(in: result) { () throws(TriremeError) in
            try AttachedEnd(
                to: ReplicaHandle.at(replica).replica,
                options == nil ? trireme_attach_options() : trireme_attach_options(from: options, "options"))
        }
    }
}

// MARK: Sessions

private func controlSession(
    _ pointer: UnsafeRawPointer?, _ error: ErrorPointer, _ body: (inout Client) throws(TriremeError) -> Void
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        guard let end = try ClientHandle.open(at: pointer) as? AttachedEnd else { throw .sessionOfRemoteClient }
        try end.requesting { () throws(TriremeError) in try body(&end.client) }
    }
}

extension TriremeError {
    static var sessionOfRemoteClient: TriremeError {
        .argument(
            "a session was named for a remote client or a routing one, which have their own: use sessions only with trireme_attach"
        )
    }
}

@_cdecl("trireme_open_session")
public func openSession(_ pointer: UnsafeRawPointer?, _ idle: UInt32, _ tag: UInt64, _ error: ErrorPointer) -> Int32 {
    controlSession(pointer, error) { (client) throws(TriremeError) in
        try client.submitOpenSession(idle: idle == 0 ? Session.defaultIdle : .milliseconds(idle), tag: tag)
    }
}

@_cdecl("trireme_keep_alive")
public func keepSessionAlive(
    _ pointer: UnsafeRawPointer?, _ session: UnsafePointer<trireme_session>?, _ oldestUnanswered: UInt64, _ tag: UInt64,
    _ error: ErrorPointer
) -> Int32 {
    controlSession(pointer, error) { (client) throws(TriremeError) in
        try client.submitKeepAlive(
            required(session, "session").pointee.id, oldestUnanswered: oldestUnanswered, tag: tag)
    }
}

@_cdecl("trireme_close_session")
public func closeSession(
    _ pointer: UnsafeRawPointer?, _ session: UnsafePointer<trireme_session>?, _ tag: UInt64, _ error: ErrorPointer
) -> Int32 {
    controlSession(pointer, error) { (client) throws(TriremeError) in
        try client.submitCloseSession(required(session, "session").pointee.id, tag: tag)
    }
}
