// A connection to a node of a Redis Cluster: the check of each command's keys, and CLUSTER.
import NIOCore
import Trireme
import TriremeKeyValue

extension RespConnection {
    /// How old the probe of a primary may be that MOVED names. A misdirected pipeline waits for a probe only so often.
    private static var redirectionAge: TimeAmount { .milliseconds(100) }

    /// Answers the command in the parser if its keys belong elsewhere, so that it reaches neither the replica nor a transaction ◆. Returns
    /// whether it has. What it lets pass with a foreign key becomes a transaction when it is submitted.
    @inline(never)
    func redirects(_ found: RespCommandTable.Found, _ own: RespOwnRanges) -> Bool {
        let places = keyPlaces(of: found, at: 0)
        if !redirections.isEmpty, refusesOvertaking(places, own) { return true }
        var isForeign = false
        for place in places {
            let range = KeyRange.of(argument(place))
            // ◆ A session's retry may have been executed here before the range left.
            guard own.contains(range) || found.verb == .runInSession && own.hasSeenMove(of: range) else {
                isForeign = true
                continue
            }
            loop.usage?.note(range)
        }
        guard isForeign else { return own.isDiverted && answersWithoutReplica(found.verb) }
        let ranges = places.map { KeyRange.of(argument($0)) }
        // ◆ Only a replica of this shard knows whether it has executed the command.
        if own.isDiverted, found.verb == .runInSession, let node = loop.configuration.node {
            noteRefusal()
            return redirect(
                ranges[0],
                to: node.host.hints.wasRemoved(node.shard) ? node.host.hints.owner(ofRange: ranges[0]) : node.shard,
                at: node)
        }
        if found.verb == .runInSession, !isInTransaction, let node = loop.configuration.node,
            let catchUp = node.host.catchUp
        {
            redirectSession(ranges, at: node, after: catchUp)
            return true
        }
        // A script is encoded with its first key alone.
        let mayBeSpread = found.verb != .runInSession && (found.verb != .eval || isInTransaction)
        guard redirect(ranges, mayBeSpread: mayBeSpread, watches: found.verb == .watch) else { return false }
        if found.verb == .watch { transaction.isRefused = true }
        return true
    }

    /// Refuses the rest of a pipeline from a command on that could overtake a redirected one ◆. Returns whether it has.
    private func refusesOvertaking(_ places: some Sequence<Int>, _ own: RespOwnRanges) -> Bool {
        guard ending.hasPipelined else { return false }
        let overtakes = places.contains { place in
            let range = KeyRange.of(argument(place))
            return redirections.contains(range, at: lastRead) && (own.contains(range) || own.expects(range))
        }
        guard overtakes else { return false }
        beginRefusing(with: RespError.arrivedInPipeline)
        ending.countRefusal()
        return true
    }

    private func noteRedirection(of range: Int) {
        if exchange(&redirections.lastRead, with: lastRead) == lastRead { ending.hasPipelined = true }
        redirections.note(range, at: loop.eventLoop.now)
    }

    /// Later commands wait for this one's reply, since that may be MOVED.
    func performAlone(_ found: RespCommandTable.Found) -> Bool {
        let number = submitted
        redirections.isLeftToLog = false
        defer { if submitted != number { route.fence = number } }
        return perform(found)
    }

    private func answersWithoutReplica(_ verb: RespVerb) -> Bool {
        func isGone(_ shard: Int) -> Bool {
            !isInTransaction && loop.configuration.node?.host.hints.wasRemoved(shard) == true
        }
        switch verb {
        case .closeSession where SessionID(text(1)).flatMap(shard(of:)).map(isGone) == true:
            reply("+OK\r\n" as StaticString)
        // The keys of a SCAN that has begun have moved. A new one has to learn of the present shards.
        case .scan where isGone(loop.configuration.node?.shard ?? 0) && text(1) != "0":
            reply(KeyValueError.movedDuringScan)
        case .scan where text(1) == "0" && loop.configuration.node?.host.hasLeft.load(ordering: .relaxed) == true,
            .wait, .flush, .openSession, .closeSession, .runInSession:
            return refuseWhole(Array(RespError.diverted.utf8))
        default: return false
        }
        return true
    }

