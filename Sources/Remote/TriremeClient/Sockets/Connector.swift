// Keeps a conversation connected to a replica that serves it.
import CTriremeSockets
import Glibc
import TriremeBasics
import TriremeClientProtocol

final class Connector {
    static let tickNanoseconds: UInt64 = 50_000_000
    /// A longer gap between two ticks counts as this much: a client that nobody has polled has given no replica a chance.
    private static let gapMaximum: UInt64 = 250_000_000
    /// A replica that answers no request for so many silence timeouts is left.
    private static let silencesInStall: UInt64 = 5
    private static let ticksBetweenShrinking: Int = 200

    let bell: Bell
    private let settings: RemoteSettings
    private let conversation: Conversation
    private let makeTLS: (Endpoint) -> TLSSession?
    private var route: Route
    /// The address whose name the client waits for, and for how long it has.
    private var awaited: (endpoint: Endpoint, nanoseconds: UInt64)?
    /// By name. One that takes too long goes on, and serves the next try.
    private var lookups: [String: NameLookup] = [:]
    /// A name may have both families while its server listens at one. So after a failure the name gets the other one.
    private var prefersV6: [String: Bool] = [:]
    private var lastLookup: (host: String, isV6: Bool)?
    private var link: Link?
    /// The caller may still use replies in their buffers.
    private var endedLinks: [Link] = []
    /// Of a flush, which may run within the caller's closure. The link ends with the next ``advance(limit:entries:_:)``.
    private var failure: TriremeError?
    private var readiness: Readiness?
    private var progressAtOverload: Int = 0
    private var tickedAt: UInt64 = monotonicNanoseconds()
    private var ticks: Int = 0
    /// For how long no ready replica was heard.
    private var unserved: UInt64 = 0
    /// For how long no ready replica has sent anything. Outcomes reset it too, since a status may wait far behind them.
    private var downtime: UInt64 = 0 {
        didSet { conversation.failsFast = settings.failsFast && downtime >= Self.silencesInStall * silence }
    }
    private var silence: UInt64 { min(settings.silenceTimeout, .seconds(86_400)).wholeNanoseconds }
    private(set) var cluster: ClusterID?
    private let purpose: Purpose
    /// Of a typed client.
    private let schemas: SchemaCheck?
    /// That of the replica's program, where the client has asked for it.
    private(set) var toldSchema: ServiceSchema.Stored?
    /// The answer to the purpose `map`. The connection ends with it.
    private(set) var map: ShardMap?
    /// Why every address has refused the client. It tries again for the next request.
    var refusal: TriremeError?
    private var isClosed: Bool = false
    /// The last ``advance(limit:entries:_:)`` has read the socket.
    private var hasLooked: Bool = false

    init(_ settings: RemoteSettings, _ conversation: Conversation, wantsMap: Bool) throws(TriremeError) {
        route = Route(seeds: try settings.checkedAddresses(), guides: settings.guides, salt: .random(in: .min ... .max))
        purpose =
            wantsMap
            ? .map : settings.wantsRegisters ? .registers : settings.cluster.map(Purpose.cluster) ?? .anyCluster
        schemas = settings.schema.map { SchemaCheck(own: $0) }
        (makeTLS, bell) = (try settings.tlsSessions(), try Bell())
        (self.settings, self.conversation, cluster) = (settings, conversation, settings.cluster)
    }

    /// The replica that has welcomed the client.
    var replica: Endpoint? { link?.cluster == nil ? nil : link?.endpoint }
    var addresses: [Endpoint] { route.all }
    /// It could not read a command with a claim. The replica refuses what it would.
    var commandCheck: CommandCheck? { settings.claimsRanges ? nil : schemas?.commands }

