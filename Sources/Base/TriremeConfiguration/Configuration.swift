// What all replicas of a cluster are told alike. Plain values; checked by `validate` before anything starts.
import TriremeBasics

/// A cluster: who is in it, how its members reach each other, and what an acknowledgement means.
///
/// ```swift
/// let configuration = Configuration(
///     clusterID: ClusterID("5f0d…")!,
///     members: [.init(id: 0, address: "10.0.0.1"), .init(id: 1, address: "10.0.0.2"), .init(id: 2, address: "10.0.0.3")],
///     interface: "eth1")
/// ```
public struct Configuration: Sendable, Equatable {
    /// One replica of the cluster, and where the others reach it.
    public struct Member: Sendable, Equatable {
        /// Its lane: 0, 1, 2 … in the order of the list. With ``Configuration/founded``, numbers may be left out.
        public var id: Int
        /// Founders are voters. A replica runs as a witness where its own entry says so; the cluster decides all other roles.
        public var role: MemberRole = .voter
        /// The IPv4 or IPv6 address at which the others reach it, or a host name. All members of a cluster have the same family.
        public var address: String
        /// Behind one-to-one NAT: the address that its own interface has, while the others know it by ``address``. It then sends by unicast.
        public var bindAddress: String?
        package var localAddress: String { bindAddress ?? address }
        /// TCP port of its RESP front end, where it has one.
        public var respPort: UInt16?
        /// The IPv4 addresses, IPv6 addresses or host names at which ``respPort`` and ``clientPort`` serve clients. Empty: at ``address``.
        public var clientAddresses: [String] = []
        /// The address that it had before, while it moves to ``address``: the others accept its datagrams from both.
        public var formerAddress: String?
        /// "ADDRESS:PORT" at which `trireme serve` tells browsers and collectors how the replica fares; `nil`: nowhere.
        public var adminAddress: String?
        /// "ADDRESS:PORT" at which `trireme bench-daemon` listens.
        public var benchAddress: String?
        /// The name of its data centre or region, for ``Configuration/sequencer``.
        public var site: String?
        /// The absolute path of a block device or a partition that holds this member's log, best from /dev/disk/by-id; `nil`: the log is
        /// in the data directory. Set it before the member's first start, which needs a blank device. Snapshots stay in the directory.
        public var logDevice: String?
        /// It has no effect but a warning, since polled writes can hang on Linux 6.1.
        public var pollsLogDevice: Bool = false
        /// With ``Configuration/shards``: the absolute paths of a directory on each of this host's disks. Without any, all its shards are in
        /// its data directory.
        public var disks: [String] = []
        /// The TCP port for remote clients. With ``Configuration/shards`` they and the other hosts begin there, and shard s serves them 1 + s
        /// above it. Without shards, a `ServiceProgram` listens there, and so does an embedded replica's `listen()`.
        public var clientPort: UInt16?
        /// What `trireme keygen --member` has printed for this member. Only a `ByzantineReplica` takes it, and needs it of every member.
        public var publicKey: String?
        /// In a shard's configuration: the TCP port for the remote clients of that shard.
        package var shardPort: UInt16?

        /// Describes a member. An embedded replica needs only `id` and `address`.
        public init(
            id: Int, address: String, respPort: UInt16? = nil, formerAddress: String? = nil,
            adminAddress: String? = nil, benchAddress: String? = nil, site: String? = nil
        ) {
            self.id = id
            // Addresses are compared as text, and one of IPv6 has many spellings.
            self.address = IPAddress(address)?.description ?? address
            self.respPort = respPort
            self.formerAddress = formerAddress.map { IPAddress($0)?.description ?? $0 }
            self.adminAddress = adminAddress
            self.benchAddress = benchAddress
            self.site = site
        }
    }

    /// The multicast group: lane i's batches go to `address` + i at `port`, its control messages to `address` + 16 + i at
    /// `port` + 1, and unicast to member i at `port` + 2 + i.
    public struct Group: Sendable, Equatable {
        /// The first of the cluster's multicast addresses. Members with IPv6 addresses put ff15:: before an IPv4 one.
        public var address: String
        /// The first of the cluster's UDP ports.
        public var port: UInt16
        /// The time to live of multicast, 1 to 255. Each router on the way takes 1, so the default keeps it in its subnet.
        public var ttl: Int = 1

