// One entry of a cluster's list of shards (docs/reference/cluster-file.md#shards).

extension Configuration {
    /// One of several orders in a cluster. It has its own members, log and state, and owns some ranges of keys.
    public struct Shard: Sendable, Equatable {
        /// One host's membership of a shard.
        public struct Seat: Sendable, Equatable {
            /// The host's id among ``Configuration/members``.
            public var host: Int
            /// The member's number within the shard. Quorums, logs and the shard's status use it.
            public var id: Int
            /// Founders are voters.
            public var role: MemberRole = .voter
            /// The host's address on this shard's link; `nil`: its usual one.
            public var address: String?
            /// A block device for this member's log, as ``Configuration/Member/logDevice``.
            public var logDevice: String?

            /// A voter at the host's usual address.
            public init(host: Int, id: Int) { (self.host, self.id) = (host, id) }
        }

        /// The shard's number, 0 to 1,023. It never changes, and no later shard gets it.
        public var id: Int
        /// The hosts that keep the shard.
        public var members: [Seat]
        /// The ranges of keys with which the shard was founded; none for one that was added. They stay as they are here when ranges move.
        public var ranges: [ClosedRange<Int>]
        /// Which of each host's ``Configuration/Member/disks`` has the shard, from 0 on; `nil`: a host's shards take its disks in turn.
        public var disk: Int?
        /// They name members by their numbers within the shard. `nil`: the defaults.
        public var quorums: QuorumSystem?
        /// `nil`: the cluster's.
        public var ordering: Ordering?
        /// As ``Configuration/rotatesProposers``. With `false` and no ``ordering``, the cluster's settings count.
        public var rotatesProposers: Bool = false
        package var rounds: Rounds? {
            get { rotatesProposers ? .rotating : ordering.map { Rounds($0, rotates: false) } }
            set {
                (ordering, rotatesProposers) = (
                    newValue == .rotating ? nil : newValue?.settings.0, newValue == .rotating
                )
            }
        }
        /// `nil`: the cluster's.
        public var sequencer: Sequencer?
        /// The network interface of the shard's link; `nil`: the cluster's.
        public var interface: String?
        /// Set once the shard's members, roles or quorums have changed, as ``Configuration/founded``.
        public var founded: Founding?
        /// With ``founded``: the epoch whose members are listed.
        public var epoch: Int = 1
        /// How far its TCP ports are above its hosts' first ones, where that is not its number.
        package var portOffset: Int?

        /// A new shard. Its members get their numbers in the order of `hosts`.
        public init(id: Int, hosts: [Int], ranges: [ClosedRange<Int>]) {
            (self.id, self.ranges) = (id, ranges)
            members = hosts.enumerated().map { Seat(host: $1, id: $0) }
        }

        /// Shards with equal shares of the ranges. Each begins at the next host, and has `copies` members, or all hosts where they are fewer.
        ///
        /// - Parameter count: 1 to 1,024.
        public static func evenly(_ count: Int, over hosts: [Int], copies: Int = 3) -> [Shard] {
            precondition((1...ids.count).contains(count), "a cluster has 1 to \(ids.count) shards")
            return (0..<count).map { id in
                let first = count < hosts.count ? id * hosts.count / count : id
                return Shard(
                    id: id, hosts: (0..<max(0, min(copies, hosts.count))).map { hosts[(first + $0) % hosts.count] },
                    ranges: [id * KeyRange.count / count...(id + 1) * KeyRange.count / count - 1])
            }
        }

        /// The host's membership, if it has one.
        public func seat(of host: Int) -> Seat? { members.first { $0.host == host } }

        package static var ids: ClosedRange<Int> { 0...1_023 }
        package static var mostOnHost: Int { 64 }
        /// Each shard's UDP ports and multicast addresses begin so much above those of the one before.
        static var groupStride: Int { 32 }

        /// The ID under which the shard runs. It covers the ranges, so replicas, directories and clients with other ranges refuse each
        /// other ◆. It is stored: never change how it is made.
        ///
        /// A shard 0 with all ranges has the cluster's own ID, so a cluster without shards can become one.
        package func clusterID(in cluster: ClusterID) -> ClusterID {
            var joined: [ClosedRange<Int>] = []
            for span in ranges.sorted(by: { $0.lowerBound < $1.lowerBound }) {
                if let last = joined.last, last.upperBound == span.lowerBound &- 1 {
                    joined[joined.count - 1] = last.lowerBound...span.upperBound
                } else {
                    joined.append(span)
                }
            }
            guard id != 0 || joined != [0...KeyRange.count - 1] else { return cluster }
            var hash: UInt64 = 0
            for word in [id] + joined.flatMap({ [$0.lowerBound, $0.upperBound] }) {
                // SplitMix64's step.
                hash = (hash ^ UInt64(truncatingIfNeeded: word)) &+ 0x9E37_79B9_7F4A_7C15
                hash = (hash ^ hash >> 30) &* 0xBF58_476D_1CE4_E5B9
                hash = (hash ^ hash >> 27) &* 0x94D0_49BB_1331_11EB
                hash ^= hash >> 31
            }
            return ClusterID(high: cluster.high, low: cluster.low ^ hash)
        }
    }
}

/// What one shard's replica shares with the others of its host. Each count includes the shard itself.
package struct HostShare: Sendable, Equatable {
    package var shard: Int
    package var shardsOnHost: Int = 1
    package var shardsOnLink: Int = 1
    package var shardsOnDisk: Int = 1

    package init(shard: Int) { self.shard = shard }
}
