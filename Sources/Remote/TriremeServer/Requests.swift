// Hands the requests of remote clients to the replica. The listener's thread.
import CTrireme
import Trireme
import TriremeClientProtocol
import TriremeRuntime

final class Requests {
    private static let readOnly: TriremeError = TriremeError(
        .notPermitted, "this user may only read, and a command needs the permission write: ask for a user that has it")
    private static let overloadWords: String =
        "the replica is overloaded, and had no room for the request in time: retry after a pause, or lower the load"

    /// After that the client asks another replica.
    private static var holdTimeout: Duration { .seconds(5) }

    private let replica: Replica
    private let mailbox: Mailbox
    private let commands: SharedClient
    /// By `RequestQueue.index`. Each strength has its own client, so that none holds up another.
    private let readers: [SharedClient]
    private var shedder: LoadShedder
    /// Set at a shard of a typed service.
    private let owner: KeyOwner?

    init(_ replica: Replica, _ mailbox: Mailbox) throws(TriremeError) {
        (self.replica, self.mailbox, owner) = (replica, mailbox, replica.host.schemas?.owner)
        shedder = LoadShedder(replica.host.clients.overload)
        commands = try SharedClient(replica, mailbox)
        readers = try (0..<RequestQueue.commands.index).map { (_) throws(TriremeError) in
            try SharedClient(replica, mailbox)
        }
    }

    var hasReplicaEnded: Bool { commands.client.isStopped }
    var inFlight: Int { readers.reduce(commands.client.outstanding) { $0 + $1.client.outstanding } }
    /// Whether the message only goes into one of the replica's clients. At a shard, the service's own code finds its key, and that may hang.
    func isQuick(_ message: ClientMessage, from connection: Connection) -> Bool {
        switch message {
        case .commands, .reads: owner == nil && !connection.claimsRanges
        case .openSession, .keepAlive, .closeSession: true
        default: false
        }
    }
    /// Returns whether that has changed.
    func want(buffers: Bool) -> Bool { commands.want(buffers: buffers) }

    /// - Parameter takesAnswers: if not, the replica lets all reads wait.
    func deliver(takesAnswers: Bool, _ body: (Connection) -> Void) {
        commands.deliver(body)
        for reader in readers where takesAnswers { reader.deliver(body) }
    }

    /// Dismisses the connections that have waited too long, and returns them. Nothing that follows a refused request is executed.
    func shed(among connections: some Sequence<Connection>, now: UInt64) -> [Connection] {
        let starved: [Connection] = connections.filter { $0.starvedSince != nil && $0.hasAnsweredAll }
        let refused: [Connection] = shedder.review(waitingSince: starved.compactMap(\.starvedSince), now: now).map {
            starved[$0]
        }
        for connection in refused { connection.dismiss(TriremeError(.overloaded, Self.overloadWords)) }
        replica.host.clients.overload.count(refused: refused.count)
        return refused
    }

    /// Call it when a connection has stopped answering.
    func withdrawReads(of connection: Connection) {
        for (index, reader) in readers.enumerated() where connection.inFlight[index] > 0 { reader.withdrawOrphans() }
    }