        /// The first address, for members of that family.
        package func firstAddress(v6: Bool) -> IPAddress? {
            IPAddress(address).map { v6 && !$0.isV6 ? IPAddress(high: 0xFF15 << 48, middle: 0xFFFF, low: $0.low) : $0 }
        }

        /// Chooses addresses and ports. Give each cluster on one network its own.
        public init(address: String = "239.77.1.1", port: UInt16 = 7400) {
            self.address = address
            self.port = port
        }
    }

    /// Where a command is kept by the time its client gets the reply.
    public enum Durability: String, Sendable, CaseIterable {
        /// Acknowledged means: on the disks of a quorum.
        case disk
        /// Acknowledged means: in the memory of a quorum. A replica that restarts has forgotten everything, and
        /// only observes until the others have given it their state and told it what binds it.
        case memory
    }

    /// How batches and control messages reach the other members.
    public enum Dissemination: String, Sendable, CaseIterable {
        /// One datagram for all who hear it; those that do not get their own.
        case multicast
        /// One datagram for each, for networks without multicast: a sender's link then carries everything n−1 times.
        case unicast
    }

    /// Both settings in one word, as the cluster's file has them.
    package enum Way: String, Sendable, CaseIterable {
        case multicast, unicast, ring
    }
    package var way: Way {
        get { usesRing ? .ring : dissemination == .unicast ? .unicast : .multicast }
        set {
            usesRing = newValue == .ring
            dissemination = newValue == .unicast ? .unicast : .multicast
        }
    }

    /// What moves a replica's bytes to its disk and through its sockets.
    public enum IO: String, Sendable, CaseIterable {
        /// io_uring where the kernel allows it, else threads; a replica says so when it starts.
        case automatic
        /// io_uring, or no start.
        case uring
        /// epoll for sockets and a few threads for files: slower, and allowed in every container.
        case threads
    }

    /// Who proposes the order (PROTOCOL §4, §7).
    public enum Ordering: String, Sendable, CaseIterable {
        /// The sequencer proposes every slot: from another origin three one-way delays, two where two votes decide.
        case classic
        /// All members propose the same cut at an agreed time: two one-way delays from every origin, with a larger quorum. Where they
        /// disagree, the sequencer decides.
        case fast
        /// The sequencer measures both now and then and stays with the better one. Where two votes decide it stays classic.
        case adaptive
    }

    /// Both settings in one word, as the cluster's file has them.
    package enum Rounds: String, Sendable, CaseIterable {
        case classic, fast, adaptive, rotating

        init(_ ordering: Ordering, rotates: Bool) {
            self = rotates ? .rotating : Rounds(rawValue: ordering.rawValue) ?? .classic
        }
        var settings: (Ordering, rotates: Bool) { (Ordering(rawValue: rawValue) ?? .classic, self == .rotating) }
    }
    package var rounds: Rounds {
        get { Rounds(ordering, rotates: rotatesProposers) }
        set { (ordering, rotatesProposers) = newValue.settings }
    }

    /// Which threads execute the state machine's commands. Replicas of one cluster may differ.
    public enum Execution: String, Sendable, CaseIterable {
        /// What the replica's processors and its load call for; it says so when it starts, and when that changes.
        case automatic
        /// The thread that also does I/O and orders: the quickest answers, and the only way on one processor.
        case fused
        /// One thread beside it.
        case split
        /// Several threads, each for some of the ``Configuration/partitions``.
        case partitions
    }

    /// What becomes of a replica that may have forgotten what it promised or voted for, because its disk has lost something or it keeps its
    /// data in memory and was restarted.
    public enum Readmission: String, CaseIterable, Sendable {
        /// Its votes count again once the others have readmitted it. If its disk forgets something twice within a day, it waits for an
        /// operator.
        case automatic
        /// It waits for an operator: ``Replica/readmit()``.
        case manual
    }

    /// What a replica does when its state differs from another member's.
    public enum OnDivergence: String, Sendable, CaseIterable {
        /// The log, ``ReplicaStatus/divergence`` and the metrics tell of it. The replica goes on, but gives no other member its snapshot.
        case alarm
        /// A replica that may be wrong also gives no reply, read, event or backup, but goes on voting. If a majority has outvoted it, it takes
        /// that majority's state by itself.
        case refuse
    }