    /// MOVED tells a session that its command was not executed in this shard. A replica that lags cannot know that ◆.
    private func redirectSession(
        _ ranges: [Int], at node: RespClusterNode, after catchUp: @escaping @Sendable (Int) async -> Bool
    ) {
        let caughtUp = loop.eventLoop.makePromise(of: Bool.self)
        isPaused = true
        caughtUp.futureResult.assumeIsolated().whenSuccess { isCurrent in
            self.isPaused = false
            guard !self.isClosed else { return }
            if isCurrent, !node.ranges.isDiverted,
                ranges.contains(where: { !node.ranges.contains($0) && !node.ranges.hasSeenMove(of: $0) })
            {
                if !self.redirect(ranges, mayBeSpread: false) { self.reply(RespError.behind) }
                self.redirections.isLeftToLog = false
            } else {
                self.reply(RespError.behind)
            }
            self.resume()
        }
        Task {
            let isCurrent = await catchUp(node.shard)
            node.host.post(to: node.eventLoop) { caughtUp.succeed(isCurrent) }
        }
    }

    private func redirect(_ ranges: [Int], mayBeSpread: Bool, watches: Bool = false) -> Bool {
        guard let node = loop.configuration.node else { preconditionFailure("a redirection without shards") }
        let (host, range) = (node.host, ranges[0])
        let owners = ranges.map { node.ranges.contains($0) ? node.shard : host.hints.owner(ofRange: $0) }
        let other = owners.first { $0 != owners[0] }
        // Only a client that follows MOVED keeps each command within one range. From WATCH on, none can follow.
        if case .transactions = host.reach, mayBeSpread,
            ranges.contains(where: { $0 != range }) || watches || transaction.isWatched || isInTransaction
        {
            for range in ranges where !node.ranges.contains(range) { loop.usage?.note(range) }
            return false
        }
        // This replica may lag behind the hand-over. The log knows, and keeps a pipeline in its order ◆.
        if other == nil, !isInTransaction, !watches, ranges.allSatisfy(node.ranges.expects) {
            redirections.isLeftToLog = true
            return false
        }
        noteRefusal()
        if let other {
            let advice =
                if case .none(let advice) = host.reach, mayBeSpread { advice } else { "send one command for each" }
            return refuse(RespError.crossShard(owners[0], other, advice: advice))
        }
        return redirect(range, to: owners[0], at: node)
    }

    private func redirect(_ range: Int, to owner: Int, at node: RespClusterNode) -> Bool {
        noteRedirection(of: range)
        let host = node.host
        let answer = { self.reply(node.redirection(of: range, to: owner, from: self.localAddress)) }
        guard let place = host.prober.place(ofShard: owner),
            !host.prober.view(place).isFresh(since: loop.eventLoop.now - Self.redirectionAge)
        else {
            answer()
            return true
        }
        refresh(place..<place + 1, host.prober, then: answer)
        return true
    }

    /// The error for a reply with which the state machine has refused a command; `nil` for any other reply.
    @inline(__always)
    func shardError(in reply: UnsafeRawBufferPointer?, of number: UInt32) -> String? {
        guard let refusal = reply.flatMap(KeyValueRefusal.init), let node = loop.configuration.node else { return nil }
        var isPipelined: Bool { outstanding > 1 || hasInput }
        switch refusal {
        case .moved(let range, let shard):
            noteRedirection(of: range)
            return node.redirection(of: range, to: shard, from: localAddress)
        case .unnumbered: return RespError.repeatInSession
        case .split where sessions.doubtful.contains(number), .overdue where sessions.doubtful.contains(number),
            .overdue where sessions.guests[number] != nil:
            return RespError.repeatInSession
        case .split where sessions.isRunning(number): return RespError.splitInSession
        case .stranger:
            return sessions.guests[number] == node.shard
                ? RespError.sessionEnded : RespError.strangeSession(here: node.shard)
        case .retired: return RespError.forgottenNumber
        case .dropped: return RespError.replyDropped
        case .lost, .waiting: return RespError.lostWaiter
        case .forgotten: return sessions.isRunning(number) ? RespError.forgottenWaiter : RespError.lostWaiter
        case _ where sessions.isRunning(number): return RespError.lockedInSession
        // ◆ A library would repeat it after the later commands of its pipeline.
        case .overdue where isPipelined: return RespError.lockedInPipeline
        case .split: return isPipelined ? RespError.splitInPipeline : RespError.split
        case .locked, .overdue: return RespError.locked
        }
    }