    /// Returns whether the message is done. Otherwise call it again when there may be room.
    func take(_ message: ClientMessage, from connection: Connection) throws(Malformed) -> Bool {
        let cluster = commands.client.cluster
        switch message {
        case .hello: throw Malformed("a second hello came")
        case .registerCall: throw Malformed("a call of a register came without a hello for registers")
        case .commands(let header, let items):
            let deadline = header.deadline == 0 ? nil : Deadline(word: header.deadline)
            return submit(items, to: .commands, from: connection) { (client, items, done) throws(TriremeError) in
                let id = CommandID(
                    session: SessionID(cluster: cluster, number: header.session), number: header.number &+ UInt64(done),
                    oldestUnanswered: header.oldestUnanswered)
                let each = connection.claimsRanges ? 0 : items.each
                return try client.submit(
                    each > 0 ? ownRun(of: items, from: connection) : first(of: items, from: connection, isQuery: false),
                    each: each,
                    id: header.session == 0 ? nil : id, deadline: deadline, from: connection.caller.user)
            }
        case .reads(let strength, let items):
            connection.readQueue = RequestQueue(strength)
            return submit(items, to: RequestQueue(strength), from: connection) {
                (client, items, _) throws(TriremeError) in
                try client.submitRead(first(of: items, from: connection, isQuery: true), strength, tag: 0)
                return 1
            }
        case .openSession(let idle):
            return control(from: connection) { (client) throws(TriremeError) in
                try client.submitOpenSession(idle: .microseconds(idle), tag: 0)
            }
        case .keepAlive(let session, let oldest):
            return control(from: connection, in: .keepAlive) { (client) throws(TriremeError) in
                try client.submitKeepAlive(
                    SessionID(cluster: cluster, number: session), oldestUnanswered: oldest, tag: 0)
            }
        case .closeSession(let session):
            return control(from: connection) { (client) throws(TriremeError) in
                try client.submitCloseSession(SessionID(cluster: cluster, number: session), tag: 0)
            }
        case .subscribe(let id, let kind, let start):
            guard connection.hasOutputRoom, connection.newSubscriptions < ClientProtocol.subscriptionsMaximum else {
                return false
            }
            connection.newSubscriptions += 1
            let feeds =
                connection.feeds
                ?? FeedSender { [mailbox, owner = connection.id] in mailbox.post { $0.touch(id: owner) } }
            connection.feeds = feeds
            // The client goes on after this position if the replica fails before the first entry.
            if let newest = try feeds.subscribe(id: id, to: kind, from: start, of: replica) {
                connection.send(.subscribed(id: id, after: newest))
            }
        case .hold(let request): try order(request, from: connection)
        case .unsubscribe(let id): connection.feeds?.unsubscribe(id: id)
        case .awaitTime(let id, let time): connection.feeds?.ask(id: id, beyond: time)
        }
        return true
    }

    /// The commands before the first one that is refused. It throws if there are none.
    @inline(__always)
    private func ownRun(of items: Items, from connection: Connection) throws(TriremeError) -> UnsafeRawBufferPointer {
        guard owner != nil else { return items.bytes }
        var rest: Items = items
        _ = try first(of: rest, from: connection, isQuery: false)
        repeat {
            rest.removeFirst(1)
        } while rest.count > 0 && (try? first(of: rest, from: connection, isQuery: false)) != nil
        return items.prefix(items.count - rest.count).bytes
    }

    @inline(__always)
    private func first(of items: Items, from connection: Connection, isQuery: Bool) throws(TriremeError)
        -> UnsafeRawBufferPointer
    {
        guard connection.claimsRanges || owner != nil && !isQuery else { return items.first }
        if let limit = replica.host.schemas?.types.brokenLimit(
            UnsafeRawBufferPointer(rebasing: items.first.dropLast(connection.claimsRanges ? 2 : 0)), isQuery)
        {
            throw TriremeError(.invalidArgument, "the request was refused, since \(limit.advice)")
        }
        guard connection.claimsRanges else {
            try owner?.admit(items.first)
            return items.first
        }
        var range: Int?
        let request: UnsafeRawBufferPointer = try ClaimedRange.check(items.first) { request in
            // The service's `key(ofQuery:)` may trap, too.
            let note = isQuery ? trm_reads_note() : nil
            note?.pointee = trm_read(
                bytes: request.baseAddress, count: request.count, tell: { Requests.tellOfCrash($0) },
                listener: Unmanaged.passUnretained(connection).toOpaque())
            defer { note?.pointee = trm_read() }
            range = replica.host.schemas?.types.range(request, isQuery)
            return range
        }
        // A caller that has named no key has made no claim.
        if !isQuery { try range == nil ? owner?.admit(request) : owner?.admit(range: range) }
        return request
    }
    private func order(_ request: HoldRequest, from connection: Connection) throws(Malformed) {
        guard connection.holdChange == nil else {
            throw Malformed("a hold came before the outcome of the last one")
        }
        guard connection.caller.mayWrite else {
            return connection.finishHold(
                TriremeError(
                    .notPermitted,
                    "this user may only read, and a hold needs the permission write: ask for a user that has it"))
        }
        connection.holdChange = Task { [replica, mailbox, owner = connection.id] in
            var failure: TriremeError?
            do throws(TriremeError) {
                if let bound = request.boundBytes {
                    _ = try await replica.hold(
                        request.name, of: request.kind, after: request.position, atMostBytes: bound,
                        timeout: Requests.holdTimeout)
                } else {
                    try await replica.releaseHold(request.name, timeout: Requests.holdTimeout)
                }
            } catch { failure = error }
            mailbox.post { [failure] in $0.finishHold(id: owner, failure) }
        }
    }