    /// Where the sequencer should be. Wherever that is, a sequencer that is slow hands over.
    public enum Sequencer: Sendable, Equatable {
        /// It stays where an election has put it.
        case anywhere
        /// In the site of this name, whenever a member there can take over.
        case site(String)
        /// Where it gives the lowest mean latency, by the measured round trips and each member's load.
        case follow

        /// As the cluster file writes it.
        package init(word: String) { self = word == "anywhere" ? .anywhere : word == "follow" ? .follow : .site(word) }
        package var word: String {
            switch self {
            case .anywhere: "anywhere"
            case .follow: "follow"
            case .site(let name): name
            }
        }
    }

    /// Bounds of the waits that a replica derives from measured round trips, disk times and pauses.
    public struct Timeouts: Sendable, Equatable {
        /// The suspicion timeout never gets shorter than this. Raise it where a pause must never cause an election.
        public var suspicionMinMilliseconds: Int = 4
        /// The suspicion timeout never gets longer than this. `nil`: 250, or the minimum if that is more.
        public var suspicionMaxMilliseconds: Int?
        /// The most that slow disks, distance and failures may make of the wait for an election or a decision.
        public var electionMaxMilliseconds: Int = 30_000

        /// Starts with the default bounds.
        public init() {}

        package var suspicionMilliseconds: (min: Int, max: Int) {
            (suspicionMinMilliseconds, suspicionMaxMilliseconds ?? max(250, suspicionMinMilliseconds))
        }
    }

