// A client of a cluster on other hosts. The client's thread.
import CTriremeAPI
import Trireme
import TriremeClient
import TriremeClientProtocol

final class RemoteEnd: ShardEnd {
    private let client: RemoteClient
    private let claimsRanges: Bool
    /// Only a router may give the outcomes of reads in another order, so only its reads wait for locks.
    private let isOfRouter: Bool
    /// The tags to unsubscribe when the client closes. Some may have ended by themselves.
    private var subscribed: Set<UInt64> = []
    static var forever: Duration { .seconds(Int32.max) }
    /// A session that cannot be closed expires, so nobody waits longer for that.
    private static var closingLimit: Duration { .seconds(10) }

    /// - Parameter onMoved: takes the requests whose keys are in another shard now.
    init(_ settings: RemoteSettings, onMoved: ((MovedRequest) -> Void)? = nil) throws(TriremeError) {
        (client, claimsRanges, isOfRouter) = (try RemoteClient(settings), settings.claimsRanges, onMoved != nil)
        onMoved.map(client.divertMoved)
    }

    var waitsLocally: Bool { false }
    var isUsedUp: Bool { false }
    var isOfRemovedShard: Bool { client.isOfRemovedShard }
    var descriptor: Int32 { get throws(TriremeError) { try client.descriptor } }
    var outstanding: Int { client.outstanding }
    var outstandingInOrder: Int { client.outstandingInOrder }
    var session: trireme_session {
        trireme_session(
            cluster: client.cluster.map { trireme_cluster($0) } ?? trireme_cluster(),
            number: client.session?.number ?? 0)
    }

    func waitUntilConnected(timeout: Duration?) throws(TriremeError) {
        guard client.replica == nil else { return }
        guard client.outstanding == 0 else {
            throw TriremeError(
                .invalidArgument,
                "no replica has accepted the client yet, and \(client.outstanding) tags are outstanding: call trireme_poll, which connects"
            )
        }
        try client.connect(timeout: timeout ?? Self.forever)
    }

    // MARK: Requests

    /// Adds one request. The range of its key travels with it where the service checks that.
    @inline(__always)
    private func add(
        _ request: UnsafeRawBufferPointer, key: trireme_bytes?, readsShare: Bool = false, _ terms: RequestTerms,
        tag: UInt64
    ) throws(TriremeError) {
        let range = key.map { KeyRange.of(UnsafeRawBufferPointer(start: $0.data, count: $0.length)) }
        func send(_ bytes: UnsafeRawBufferPointer) throws(TriremeError) {
            _ = try client.add(bytes, count: 1, terms, tag: tag, range: range)
        }
        guard claimsRanges else { return try send(request) }
        let claimed = ClaimedRange.append(readsShare ? ClaimedRange.share : range, to: request)
        try claimed.span.bytes.withUnsafeBytes(send)
    }

    func submit(_ commands: SizedArray<trireme_command>, taken: inout Int) throws(TriremeError) {
        try submit(commands, keys: nil, taken: &taken)
    }
    @inline(__always)
    func submit(_ commands: SizedArray<trireme_command>, keys: UnsafeBufferPointer<trireme_bytes>?, taken: inout Int)
        throws(TriremeError)
    {
        var deadlines = Deadlines()
        while taken < commands.count {
            let command = try commands.load(taken)
            guard command.session.number == 0 else { throw .sessionOfRemoteClient }
            let request = try bytes(command.data, command.length, of: "a command")
            let terms = RequestTerms(deadline: try deadlines.of(command), waitsForLock: command.waitsForLock)
            try add(request, key: keys?[taken], terms, tag: command.tag)
            taken += 1
        }
    }
    func submit(_ rest: UnsafeRawBufferPointer, like first: trireme_command, skipped: Int, deadline: Deadline?)
        throws(TriremeError) -> Int
    {
        guard first.session.number == 0 else { throw .sessionOfRemoteClient }
        let (tag, terms) = (
            first.tag &+ UInt64(skipped), RequestTerms(deadline: deadline, waitsForLock: first.waitsForLock)
        )
        guard claimsRanges else { return try client.add(rest, count: rest.count / first.length, terms, tag: tag) }
        try add(UnsafeRawBufferPointer(rebasing: rest.prefix(first.length)), key: nil, terms, tag: tag)
        return 1
    }
    func read(_ queries: SizedArray<trireme_query>, taken: inout Int) throws(TriremeError) {
        try read(queries, keys: nil, taken: &taken) { _, _ in false }
    }
    /// - Parameter isLinearizable: whether the query with this index is, whatever strength it asks for.
    @inline(__always)
    func read(
        _ queries: SizedArray<trireme_query>, keys: UnsafeBufferPointer<trireme_bytes>?, readsShare: Bool = false,
        taken: inout Int, isLinearizable: (Int, ReadStrength) -> Bool
    )
        throws(TriremeError)
    {
        while taken < queries.count {
            let query = try queries.load(taken)
            let asked: ReadStrength = try ReadStrength(query)
            let strength: ReadStrength = isLinearizable(taken, asked) ? .linearizable : asked
            try add(
                bytes(query.data, query.length, of: "a query"), key: keys?[taken], readsShare: readsShare,
                RequestTerms(strength: strength, waitsForLock: isOfRouter), tag: query.tag)
            taken += 1
        }
    }
    func hasRequest(inRange isMeant: (Int) -> Bool) -> Bool { client.hasRequest(inRange: isMeant) }
    func giveUpIfDown() { client.giveUpIfDown() }
    func resubmit(_ request: MovedRequest) throws(TriremeError) { try client.resubmit(request) }
    func subscribe(_ subscription: Subscription) throws(TriremeError) {
        try subscription.checkIsOfOneFeed()
        try client.subscribe(to: subscription.kind, from: subscription.start, tag: subscription.tag)
        subscribed.insert(subscription.tag)
    }
    func unsubscribe(tag: UInt64) {
        subscribed.remove(tag)
        client.unsubscribe(tag: tag)
    }
    func ask(tag: UInt64, beyond time: UInt64) { client.ask(tag: tag, beyond: time) }
    func progress(of tag: UInt64) -> FeedProgress? { client.progress(of: tag) }
    func abandonRead(tag: UInt64) { client.abandonRead(tag: tag) }
    func flush() { client.flush() }