    private static func tellOfCrash(_ pointer: UnsafeMutableRawPointer?) {
        guard let connection = pointer.map({ Unmanaged<Connection>.fromOpaque($0).takeUnretainedValue() }) else {
            return
        }
        let read = trm_reads_fatal()
        connection.inFlight[connection.readQueue.index] += 1
        connection.leave(after: FatalRead(UnsafeRawBufferPointer(start: read.bytes, count: read.count)))
        try? connection.stream.flush()
    }

    private func control(
        from connection: Connection, in queue: RequestQueue = .session,
        _ call: (inout Client) throws(TriremeError) -> Void
    ) -> Bool {
        step(in: queue, from: connection) { (client, _) throws(TriremeError) in
            try call(&client)
            return 1
        } > 0
    }

    /// - Parameter call: submits some of the items, given how many came before them, and returns how many.
    @inline(__always)
    private func submit(
        _ all: Items, to queue: RequestQueue, from connection: Connection,
        _ call: (inout Client, Items, Int) throws(TriremeError) -> Int
    ) -> Bool {
        var items = all
        items.removeFirst(connection.itemsDone)
        while items.count > 0, connection.answers(queue) {
            let done = step(in: queue, from: connection) { (client, room) throws(TriremeError) in
                try call(&client, items.prefix(room), connection.itemsDone)
            }
            guard done > 0 else { return false }
            items.removeFirst(done)
            connection.itemsDone += done
        }
        connection.itemsDone = 0
        return true
    }

    /// Submits or refuses some requests, and returns how many.
    ///
    /// - Parameter call: gets how many it may submit, and returns how many it has.
    @inline(__always)
    private func step(
        in queue: RequestQueue, from connection: Connection, _ call: (inout Client, Int) throws(TriremeError) -> Int
    ) -> Int {
        guard connection.answers(queue) else { return 1 }
        let room = connection.room(in: queue)
        guard room > 0 else { return 0 }

        do throws(TriremeError) {
            guard connection.caller.mayWrite || queue.isRead else { throw Self.readOnly }
            let shared = queue.isRead ? readers[queue.index] : commands
            let taken = try call(&shared.client, room)
            shared.note(taken, of: connection, in: queue)
            connection.starvedSince = nil
            connection.rangeCatchUp.noteSuccess()
            return taken
        } catch {
            // A refusal waits for the outcomes before it.
            guard connection.inFlight[queue.index] == 0 else { return 0 }
            guard error.code != .overloaded else {
                connection.starvedSince = connection.starvedSince ?? monotonicNanoseconds()
                return 0
            }
            connection.starvedSince = nil
            if error.code == .conflict, owner?.mayLag == true, !connection.rangeCatchUp.takeFinished() {
                learnRanges(for: connection)
                return 0
            }
            connection.fail(queue, error, mayBeExecuted: false)
            return 1
        }
    }

    /// The client may know of a move that this replica has yet to execute. So a foreign key is refused only after a linearizable read ◆.
    private func learnRanges(for connection: Connection) {
        guard connection.rangeCatchUp.begin() else { return }
        Task { [replica, mailbox, id = connection.id] in
            var failure: TriremeError?
            do throws(TriremeError) { try await replica.catchUpWithHolds() } catch { failure = error }
            mailbox.post { [failure] in $0.finishLearningRanges(id: id, failure) }
        }
    }
}
