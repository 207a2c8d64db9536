// How a remote client finds its cluster and gets in.
import TriremeBasics
import TriremeClientProtocol

/// What a ``RemoteCluster``, a ``RemoteService`` or a ``RemoteClient`` is told.
public struct RemoteSettings: Sendable {
    /// The PEM files of a client. They need the package's trait `Encryption`. Each new connection uses what they hold then.
    public struct TLS: Sendable, Equatable {
        /// The path of the authorities that sign the members' certificates. `nil`: those of the system.
        public var authority: String?
        /// The path of the client's certificate, for a cluster that sets `tls.clientAuthority`.
        public var certificate: String?
        /// The path of that certificate's key. Other users must not be able to read it.
        public var privateKey: String?

        /// Names the files, and reads none of them.
        public init(authority: String? = nil, certificate: String? = nil, privateKey: String? = nil) {
            (self.authority, self.certificate, self.privateKey) = (authority, certificate, privateKey)
        }
    }

    /// HOST:PORT of one member or more. The client tries them in this order, and learns the other members from the first that answers.
    public var addresses: [String]
    /// The name in the cluster's users file. `nil`: the user `default`.
    public var user: String?
    /// The user's secret. Without ``tls`` it crosses the network in plaintext.
    public var secret: String?
    /// `nil`: plaintext.
    public var tls: TLS?
    /// The client refuses a replica of another cluster. With shards it is the ID in the cluster file. `nil`: it keeps to the cluster that answers first.
    public var cluster: ClusterID?
    /// Commands and reads that may be unanswered at a time: 1 to 65,536.
    public var outstanding: Int = 16_384
    /// The client's session expires when nothing of it is ordered for so long. Make it longer than ``timeout``.
    public var sessionIdle: Duration = .seconds(60)
    /// Whether the client opens a new session when its own has ended. The commands that wait then, or else the next ones, first get `sessionEnded`.
    /// Without it, all later commands do.
    public var renewsSession: Bool = true
    /// Off for a host's links to other hosts, whose callers know of no session.
    package var reportsSessionEnd: Bool = true
    /// The client leaves a replica that is silent for so long: 250 ms or more. The replica speaks three times within that.
    /// A client for tasks keeps only as many requests in flight as the cluster answers in this time, or in 1 s if that is longer.
    public var silenceTimeout: Duration = .seconds(1)
    /// Requests fail once no replica has answered any of their kind for so long. Subscriptions end after so long without a ready replica. `nil`: never.
    public var timeout: Duration? = .seconds(30)

    /// For a client of one shard: ports that can say where that shard is.
    var guides: [Endpoint] = []
    /// Asked for each connection, where ``secret`` comes from a file.
    package var renewedSecret: (@Sendable () -> String?)?

    /// For a host's link to one shard: the present addresses of its members, or why there are none.
    package var directions: (@Sendable () -> Result<[String], TriremeError>)?
    /// For a host's link: turns an address that a member tells its clients into the one in the members' network.
    package var addressForHosts: (@Sendable (String) -> String)?
    /// A session that somebody else has opened, and the first number that it has not used.
    package var inheritedSession: (number: UInt64, firstCommand: UInt64)?
    /// For a host's link: asked for each connection. Its session takes the place of ``tls`` and of the user.
    package var keyedTLS: (@Sendable () -> TLSSession?)?

    /// Of a typed client, which compares it with the service's.
    package var schema: ServiceSchema?
    /// Of a client without types, which asks for the service's.
    var asksForSchema: Bool = false
    /// Of ``RemoteRegisters``.
    var wantsRegisters: Bool = false
    /// Of a client of shards that has only the schema. Its caller ends each request with a `ClaimedRange`.
    package var claimsRanges: Bool = false
    /// As TRIREME_FAIL_FAST.
    package var failsFast: Bool = false

    /// The defaults, with the addresses to begin with.
    public init(addresses: [String], user: String? = nil, secret: String? = nil, tls: TLS? = nil) {
        (self.addresses, self.user, self.secret, self.tls) = (addresses, user, secret, tls)
    }

    package func with(_ schema: ServiceSchema?) -> RemoteSettings {
        var settings = self
        settings.schema = schema
        return settings
    }

    /// Checks all settings, and returns the addresses.
    package func checkedAddresses() throws(TriremeError) -> [Endpoint] {
        func require(_ holds: Bool, _ sentence: @autoclosure () -> Sentence) throws(TriremeError) {
            guard holds else { throw TriremeError(.invalidArgument, sentence()) }
        }
        try require(
            (1...256).contains(addresses.count),
            "addresses has \(addresses.count) entries; 1 to 256 are needed, such as 10.0.0.1:7500")
        try require((1...65_536).contains(outstanding), "outstanding is \(outstanding); it must be 1 to 65536")
        try require(
            silenceTimeout >= .milliseconds(250),
            "\(.swift("silenceTimeout is", c: "silence_timeout_ms (silence_timeout in Python) is")) \(silenceTimeout); it must be 250 ms or more"
        )
        try require(timeout ?? .seconds(1) > .zero, "timeout is \(timeout ?? .zero); it must be above 0")
        try require(
            user == nil || secret != nil,
            "user is set and secret is not: give the secret that trireme user add has shown")
        try require(
            user?.utf8.count ?? 0 <= 64 && secret?.utf8.count ?? 0 <= 512,
            "user or secret is too long; they have 64 and 512 bytes at most: give what trireme user add has shown")
        try require(
            (tls?.certificate == nil) == (tls?.privateKey == nil),
            "\(.swift("tls.certificate and tls.privateKey", c: "tls_certificate and tls_private_key")) belong together: give both"
        )
        try SessionID.check(idle: sessionIdle)
        return try addresses.map { (text) throws(TriremeError) in try Endpoint(text, name: "addresses") }
    }

    /// Reads the files, and returns what gives a connection its TLS.
    package func tlsSessions() throws(TriremeError) -> (Endpoint) -> TLSSession? {
        guard let tls else { return { _ in nil } }
        #if Encryption
            let context = try RenewedTLS(
                authority: tls.authority, identity: tls.certificate.map { ($0, tls.privateKey ?? "") })
            return { context.session(server: $0.host) }
        #else
            _ = tls
            throw TriremeError(
                .invalidConfiguration,
                "tls needs the trait Encryption: ask for traits: [\"Encryption\"] in Package.swift")
        #endif
    }
}

/// A log line that shows the settings must not show the secret.
extension RemoteSettings: CustomStringConvertible, CustomReflectable {
    /// The addresses and the user.
    public var description: String { "RemoteSettings(addresses: \(addresses), user: \(user ?? "none"))" }
    /// Leaves the secret out of `dump`.
    public var customMirror: Mirror {
        Mirror(self, children: ["addresses": addresses, "user": user as Any, "tls": tls as Any])
    }
}
