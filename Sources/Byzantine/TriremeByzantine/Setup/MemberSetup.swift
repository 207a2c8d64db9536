// All that one member derives from its configuration, its key and its service's types before it opens anything.
import CTrireme
import TriremeByzantineCore
import TriremeCore
import TriremeEncryption
import TriremePlacement
import TriremeStorage
import TriremeTransport

/// The layouts of a service's types.
struct EncodedTypes: Sendable {
    let all: [UInt8]
    /// Of those that members must have alike, without the names of types.
    let shared: [UInt8]
    /// See ``MemberSettings/admits``.
    let admits: @Sendable ([UInt8]) -> Bool

    init<All, Shared>(all: All.Type, shared: Shared.Type, admits: @escaping @Sendable ([UInt8]) -> Bool) {
        self.admits = admits
        let nodes: Wire<[TypeLayout.Node]> = TransactionCoding.wire()
        var unnamed = (TransactionCoding.wire() as Wire<Shared>).typeLayout.nodes
        for index in unnamed.indices { unnamed[index].name = "" }
        (self.all, self.shared) = (
            nodes.encode((TransactionCoding.wire() as Wire<All>).typeLayout.nodes), nodes.encode(unnamed)
        )
    }
}

struct MemberSetup: Sendable {
    /// Tells the log of such a member from that of a `Replica`, so each refuses the other's directory.
    private static let logGroup: UInt16 = 0xB7
    /// A datagram and a record of the log have room for a batch's headers and its signature.
    private static let batchOverheadBytes: Int = 512

    let configuration: Configuration
    let keys: ClusterKeys
    /// With this program's types. A directory may have other ones, see ``underTerms(of:history:in:)``.
    private(set) var terms: ClusterTerms
    let settings: MemberSettings
    /// Of the other members that have a name in the place of an address.
    let hostNames: [Int: String]
    /// For each other member.
    private(set) var links: [(peer: Int, options: UDPNetworkOptions)] = []
    private let own: MemberKey

    var joinToken: String { JoinToken.text(foundingTypes: terms.types, sharedTypes: settings.sharedTypes) }
    /// Enough to hash a snapshot. A member signs with ``signer(in:)``.
    var signer: Signer { Signer(keys, terms) }
    func signer(in history: UInt64) -> Signer { Signer(keys, terms.tagged(with: history)) }
    var geometry: LogGeometry {
        LogGeometry(segmentBytes: configuration.segmentMebibytes << 20, segments: configuration.segments)
    }
    var logIdentity: LogIdentity {
        let cluster = configuration.clusterID
        return LogIdentity(
            clusterLow: cluster.low, clusterHigh: cluster.high, replica: ReplicaID(settings.me), group: Self.logGroup)
    }
    var io: UInt32 {
        UInt32(
            configuration.io == .uring ? TRM_IO_URING : configuration.io == .threads ? TRM_IO_THREADS : TRM_IO_AUTOMATIC
        )
    }

    init(_ given: Configuration, id: Int, types: EncodedTypes, versions: ClosedRange<UInt64>, joinToken: String?)
        throws(TriremeError)
    {
        let publicKeys = try given.publicKeys()
        try given.refuseOtherSettings()
        try given.validate()
        own = try Self.key(of: id, given, publicKeys)
        (configuration, keys) = (try given.resolved(for: id), ClusterKeys(publicKeys, own: own))
        terms = ClusterTerms(
            members: publicKeys.count, identity: keys.identity(of: given.clusterID),
            types: keys.hash(.types, [], bytes: types.all[...]),
            batchBytes: given.batchBytes - Self.batchOverheadBytes,
            snapshotIntervalBytes: try Self.snapshotInterval(given))
        var settings = MemberSettings(me: id)
        (settings.versions, settings.salt) = (versions, .random(in: .min ... .max))
        settings.timeout = max(settings.timeout, UInt64(given.timeouts.suspicionMinMilliseconds) * 1_000)
        settings.timeoutMaximum = UInt64(given.timeouts.electionMaxMilliseconds) * 1_000
        settings.sharedTypes = keys.hash(.types, [], bytes: types.shared[...])
        settings.admits = types.admits
        self.settings = settings
        if let joinToken {
            terms.types = try JoinToken.foundingTypes(from: joinToken, sharedTypes: settings.sharedTypes)
        }
        let named = given.members.filter { $0.id != id && HostName.isNeeded($0.address) }
        hostNames = Dictionary(uniqueKeysWithValues: named.map { ($0.id, $0.address) })
        try deriveLinks()
    }

    private mutating func deriveLinks() throws(TriremeError) {
        let publicKeys = try configuration.publicKeys()
        links = []
        for peer in publicKeys.indices where peer != settings.me {
            // Members with other terms cannot even decrypt each other's datagrams.
            let purpose = withUnsafeBytes(of: keys.hash(.cluster, terms.words), Array.init)
            guard let secret = own.secret(with: publicKeys[peer], purpose: purpose) else {
                throw Configuration.refusal(
                    "members: the publicKey of member \(peer) is none that trireme keygen --member makes: ask that member for it again"
                )
            }
            if let options = try link(to: peer, secret) { links.append((peer, options)) }
        }
    }