    /// Tells this cluster's datagrams and data directories from those of every other. It never changes.
    public var clusterID: ClusterID
    /// All replicas of the cluster, in the order of their ids.
    public var members: [Member]
    /// Several orders, each for some keys. ``members`` are then the hosts, and a `ShardHost` runs the shards of one. Empty: one order.
    public var shards: [Shard] = []
    package var removedShards: [RemovedShard] = []
    /// Set in the configuration of one shard.
    package var share: HostShare?
    /// Set once the cluster's members, roles or quorums have changed. ``members`` and ``quorums`` then only inform: the log decides.
    public var founded: Founding?
    /// With ``founded``: the epoch whose members are listed. Each change of the members begins another epoch.
    public var epoch: Int = 1
    /// Name of the network interface for multicast. Empty: the one that has this member's address.
    public var interface: String
    /// The multicast addresses and the UDP ports that the members use.
    public var group: Group
    /// The DSCP that marks the members' datagrams, 0 to 63. Switches and routers may give them a queue of their own by it.
    public var dscp: Int = 0
    /// `nil`: the defaults, see ``defaultQuorums(members:)``.
    public var quorums: QuorumSystem?
    /// Whether an acknowledged command is on the disks of a quorum, or only in their memory.
    public var durability: Durability
    /// Whether a batch goes to the others as one multicast or as a copy for each.
    public var dissemination: Dissemination = .multicast
    /// Whether each member sends a batch once, to the next one, which passes it on: for networks without multicast. What ``dissemination`` says
    /// counts only without it.
    public var usesRing: Bool = false
    /// Whether this replica compresses its batches. That begins once every member has a value other than `off`, and needs the trait `Compression`.
    public var compression: Compression = .off
    /// Most bytes of an IP datagram, where the network carries less than the interface says; `nil`: found out by probes.
    /// On loopback, a value below 61,440 also switches on the receipts and the pacing of a real network.
    public var mtu: Int?
    /// Whether this replica uses io_uring, or epoll and threads, for its disk and its sockets.
    public var io: IO = .automatic
    /// Whether the sequencer proposes every slot, or all members do.
    public var ordering: Ordering = .classic
    /// Whether the voters propose the slots in turn, which is `"ordering": "rotating"` in a cluster file. What ``ordering`` says counts only without it.
    public var rotatesProposers: Bool = false
    /// Where the member that orders should be: anywhere, in one site, or near the load.
    public var sequencer: Sequencer = .anywhere
    /// Bounds for how soon a replica suspects the sequencer, and how long it waits for an election.
    public var timeouts = Timeouts()
    /// Whether the others slow down for a member that pauses all the time or has a slow disk, and wait up to 0.2 s for a silent one. That
    /// keeps it up to date. Otherwise it catches up as it can, in memory by a snapshot.
    public var waitsForSlowMembers: Bool = false
    /// Whether votes go to the sequencer first, which passes them on: fewer messages, and one more on the way of a command. `nil`: with 13 founders
    /// or more.
    public var gathersVotes: Bool?
    /// Parts of the state that can execute side by side, 1 to 64; more than 1 needs a ``PartitionedStateMachine``. It is the same for ever, and
    /// at every replica.
    public var partitions: Int = 1
    /// Which of this replica's threads run the state machine. Replicas of one cluster may differ.
    public var execution: Execution = .automatic
    /// Where this replica's threads run. Replicas of one cluster may differ.
    public var placement: ThreadPlacement = .automatic
    /// From `--placement`. It takes the place of ``placement`` and ``pollMicroseconds``.
    package var profile: PlacementProfile?
    /// Whether a batch's commands fail with `outcomeUnknown` where the state machine finishes some of their replies and not all. Turn it
    /// off only for a state machine that skips nothing but a batch's last replies, which are then empty.
    public var strictReplies: Bool = true
    /// Most bytes of one reply, up to 2 GiB. A command with a larger one is executed, and fails with `outcomeUnknown`.
    public var maximumReplyBytes: Int = Configuration.defaultMaximumReplyBytes
    /// Memory for replies that their clients have not taken yet, 16 at least. Reads and further commands wait long before it is spent. If the
    /// commands in flight spend it all the same, those with long replies are executed and fail with `replyDropped`.
    public var replyBudgetMebibytes: Int = Configuration.defaultReplyBudgetMebibytes
    package static let defaultReplyBudgetMebibytes: Int = 1_024
    /// What the keys and values of `trireme serve` may take, in each shard. The lowest limit of all members is in force. `nil`: no limit.
    package var storeMebibytes: Int?
    /// Most bytes of one command, up to 64 MiB. A command that no batch holds travels in pieces. Replicas of one cluster may differ.
    public var maximumCommandBytes: Int = Configuration.defaultMaximumCommandBytes
    /// Limits on the number of sessions, and on the replies that they keep for retries.
    public var sessions = Sessions()
    /// How many events and commands this replica keeps for consumers.
    public var feeds = Feeds()
    /// The file from `trireme keygen` with which members encrypt their datagrams. It needs the package's trait `Encryption`.
    public var keyFile: String?
    /// `nil`: `require` with a ``keyFile``. Without one, a replica starts only at a loopback address, unless this is `off`.
    public var encryption: Encryption?
    /// The file from `trireme user add`. With it, clients and operators have to authenticate. It needs the package's trait `Encryption`.
    public var usersFile: String?
    /// `nil`: clients and operators connect in plaintext.
    public var tls: TLS?
    /// What clients and operators on other hosts need. By default that is ``tls``, and a user or a client certificate.
    public var access: ClientAccess = .protected
    /// The name or number of a group whose users may operate this replica through its data directory. `nil`: only its own user and root may.
    public var controlGroup: String?
    /// How many members a sequencer names, in its round and durably, that alone decide in it; 0: nobody is named, any `Q2` decides
    /// (PROTOCOL §14; Flexible Paxos, section 7). A later sequencer then needs no `Q1`, but a majority with a member of every `Q2` among those. Needs
    /// `Q1` of more than half the members, and classic rounds; a fast round names nobody.
    public var announcedMembers: Int = 0
    /// Size of one file of the log.
    public var segmentMebibytes: Int = 64
    /// Files of the log.
    public var segments: Int = 16
    /// The operator's word that one disk may be the only one with an acknowledged command.
    public var allowSingleCopy: Bool = false
    /// The operator's word that a replica with ``Durability/disk`` may keep its data on a file system that lies in memory, such as tmpfs.
    public var allowMemoryFileSystem: Bool = false
    /// Lets `trireme member`, `trireme backup` and the other commands reach an embedded replica or host, as they reach `trireme serve`.
    /// They use a socket in the data directory, or the admin server with a user who may administer. `trireme serve` does not join such a cluster.
    public var isOperable: Bool = false
    /// Bytes of a batch, its header of 128 included: whole pages of 4,096. Smaller batches cost throughput
    /// (`trireme bench --batch-bytes 32768`).
    public var batchBytes: Int = Limits.batchBytesMaximum
    /// Own batches under way at most; `nil`: ``defaultWindowBatches(_:)``.
    public var windowBatches: Int?
    /// How long a partial batch waits at most while another one of the same replica is under way. Shorter waits cost processor time, and
    /// longer ones latency.
    public var sealAfterMicroseconds: Int = 300
    /// How long the replica's thread polls after its last work before it sleeps. Polling spares the next command a wake-up, and keeps a processor
    /// busy meanwhile. 0: the thread never polls. `nil`: 50 with four processors or more for the replica; with fewer, the thread polls only while
    /// its clients wait for a decision that comes quickly.
    public var pollMicroseconds: Int?
    /// How long the kernel polls the network card whenever the replica waits, up to 10,000 (NAPI busy polling). `nil` or 0: it waits for interrupts.
    public var busyPollMicroseconds: Int?
    /// With shards: a range moves to a shard in another site once that site has sent three quarters of its commands for so long. `nil`: ranges
    /// move only on request.
    public var rangesFollowSeconds: Int?
    /// Clients are refused when nothing of theirs was decided for so long (``TriremeError/Code/unavailable``), and the outcome of what is
    /// under way stays unknown. 0: they wait for ever.
    public var refuseAfterMilliseconds: Int = 2_000
    /// What a replica that catches up by a snapshot may take of the link of the one that gives it, in percent of what that one
    /// sends, or of what its interface's driver says that the link carries (1 Gbit/s where it says nothing), whichever is more: the
    /// others' throughput must not suffer. The disks of both give it the same share of their time.
    /// Batches that others lost are sent again within a share as large.
    public var catchUpPercent: Int = 10
    /// What a replica does when its ``StateMachine/digest`` differs from another member's.
    public var onDivergence: OnDivergence = .refuse
    /// Set by `trireme serve`, which refuses whatever its cluster file says.
    package var alwaysRefusesOnDivergence: Bool = false
    /// Whether a replica goes on when a restored state has another ``StateMachine/digest`` than it had in its snapshot. Otherwise it does not
    /// start, or ends. A typed service that begins with a backup then also drops the values of its retired fields.
    public var acceptsLossyRestore: Bool = false
    /// Accepts a replay of the log that gives another state or other events than before, if it ends at this slot or an earlier one. The refusal
    /// names the number. Remove it afterwards: a replica whose replay it excuses serves only once a majority has the same state.
    public var acceptsReplayThroughSlot: Int?
    /// The highest level of messages and stored data that this replica offers to the others; `nil`: the newest that it knows. The cluster goes to a
    /// level when all members offer it, and never back: until then each of them can be replaced by the program before.
    public var level: Int?
    /// What brings the votes of a replica back that may have forgotten one.
    public var readmission: Readmission = .automatic
    /// The operator's word to a cluster of one replica: it goes on without commands that its disk has lost.
    public var skipsLostCommands: Bool = false
    /// The newest version of the state machine that this replica offers, where it holds a newer one back.
    package var offeredVersion: UInt16?
    /// For tests: the order stays at this cluster version, so the replica stores what an older release did.
    package var storedLevel: Int?

    /// Describes a cluster, with defaults for all other settings. It checks nothing: ``validate()`` does, and so does a replica's start.
    public init(
        clusterID: ClusterID, members: [Member], interface: String = "", group: Group = Group(),
        quorums: QuorumSystem? = nil, durability: Durability = .disk
    ) {
        self.clusterID = clusterID
        self.members = members
        self.interface = interface
        self.group = group
        self.quorums = quorums
        self.durability = durability
    }

    /// Most bytes of a query, and of a command that travels in one piece: a batch less its header and the command's own.
    package var largestCommandBytes: Int { batchBytes - Limits.headerBytes - 8 }

    package static let defaultMaximumCommandBytes = 16 << 20
    package static let defaultMaximumReplyBytes = 1 << 30
    /// With so many members votes that go to the sequencer first save processor time: `make bench-votes`.
    package static let gatheringMembers = 13
    package var ownWindowBatches: Int { windowBatches ?? Self.defaultWindowBatches(durability) }

    /// Enough for what is on the wire and in two log writes. A smaller window in memory costs throughput, and near the limit commands wait in
    /// front of it (`trireme bench --durability memory --rate 10000000 --window 6`).
    public static func defaultWindowBatches(_ durability: Durability) -> Int { 16 }
}