    /// Makes the descriptor readable again while something may be left. An edge-triggered event loop would not come back for that.
    func announceLeftovers() {
        guard readiness != nil else { return }
        let hasInput = link.map {
            !exchange(&hasLooked, with: false) || $0.stream.hasMore || Frame($0.stream.input.bytes)?.body != nil
        }
        if hasInput == true || conversation.hasUnread || conversation.hasSettled || conversation.hasShed { bell.ring() }
    }

    func descriptor() throws(TriremeError) -> Int32 {
        if let readiness { return readiness.descriptor }
        let new = try Readiness(bell: bell, tickNanoseconds: Self.tickNanoseconds)
        new.watch(link?.stream)
        readiness = new
        bell.ring()
        return new.descriptor
    }

    func timedOut(after timeout: Duration) -> TriremeError {
        TriremeError(
            .unavailable, "no replica has answered within \(timeout.wholeNanoseconds / 1_000_000) ms (\(route.report))")
    }

    // MARK: Sending

    func flush() {
        guard let link, failure == nil else { return }
        do throws(TriremeError) {
            if monotonicNanoseconds() > tickedAt + 2 * Self.tickNanoseconds, link.cluster != nil {
                try Self.checkIsOpen(link.stream.descriptor)
            }
            var hasMore: Bool
            repeat {
                hasMore =
                    link.cluster != nil
                    && conversation.write(to: link.stream.output, now: monotonicNanoseconds(), clock: link.clock)
                try link.flush()
            } while hasMore && !link.stream.isBlocked
            readiness?.watch(link.stream)
        } catch {
            failure = error
            bell.ring()
        }
    }

    /// A caller that has not collected for long has not seen its replica go. A command that it wrote now would be in doubt.
    private static func checkIsOpen(_ descriptor: Int32) throws(TriremeError) {
        // POLLRDHUP
        var socket = pollfd(fd: descriptor, events: 0x2000, revents: 0)
        if poll(&socket, 1, 0) > 0 { throw TriremeError(.unavailable, "it has closed the connection") }
    }

    /// Sleeps until there is something to do.
    func wait(atMost nanoseconds: UInt64) {
        let (due, now) = (tickedAt + Self.tickNanoseconds, monotonicNanoseconds())
        trm_socket_wait(
            link?.stream.descriptor ?? -1, link?.stream.isBlocked ?? false, bell.descriptor,
            min(nanoseconds, due - min(due, now)))
    }

    func close() {
        disconnect()
        isClosed = true
    }

    // MARK: Receiving

    /// Takes what has arrived, runs the timers, and connects where that is needed. Returns how often it has called a closure.
    ///
    /// The bytes that the closures have got stay until the next call.
    func advance(limit: Int, entries: Conversation.Entries, _ body: Conversation.Outcomes) -> Int {
        endedLinks.removeAll()
        if ticks >= Self.ticksBetweenShrinking { shrink() }
        readiness?.takeTick()
        var count = 0
        hasLooked = false
        do throws(TriremeError) {
            if let link {
                try take(from: link, count: &count, limit: limit, entries: entries, body)
                if count == 0, !isHeldBack, !isClosed {
                    // A socket tells its error once, and a flush may have got it.
                    do throws(TriremeError) { try link.receive() } catch { throw failure ?? error }
                    hasLooked = true
                    try take(from: link, count: &count, limit: limit, entries: entries, body)
                }
            }
            if downtime > 0, link?.cluster != nil, link?.health == .ready, count > 0 { downtime = 0 }
            // What the replica has sent comes first.
            if count == 0, let failure, hasLooked, link?.stream.hasMore != true, !isHeldBack { throw failure }
            try tick()
        } catch {
            leave(error)
        }
        connect()
        return count
    }

    /// What is settled is older than the next message's outcomes, so the caller gets it first.
    private var isHeldBack: Bool { conversation.hasSettled && !conversation.isClosed }

