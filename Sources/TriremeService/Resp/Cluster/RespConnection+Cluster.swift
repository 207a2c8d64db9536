// A connection to a node of a Redis Cluster: the check of each command's keys, and CLUSTER.
import NIOCore
import Trireme

extension RespConnection {
    /// How old the probe of a primary may be that MOVED names. A misdirected pipeline waits for a probe only so often.
    private static var redirectionAge: TimeAmount { .milliseconds(100) }

    /// Answers the command in the parser if this shard does not own all of its keys, so that it reaches neither the replica nor a
    /// transaction ◆. Returns whether it has.
    @inline(never)
    func redirects(_ found: RespCommandTable.Found) -> Bool {
        let places = keyPlaces(of: found, at: 0)
        for place in places where !loop.ownRanges.contains(KeyRange.of(argument(place))) {
            if found.verb == .watch { transaction.isRefused = true }
            redirect(places.map { KeyRange.of(argument($0)) })
            return true
        }
        return false
    }

    private func redirect(_ ranges: [Int]) {
        guard let host = loop.configuration.node?.host else { preconditionFailure("a redirection without shards") }
        noteRefusal()
        let (range, place) = (ranges[0], host.map.place(ofRange: ranges[0]))
        if let other = ranges.first(where: { host.map.place(ofRange: $0) != place }) {
            return reply(RespError.crossShard(host.map.shard(ofRange: range), host.map.shard(ofRange: other)))
        }
        let answer = { self.reply(RespError.moved(range, to: host.prober.view(place))) }
        if host.prober.view(place).isFresh(since: loop.eventLoop.now - Self.redirectionAge) { return answer() }
        refresh(place..<place + 1, host.prober, then: answer)
    }

    /// Later commands of this connection wait until `answer` has replied.
    private func refresh(_ places: Range<Int>, _ prober: RespProber, then answer: @escaping () -> Void) {
        let refreshed = loop.eventLoop.makePromise(of: Void.self)
        isPaused = true
        refreshed.futureResult.assumeIsolated().whenSuccess {
            self.isPaused = false
            guard !self.isClosed else { return }
            answer()
            self.resume()
        }
        prober.refresh(places, refreshed)
    }

    /// The error for a session that another shard has opened.
    func otherShardsError(_ session: SessionID) -> String? {
        guard let node = loop.configuration.node,
            let other = node.host.map.shards.first(where: { $0.cluster == session.cluster })
        else { return nil }
        return RespError.sessionOfShard(other.id, here: node.shard)
    }

    // MARK: CLUSTER

    func cluster() {
        guard let node = loop.configuration.node else { preconditionFailure("CLUSTER was found without shards") }
        let name = text(1).lowercased()
        let hasTLS = loop.admission?.hasTLS ?? false
        switch (name, argumentCount) {
        case ("keyslot", 3): reply { $0.integer(KeyRange.of(argument(2))) }
        case ("myid", 2): reply { $0.bulk(node.id) }
        case ("myshardid", 2): reply { $0.bulk(RespNodeAddress.id(cluster: node.cluster, host: nil)) }
        case ("slots", 2): describeCluster(node) { $0.slots(&$1) }
        case ("shards", 2): describeCluster(node) { $0.shards(&$1, hasTLS: hasTLS) }
        case ("nodes", 2): describeCluster(node) { $1.plain($0.nodes) }
        case ("info", 2): describeCluster(node) { $1.plain($0.information) }
        case ("keyslot", _), ("myid", _), ("myshardid", _), ("slots", _), ("shards", _), ("nodes", _), ("info", _):
            refuseSubcommand(Array(RespError.wrongArity("cluster|\(name)").utf8))
        default: refuseSubcommand(Array(RespError.fixedCluster.utf8))
        }
    }

    private func describeCluster(_ node: RespClusterNode, _ fill: @escaping (RespClusterText, inout RespReply) -> Void)
    {
        let answer = { self.reply { fill(RespClusterText(views: node.host.prober.views, own: node), &$0) } }
        // A transaction takes its reply when the command is queued.
        if isGathering { answer() } else { refresh(node.host.map.shards.indices, node.host.prober, then: answer) }
    }
}

extension RespError {
    static let fixedCluster: String =
        "-ERR only CLUSTER SLOTS, SHARDS, NODES, INFO, KEYSLOT, MYID and MYSHARDID are served: the cluster file lists the shards, and 'trireme member' changes their members\r\n"

    fileprivate static func moved(_ range: Int, to view: RespShardView) -> String {
        guard let node = view.primary?.address else {
            return
                "-CLUSTERDOWN no member of shard \(view.shard.id) has a respPort in this host's cluster file: give them one, and restart this host\r\n"
        }
        return "-MOVED \(range) \(node.name):\(node.port)\r\n"
    }
    fileprivate static func crossShard(_ first: Int, _ second: Int) -> String {
        "-CROSSSLOT Keys in request don't hash to the same slot: shards \(first) and \(second) own them; give them one {tag}, or send one command for each\r\n"
    }
    fileprivate static func sessionOfShard(_ shard: Int, here: Int) -> String {
        "-ERR the session is of shard \(shard), and this node is of shard \(here): open a session in each shard, at a node that serves its keys\r\n"
    }
}