    // MARK: Completions

    func poll(into completions: inout Completions, timeout: Duration?) {
        withUnsafeMutablePointer(to: &completions) { completions in
            _ = client.collect(limit: completions.pointee.room, waitingAtMost: timeout ?? Self.forever) { tag, entry in
                completions.pointee.append(trireme_completion(entry: entry, entry.value, tag: tag))
            } _: { tag, outcome, position in
                completions.pointee.append(outcome, tag: tag, position: position, copies: false)
            }
        }
    }
    func wake() { client.wake() }

    func close(timeout: Duration?) -> [KeptCompletion] {
        var remains: [KeptCompletion] = []
        func collect(waitingAtMost limit: Duration) -> Int {
            client.collect(waitingAtMost: limit) { tag, outcome, position in
                remains.append(KeptCompletion(outcome, tag: tag, position: position))
            }
        }
        for tag in subscribed { unsubscribe(tag: tag) }
        let deadline = ContinuousClock.now + (timeout ?? Self.forever)
        while client.outstanding > 0, collect(waitingAtMost: deadline - .now) > 0 || deadline > .now {}
        client.close(timeout: min(deadline - .now, Self.closingLimit))
        while collect(waitingAtMost: .zero) > 0 {}
        return remains
    }
}

extension RemoteSettings {
    init(_ options: trireme_connect_options) throws(TriremeError) {
        try check(
            flags: options.flags,
            known: TRIREME_TLS | TRIREME_ONE_SESSION | TRIREME_BY_KEY | TRIREME_FAIL_FAST | TRIREME_SEND_AT_POLL,
            of: "the options")
        let addresses = (text(options.addresses) ?? "").split { $0 == "," || $0 == " " }
        self.init(
            addresses: addresses.map(String.init), user: text(options.user), secret: text(options.secret))
        let tls = RemoteSettings.TLS(
            authority: text(options.tls_authority), certificate: text(options.tls_certificate),
            privateKey: text(options.tls_private_key))
        if Int(options.flags) & TRIREME_TLS != 0 || tls != RemoteSettings.TLS() { self.tls = tls }
        renewsSession = Int(options.flags) & TRIREME_ONE_SESSION == 0
        failsFast = Int(options.flags) & TRIREME_FAIL_FAST != 0
        schema = options.schema.map { SchemaHandle.at(UnsafeRawPointer($0)).coder.schema }
        if options.outstanding > 0 { outstanding = Int(options.outstanding) }
        if options.session_idle_ms > 0 { sessionIdle = .milliseconds(options.session_idle_ms) }
        if options.silence_timeout_ms > 0 { silenceTimeout = .milliseconds(options.silence_timeout_ms) }
        if options.timeout_ms > 0 { timeout = .milliseconds(options.timeout_ms) }
    }
}

@_cdecl("trireme_connect")
public func connectClient(
    _ options: UnsafeRawPointer?, _ timeout: Int32, _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?,
    _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try ClientHandle.make(in: result) { () throws(TriremeError) in
            let options = try trireme_connect_options(from: options, "options")
            _ = try required(options.addresses, "addresses")
            let settings = try RemoteSettings(options)
            let end: any ClientEnd =
                Int(options.flags) & TRIREME_BY_KEY == 0 ? try RemoteEnd(settings) : try RoutedEnd(settings)
            if timeout != 0 { try end.waitUntilConnected(timeout: duration(milliseconds: timeout)) }
            return end
        }
        let flags: Int = Int(try trireme_connect_options(from: options, "options").flags)
        try ClientHandle.at(result?.pointee).sendsAtPoll = flags & TRIREME_SEND_AT_POLL != 0
    }
}