    /// The command in the encoder has no single key, and is being sent. FLUSHALL waits in no key's queue, and nor does a read outside of the log.
    func setFence(_ way: RespRoute.Way, removesAll: Bool) {
        guard removesAll || way != .log && KeyValueCommand(loop.encoder.command)?.needsSeveralLocks == true else {
            return
        }
        route.fence = submitted
    }

    /// Runs the command in the encoder as a transaction if one of its keys is in another shard. So it does if one may leave before the command
    /// is executed, and its client cannot follow MOVED. Nothing else of this connection is in flight meanwhile.
    ///
    /// - Returns: `nil` if the command is this shard's alone; otherwise as ``submit()``.
    func spread(_ own: RespOwnRanges, _ estimate: inout KeyValueForecast.Estimate?) -> Bool? {
        var (foreign, first, hasSeveral, isLeaving) = ([Int](), Int?.none, false, false)
        KeyValueCommand(loop.encoder.command)?.visitKeys { key in
            let range = KeyRange.of(key)
            if !own.contains(range) { foreign.append(range) }
            (hasSeveral, isLeaving) = (
                hasSeveral || exchange(&first, with: range) ?? range != range, isLeaving || own.isLeaving(range)
            )
        }
        if first == nil, own.isDiverted {
            return loop.encoder.operation.readsAllKeys ? readElsewhere() : refuse(RespError.diverted)
        }
        guard
            !foreign.isEmpty
                || isLeaving
                    && (hasSeveral || transaction.isWatched
                        || [.transaction, .fingerprint].contains(loop.encoder.operation)),
            let host = loop.configuration.node?.host
        else { return nil }
        guard case .transactions(let transact) = host.reach else {
            // ◆ A MULTI may have been queued while the host had transactions. The state machine refuses only ranges that it has seen move.
            guard let range = foreign.first(where: { !own.hasSeenMove(of: $0) }),
                let node = loop.configuration.node
            else { return nil }
            noteRefusal()
            if own.isDiverted { return refuse(RespError.diverted) }
            return refuse(
                RespError.crossShard(node.shard, host.hints.owner(ofRange: range), advice: "send one command for each"))
        }
        waiting.hasCommandsBefore = outstanding > 0
        guard !waiting.hasCommandsBefore else { return false }
        if ![.setMany, .setManyIfAbsent, .delete, .exists, .fingerprint].contains(loop.encoder.operation) {
            var widened = estimate ?? KeyValueForecast.Estimate()
            widened.replyBytes += loop.replyRoom.foreignBytes
            guard loop.replyRoom.admits(replyBytes: widened.replyBytes, of: self) else { return false }
            estimate = widened
        }
        let spread: KeyValueSpread
        do { spread = try KeyValueSpread(loop.encoder.command) } catch {
            guard !foreign.isEmpty else { return nil }
            noteRefusal()
            return refuse(error.text)
        }
        isPaused = true
        // The transaction keeps the commands, their prepares, and what is in flight.
        var share = RespLargeInput.Share()
        loop.largeInput.set(&share, toBytes: 3 * loop.encoder.command.count)
        Task { [loop, index, share] in
            let result = await spread.run(with: transact)
            host.post(to: loop.eventLoop) { loop.endSpread(ofConnection: index, result, share) }
        }
        return finishSubmitting(nil, .log, isRead: false)
    }

    /// A library sends all pages of a SCAN to one node, and cannot follow MOVED there. Returns as ``submit()`` does.
    private func readElsewhere() -> Bool {
        guard let node = loop.configuration.node, let read = node.host.read else { return refuse(RespError.diverted) }
        waiting.hasCommandsBefore = outstanding > 0
        guard !waiting.hasCommandsBefore else { return false }
        isPaused = true
        Task { [loop, index, query = Array(loop.encoder.command)] in
            let reply = await read(node.shard, query) ?? Array(RespError.diverted.utf8)
            node.host.post(to: loop.eventLoop) {
                loop.endSpread(ofConnection: index, .success(reply), RespLargeInput.Share())
            }
        }
        return finishSubmitting(nil, .log, isRead: false)
    }