    private static func key(of id: Int, _ configuration: Configuration, _ publicKeys: [MemberPublicKey])
        throws(TriremeError) -> MemberKey
    {
        guard publicKeys.indices.contains(id) else {
            throw TriremeError(
                .invalidArgument, "id is \(id), and the members are 0 to \(publicKeys.count - 1): give this member's")
        }
        guard let path = configuration.keyFile else {
            throw Configuration.refusal(
                "keyFile is missing: name the file that trireme keygen --member has written for member \(id)")
        }
        let key = try MemberKey(path: path)
        guard key.publicKey == publicKeys[id] else {
            let owner = publicKeys.firstIndex(of: key.publicKey).map { "member \($0)" } ?? "no member"
            throw Configuration.refusal(
                "keyFile \(path.printable) has the key of \(owner), and this is member \(id): correct id or keyFile, "
                    + "or compare publicKey with what trireme keygen --member --list prints")
        }
        return key
    }

    /// The log holds three intervals and two windows of every lane. It holds them twice while it is rewritten, and a quarter is waste.
    private static func snapshotInterval(_ configuration: Configuration) throws(TriremeError) -> Int {
        let bytes = configuration.segments * configuration.segmentMebibytes << 20
        let needed = 32 * configuration.members.count * Int(ClusterTerms.laneWindow) * configuration.batchBytes
        guard configuration.segments >= 8, bytes >= needed else {
            throw Configuration.refusal(
                "log has \(configuration.segments) segments with \(bytes >> 20) MiB; a ByzantineReplica needs 8 segments and "
                    + "\((needed - 1) >> 20 + 1) MiB at least: raise log.segments or log.segmentMebibytes, or lower batchBytes"
            )
        }
        return bytes / 16
    }

    /// Two members form a network of their own, with their own secret, ports and buffers. So a liar can disturb only its own links ◆.
    private func link(to peer: Int, _ secret: Secret) throws(TriremeError) -> UDPNetworkOptions? {
        let (low, high) = (min(peer, settings.me), max(peer, settings.me))
        let pair = high * (high - 1) / 2 + low
        let ports = Configuration.portsOfPair * terms.members * (terms.members - 1) / 2
        let highest = Int(UInt16.max) - ports - Limits.members
        guard configuration.group.port <= highest else {
            throw Configuration.refusal(
                "group.port is \(configuration.group.port), and \(ports) ports from it are used: give \(highest) at most"
            )
        }
        // A name that cannot be looked up yet gets its address later.
        let addresses = [low, high].map { IPAddress(configuration.members[$0].address) ?? 0 }
        let interface: MemberInterface = configuration.interface(of: settings.me)
        guard let group = configuration.group.firstAddress(v6: configuration.prefersV6) else { return nil }
        let cluster = DatagramCluster(low: configuration.clusterID.low, high: configuration.clusterID.high)
        var options = UDPNetworkOptions(
            origin: DatagramOrigin(
                cluster: cluster, group: Self.logGroup + UInt16(pair), me: ReplicaID(settings.me == low ? 0 : 1)),
            members: addresses.enumerated().map { UDPNetworkOptions.Member(id: ReplicaID($0), address: $1) },
            interface: interface.name, multicastAddress: group,
            port: configuration.group.port + UInt16(Configuration.portsOfPair * pair))
        options.bindAddress =
            configuration.members[settings.me].bindAddress.flatMap { IPAddress($0) } ?? interface.addressBehindNAT
        options.dscp = UInt8(configuration.dscp)
        (options.unicastOnly, options.joinedLanes, options.controlBuffers) = (true, 0, 8)
        (options.mtuBytes, options.keys) = (configuration.mtu, KeyFile([secret]).ring(isRequired: true))
        return options
    }

    /// A directory's votes hold only under the terms under which they were cast. Those stay, where only queries or names have changed.
    func underTerms(of log: LogContents, history: UInt64, in directory: String) throws(TriremeError) -> MemberSetup {
        guard let stored = log.state?.terms.tagged(with: history) else { return self }
        var setup = self
        // Without a lock, nothing shows that the stored types are the cluster's.
        if log.sharedTypes == settings.sharedTypes, log.state?.lock != nil { setup.terms.types = stored.types }
        guard stored != setup.terms else {
            try setup.deriveLinks()
            return setup
        }
        let hasOtherTypes = stored.types != setup.terms.types
        if hasOtherTypes, log.sharedTypes == settings.sharedTypes, stored.identity == terms.identity {
            throw TriremeError(
                .stateMachine,
                "data directory \(directory.printable): it was made with other types of queries or replies, or with another joinToken, and has not voted yet: "
                    + "start as you did then, or empty it and start with joins: true and the others' joinToken")
        }
        let changed =
            stored.identity != terms.identity
            ? "other public keys"
            : hasOtherTypes ? "other types of the service" : "another batchBytes or size of the log"
        let forQueries =
            hasOtherTypes && log.sharedTypes == nil
            ? "; if only queries, replies or names of types differ, start this release of Trireme with the former ones first"
            : ""
        throw TriremeError(
            hasOtherTypes ? .stateMachine : .invalidConfiguration,
            "data directory \(directory.printable): it was made with \(changed), which a cluster never changes: go back, or found a new "
                + "cluster from a backup; if the other members have the present ones, empty it and start with joins: true"
                + forQueries
        )
    }
}

extension ClusterTerms {
    /// Mixes a history into the terms, or takes it out again. So a liar cannot replay what members have signed in another one.
    ///
    /// The history 0 changes nothing. Logs and backups store the terms, so they cannot get a field for it.
    fileprivate func tagged(with history: UInt64) -> ClusterTerms {
        let words: [UInt64] = types.words
        var terms: ClusterTerms = self
        terms.types = Hash(words[0] ^ history, words[1], words[2], words[3])
        return terms
    }
}