    private func take(
        from link: Link, count: inout Int, limit: Int, entries: Conversation.Entries, _ body: Conversation.Outcomes
    ) throws(TriremeError) {
        while count < limit, !isHeldBack {
            guard !conversation.hasUnread else {
                count += conversation.takeUnread(limit: limit - count, body)
                continue
            }
            let message: ReplicaMessage?
            do { message = try link.nextMessage() } catch { throw TriremeError(error) }
            guard let message else { return }
            guard try !takeNews(message, from: link) else { continue }
            guard let cluster = link.cluster else {
                throw TriremeError(Malformed("an outcome came before the welcome"))
            }
            do { count += try conversation.take(message, of: cluster, entries: entries, body) } catch {
                throw TriremeError(error)
            }
            guard case .entry = message else { continue }
            let conversation: Conversation = conversation
            while count < limit, !conversation.hasSettled, let (id, entry) = link.nextEntry() {
                count += conversation.take(entry, of: id, entries)
            }
        }
    }

    /// Returns whether the message was about the replica itself.
    private func takeNews(_ message: ReplicaMessage, from link: Link) throws(TriremeError) -> Bool {
        switch message {
        case .map(let found) where purpose == .map: try adopt(found)
        case .welcome(let found, let health, let clock, let members):
            try adopt(cluster: found)
            route.noteWelcome()
            route.learn(reachable(members))
            guard health == .ready || !route.isChoosy else { throw .notReady }
            if link.cluster == nil { conversation.reviewReads() }
            (link.cluster, link.health) = (found, health)
            if health == .ready { downtime = 0 }
            link.clock.note(clock, now: monotonicNanoseconds())
        case .status(let health, let clock):
            // Before the welcome it only says that the replica is checking the secret.
            guard link.cluster != nil else { break }
            link.noteStatus(health, hasReadsInFlight: conversation.hasReadsInFlight)
            link.clock.note(clock, now: monotonicNanoseconds())
            if health == .ready {
                route.noteService()
                (unserved, downtime) = (0, 0)
            }
        case .members(let members) where link.cluster == nil: route.learn(hints: reachable(members))
        case .members(let members): route.learn(reachable(members))
        case .schemas(let found) where settings.asksForSchema: toldSchema = found.last
        case .schemas(let found): try schemas?.take(found)
        case .goodbye(let error):
            if link.health != .stuck { link.suspects.noteGoodbye() }
            if error.isShardRemoval || error.code == .overloaded { conversation.noteUntaken() }
            throw error
        case .fatalRead(let read): link.suspects.note(read)
        case .subscriptionEnded(let id, let error) where error.code == .trimmed:
            guard conversation.goesOn(subscription: id, after: error, of: link.endpoint, replicas: route.replicaCount)
            else { break }
            throw TriremeError(.unavailable, "it no longer keeps the next entry of a subscription")
        case .entry:
            unserved = 0
            return false
        default: return false
        }
        return true
    }

    private func reachable(_ members: [MemberAddress]) -> [MemberAddress] {
        guard let translate = settings.addressForHosts else { return members }
        return members.map { MemberAddress(id: $0.id, address: translate($0.address)) }
    }

    private func adopt(cluster found: ClusterID) throws(TriremeError) {
        if let cluster, cluster != found {
            throw TriremeError(
                .wrongCluster,
                "it is a member of cluster \(found), and the client's is \(cluster): correct the address, or make a new client"
            )
        }
        cluster = found
    }
    private func adopt(_ found: ShardMap) throws(TriremeError) {
        try adopt(cluster: found.cluster)
        // Nothing that follows counts.
        link?.stream.input.removeFirst(link?.stream.input.count ?? 0)
        map = found
        close()
    }

    // MARK: Time, and the next replica