    private func refresh(_ places: Range<Int>, _ prober: RespProber, then answer: @escaping () -> Void) {
        let refreshed = loop.eventLoop.makePromise(of: Void.self)
        pause(until: refreshed.futureResult, then: answer)
        prober.refresh(places, refreshed)
    }

    /// Later commands of this connection wait until `answer` has replied.
    private func pause(until event: EventLoopFuture<Void>, then answer: @escaping () -> Void) {
        isPaused = true
        event.assumeIsolated().whenSuccess {
            self.isPaused = false
            guard !self.isClosed else { return }
            answer()
            self.resume()
        }
    }

    /// The shard that has opened a session; `nil` for one of another cluster.
    func shard(of session: SessionID) -> Int? {
        loop.configuration.node?.host.shard(with: session.cluster)
    }

    // MARK: CLUSTER

    /// Returns as ``submit()`` does.
    func cluster() -> Bool {
        guard let node = loop.configuration.node else { preconditionFailure("CLUSTER was found without shards") }
        let name = text(1).lowercased()
        let hasTLS = loop.admission?.hasTLS ?? false
        switch (name, argumentCount) {
        case ("keyslot", 3): reply { $0.integer(KeyRange.of(argument(2))) }
        case ("countkeysinslot", 3), ("getkeysinslot", 4): return keysInSlot()
        case ("myid", 2): reply { $0.bulk(node.id) }
        case ("myshardid", 2): reply { $0.bulk(RespNodeAddress.id(cluster: node.cluster, host: nil)) }
        case ("slots", 2): describeCluster(node) { $0.slots(&$1) }
        case ("shards", 2): describeCluster(node) { $0.shards(&$1, hasTLS: hasTLS) }
        case ("nodes", 2): describeCluster(node) { $1.plain($0.nodes) }
        case ("info", 2): describeCluster(node) { $1.plain($0.information) }
        case ("keyslot", _), ("myid", _), ("myshardid", _), ("slots", _), ("shards", _), ("nodes", _), ("info", _),
            ("countkeysinslot", _), ("getkeysinslot", _):
            refuseSubcommand(Array(RespError.wrongArity("cluster|\(name)").utf8))
        default: refuseSubcommand(Array(RespError.fixedCluster.utf8))
        }
        return true
    }

    private func keysInSlot() -> Bool {
        guard let range = parseInteger(argument(2)), let count = argumentCount == 3 ? 0 : parseInteger(argument(3))
        else {
            return refuse(RespError.notAnInteger)
        }
        guard (0..<Int64(KeyRange.count)).contains(range), count >= 0 else {
            return refuse(argumentCount == 3 ? RespError.invalidSlot : RespError.invalidSlotOrCount)
        }
        begin(.scan, argumentCount == 3 ? [.ofRange, .short] : .ofRange, count: 3)
        loop.encoder.add(numbers: range, count)
        for _ in 0..<2 { loop.encoder.add(UnsafeRawBufferPointer(start: nil, count: 0)) }
        return submit()
    }

    private func describeCluster(
        _ node: RespClusterNode, until end: NIODeadline? = nil,
        _ fill: @escaping (RespClusterText, inout RespReply) -> Void
    ) {
        let end = end ?? loop.eventLoop.now + .seconds(2)
        let answer = {
            let text = RespClusterText(
                views: node.host.prober.views.filter { !$0.isRemoved }, owners: node.host.hints.presentShards,
                own: node, network: node.host.network(of: self.localAddress))
            // The news of a move may come just before that of its shard, and libraries raise at a gap.
            guard text.hasAllRanges || self.isGathering || self.loop.eventLoop.now >= end else {
                return self.pause(until: self.loop.eventLoop.scheduleTask(in: .milliseconds(10)) {}.futureResult) {
                    self.describeCluster(node, until: end, fill)
                }
            }
            self.reply { fill(text, &$0) }
        }
        // A transaction takes its reply when the command is queued.
        if isGathering { answer() } else { refresh(node.host.prober.views.indices, node.host.prober, then: answer) }
    }
}

