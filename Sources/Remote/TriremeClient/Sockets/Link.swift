// A client's connection to one replica, from the first byte to the welcome, and its health after that.
import Glibc
import TriremeClientProtocol

/// It throws `unavailable` where another try may succeed, and another code where none will.
final class Link {
    let endpoint: Endpoint
    let stream: SocketStream
    private let hello: (user: [UInt8], secret: [UInt8], statusMilliseconds: UInt32, purpose: Purpose)
    private let isTyped: Bool
    private let claimsRanges: Bool
    private var isGreeted: Bool = false
    /// Set by the welcome.
    var cluster: ClusterID?
    var clock: ReplicaClock = ReplicaClock()
    var health: ReplicaHealth = .ready
    var suspects: SuspectReads = SuspectReads()
    /// Whether the other end has closed or reset the connection.
    private(set) var isBroken: Bool = false

    /// For how long nothing has arrived, the replica has not been ready, and requests have waited while nothing moved.
    private var spans: (silent: UInt64, unready: UInt64, stalled: UInt64) = (0, 0, 0)
    private var seen: (received: Int, sent: Int, progress: Int) = (0, 0, 0)

    init(to endpoint: Endpoint, at address: IPAddress, tls: TLSSession?, _ settings: RemoteSettings, _ purpose: Purpose)
        throws(TriremeError)
    {
        (self.endpoint, isTyped) = (endpoint, settings.schema != nil || settings.asksForSchema)
        claimsRanges = settings.claimsRanges && purpose != .map
        stream = SocketStream(descriptor: try makeSocket(family: address.family), tls: tls)
        // A secret that was read from a file may end with its line.
        var secret = settings.renewedSecret?() ?? settings.secret ?? ""
        while secret.last?.isNewline == true { secret.removeLast() }
        hello = (
            Array((settings.user ?? "").utf8), Array(secret.utf8),
            UInt32(clamping: settings.silenceTimeout.wholeNanoseconds / 3_000_000), purpose
        )
        let descriptor = stream.descriptor
        guard
            address.withSocketAddress(port: endpoint.port, { connect(descriptor, $0, $1) }) == 0 || errno == EINPROGRESS
                || errno == EINTR
        else {
            throw Self.error(.failed(errno: errno))
        }
        ClientProtocol.greet(stream.output)
    }

    func receive() throws(TriremeError) {
        do { _ = try stream.receive() } catch {
            isBroken = true
            throw Self.error(error)
        }
    }
    func flush() throws(TriremeError) {
        do { try stream.flush() } catch {
            isBroken = true
            throw Self.error(error)
        }
    }

    /// Takes the next message if it is a whole entry, without the cost of a `ReplicaMessage`.
    @inline(__always) func nextEntry() -> (id: UInt64, entry: EntryMessage.Entry)? {
        let input: StreamBuffer = stream.input
        guard let frame = Frame(input.bytes), frame.kind == EntryMessage.kind,
            let found = frame.body.flatMap(EntryMessage.read)
        else { return nil }
        input.removeFirst(frame.totalBytes)
        return found
    }

    /// Takes the next message that is whole. Its bytes stay until the next ``receive()``.
    func nextMessage() throws(Malformed) -> ReplicaMessage? {
        if !isGreeted {
            switch try ClientProtocol.takeGreeting(stream.input) {
            case nil: return nil
            case ClientProtocol.version?:
                // The secret goes only to a replica, and not in plaintext to one that has asked for TLS.
                ClientMessage.hello(
                    user: hello.user, secret: hello.secret, statusMilliseconds: hello.statusMilliseconds,
                    hello.purpose, wantsSchema: isTyped, claimsRanges: claimsRanges
                ).write(to: stream.output)
            case ClientProtocol.earlyGoodbyeGreeting?: break
            case let version?:
                return .goodbye(ClientProtocol.mismatch(replica: version, client: ClientProtocol.version))
            }
            isGreeted = true
        }
        guard let frame = Frame(stream.input.bytes), let body = frame.body else { return nil }
        stream.input.removeFirst(frame.totalBytes)
        return try ReplicaMessage(kind: frame.kind, body: body)
    }

    /// The client stays while the replica gets from one long read to the next. The replica may be about to begin a bad one, which would then run at two replicas.
    func noteStatus(_ health: ReplicaHealth, hasReadsInFlight: Bool) {
        self.health = health
        let hasMovedOn = suspects.noteStatus(
            now: monotonicNanoseconds(), isStuck: health == .stuck, hasReadsInFlight: hasReadsInFlight)
        if hasMovedOn, hasReadsInFlight, health != .notReady {
            (spans.unready, spans.stalled) = (0, 0)
        }
    }

    /// Adds time, and throws if the client should try another replica.
    ///
    /// - Parameters:
    ///   - progress: rises with every outcome; `nil` while no request waits.
    ///   - stall: how long requests may wait; `nil` where there is no other replica.
    func check(passed: UInt64, progress: Int?, silence: UInt64, stall: UInt64?) throws(TriremeError) {
        // A large request or reply may take long to cross.
        let isArriving = stream.received > seen.received && Frame(stream.input.bytes)?.bodyBytes ?? 0 > 1 << 20
        let hasMoved = progress != seen.progress || isArriving || stream.isBlocked && stream.sent > seen.sent
        spans.silent = stream.received > seen.received ? 0 : spans.silent + passed
        spans.unready = health == .ready ? 0 : spans.unready + passed
        spans.stalled = hasMoved ? 0 : spans.stalled + passed
        seen = (stream.received, stream.sent, progress ?? 0)
        guard spans.silent < silence else {
            throw TriremeError(.unavailable, "it was silent for \(silence / 1_000_000) ms")
        }
        guard let stall else { return }
        guard spans.unready < silence else { throw .notReady }
        guard spans.stalled < stall else {
            throw TriremeError(.unavailable, "it has answered no request for \(stall / 1_000_000) ms")
        }
    }

    private static func error(_ end: SocketStream.End) -> TriremeError {
        switch end {
        case .closed: TriremeError(.unavailable, "it has closed the connection")
        case .failed(let number): TriremeError(.unavailable, String(cString: strerror(number)).lowercased())
        case .plaintext:
            TriremeError(
                .unauthenticated, "the port speaks no TLS: switch TLS off in the client, or set tls at the replica")
        case .tls(let reason) where reason.kind == .noCommonKey:
            TriremeError(.unauthenticated, "the hosts hold no common secret: give both the same key file")
        case .tls(let reason) where reason.kind == .dates:
            TriremeError(
                .unauthenticated,
                "TLS has failed (\(reason)): check the clocks of both hosts, and the dates of the certificates")
        case .tls(let reason):
            TriremeError(
                .unauthenticated,
                "TLS has failed (\(reason)): the client must trust the member's certificate, which must name this host, and needs a "
                    + "certificate of its own where the cluster sets tls.clientAuthority")
        }
    }
}

extension TriremeError {
    static let notReady: TriremeError = TriremeError(.unavailable, "it is not ready")

    init(_ malformed: Malformed) {
        self.init(
            .network,
            "it does not speak Trireme's client protocol, since \(malformed.reason): name the port that the replica listens on"
        )
    }
}