    private func tick() throws(TriremeError) {
        let now = monotonicNanoseconds()
        // The descriptor's timer may be a little early.
        guard now.elapsed(since: tickedAt) >= Self.tickNanoseconds * 9 / 10 else { return }
        let passed = min(now - tickedAt, Self.gapMaximum)
        (tickedAt, ticks) = (now, ticks + 1)
        (unserved, downtime) = conversation.outstanding == 0 ? (0, 0) : (unserved + passed, downtime + passed)
        if let timeout = settings.timeout {
            conversation.wait(passed, timeout: timeout.wholeNanoseconds, unserved: unserved) {
                timedOut(after: timeout)
            }
        }
        awaited?.nanoseconds += passed
        guard awaited?.nanoseconds ?? 0 < silence else {
            throw TriremeError(.unavailable, "the lookup of its name has not ended")
        }
        // A slow caller may not have taken yet what the replica has sent.
        guard hasLooked else { return }
        try link?.check(
            passed: passed, progress: conversation.isWaiting ? conversation.progress : nil, silence: silence,
            stall: route.replicaCount > 1 ? Self.silencesInStall * silence : nil)
    }

    private func shrink() {
        ticks = 0
        guard !conversation.isWaiting else { return }
        conversation.shrink()
        link?.stream.shrink()
    }

    private func leave(_ error: TriremeError) {
        if let (host, isV6) = lastLookup.take(), link?.health != .ready { prefersV6[host] = !isV6 }
        if let link, link.health == .stuck || link.suspects.mayStall(isBroken: link.isBroken) {
            conversation.noteStuckReplica()
        }
        if link?.health == .ready, link?.isBroken == true { conversation.noteLostReplica() }
        // Statuses come three times in a silence timeout, and the client stays at a stuck replica for one such timeout.
        disconnect(fatal: link.map { $0.suspects.fatal(isBroken: $0.isBroken, stall: silence / 2) } ?? [])
        if error.code == .overloaded, case let progress = conversation.progress, conversation.refuseUntaken(error) {
            return route.noteOverload(
                wasAnswered: exchange(&progressAtOverload, with: conversation.progress) != progress)
        }
        var failure = error.code == .overloaded ? TriremeError(.unavailable, error.message) : error
        do {
            if let addresses = try settings.directions?().get() {
                route.replace(seeds: addresses.compactMap { Endpoint($0) })
            }
        } catch { failure = error }
        guard let lasting = route.fail(failure, now: monotonicNanoseconds()) else { return }
        conversation.giveUpAll(lasting)
        refusal = lasting
    }

    private func disconnect(fatal: [FatalRead] = []) {
        readiness?.watch(nil)
        if let link = link.take() {
            link.stream.shutDown()
            endedLinks.append(link)
        }
        (failure, awaited) = (nil, nil)
        schemas?.forget()
        conversation.disconnect(at: monotonicNanoseconds(), fatal: fatal)
    }

    private func connect() {
        while link == nil, refusal == nil, !isClosed {
            do throws(TriremeError) {
                guard let (endpoint, address) = try nextAddress() else { return }
                link = try Link(
                    to: endpoint, at: address, tls: settings.keyedTLS?() ?? makeTLS(endpoint), settings, purpose)
            } catch {
                leave(error.code == .unavailable ? error : TriremeError(.unavailable, error.message))
            }
        }
    }

    /// `nil` during a pause or a lookup.
    private func nextAddress() throws(TriremeError) -> (Endpoint, IPAddress)? {
        guard let endpoint = awaited?.endpoint ?? route.next(now: monotonicNanoseconds()) else { return nil }
        if let address = IPAddress(endpoint.host) { return (endpoint, address) }
        if lookups[endpoint.host] == nil {
            lookups[endpoint.host] = try NameLookup(
                endpoint.host, prefersV6: prefersV6[endpoint.host] == true, bell: bell)
        }
        guard let result = lookups[endpoint.host]?.result else {
            awaited = awaited ?? (endpoint, 0)
            return nil
        }
        (lookups[endpoint.host], awaited) = (nil, nil)
        let address: IPAddress = try result.get()
        lastLookup = (endpoint.host, address.isV6)
        return (endpoint, address)
    }
}