extension RespClusterNode {
    fileprivate func redirection(of range: Int, to owner: Int, from localAddress: String) -> String {
        // A shard may still name one that has passed the range on, and was removed.
        let owner = host.hints.wasRemoved(owner) ? host.hints.owner(ofRange: range) : owner
        guard owner != shard || ranges.isDiverted else { return RespError.behind }
        guard let place = host.prober.place(ofShard: owner) else {
            return
                "-CLUSTERDOWN the key has moved to shard \(owner), which this host does not know yet: try again\r\n"
        }
        let view = host.prober.view(place)
        guard let node = (owner == shard ? view.primaryElsewhere ?? view.primary : view.primary)?.address else {
            return "-CLUSTERDOWN no member of shard \(owner) has a respPort: give them one, and restart them\r\n"
        }
        return "-MOVED \(range) \(node.name(in: host.network(of: localAddress))):\(node.port)\r\n"
    }
}

extension RespError {
    fileprivate static let locked: String =
        "-TRYAGAIN a transaction or a move has locked the key; the command was not executed\r\n"
    fileprivate static let split: String =
        "-TRYAGAIN some of the keys have just moved to another shard; the command was not executed\r\n"
    fileprivate static let splitInSession: String =
        "-CROSSSLOT a move has put the keys into different shards, and a session has one: give them one {tag}, or send one command for each\r\n"
    fileprivate static let behind: String =
        "-TRYAGAIN the key may have just moved here, and this replica is behind; the command was not executed\r\n"
    fileprivate static let arrivedInPipeline: StaticString =
        "-TRYAGAIN the command was not executed, since it might overtake one that got MOVED: send it again after that one\r\n"
    /// Not `TRYAGAIN`: a library would send the same number again, and get this stored reply for ever.
    fileprivate static let lockedInSession: String =
        "-LOCKED a transaction or a move has locked the key, and the command was not executed: send it again under a new number\r\n"
    fileprivate static let lockedInPipeline: String =
        "-LOCKED a key has stayed locked for too long, and the command was not executed, though later ones may be: check that all shards run\r\n"
    fileprivate static let splitInPipeline: String =
        "-CROSSSLOT some of the keys have just moved to another shard, and the command was not executed, though later ones may be: send it again\r\n"
    fileprivate static let lostWaiter: String =
        "-UNKNOWN the command has waited for a lock, and this replica has not learnt its outcome: read the keys, or retry in a session\r\n"
    fileprivate static let forgottenWaiter: String =
        "-ERR the command has waited for a lock long ago, and its outcome is forgotten: read the keys to learn it\r\n"
    fileprivate static let repeatInSession: String =
        "-UNKNOWN this copy of the command was not executed, and another one may have been: send the same number again\r\n"
    fileprivate static let forgottenNumber: String =
        "-ERR the outcome of this number is forgotten, since it is below an oldest-unanswered, or the shard had no room for it: read the keys to learn it\r\n"
    fileprivate static let invalidSlot: String = "-ERR Invalid slot\r\n"
    fileprivate static let invalidSlotOrCount: String = "-ERR Invalid slot or number of keys\r\n"
    static let fixedCluster: String =
        "-ERR only CLUSTER SLOTS, SHARDS, NODES, INFO, KEYSLOT, COUNTKEYSINSLOT, GETKEYSINSLOT, MYID and MYSHARDID are served: 'trireme shard' changes the shards and moves their ranges, and 'trireme host' changes the hosts\r\n"

    /// A library then asks for the map, and tries again.
    fileprivate static let diverted: String =
        "-CLUSTERDOWN no replica serves this port now, and the command was not executed: ask a node that CLUSTER SLOTS names\r\n"
    fileprivate static func crossShard(_ first: Int, _ second: Int, advice: String) -> String {
        "-CROSSSLOT Keys in request don't hash to the same slot: shards \(first) and \(second) own them; give them one {tag}, or \(advice)\r\n"
    }
    fileprivate static func strangeSession(here: Int) -> String {
        "-ERR the session is of another shard, and no move has brought it to shard \(here) within an hour, so this copy was not executed: open a session in each shard, at a node that serves its keys\r\n"
    }
    static func sessionOfShard(_ shard: Int, here: Int) -> String {
        "-ERR the session is of shard \(shard), and this node is of shard \(here): open a session in each shard, at a node that serves its keys\r\n"
    }
}
