// One member's thread: each turn takes what has arrived, lets the core decide, executes, and starts the next writes and sends.
import CTrireme
import Glibc
import TriremeByzantineCore
import TriremeCore
import TriremeRuntime
import TriremeStorage
import TriremeTransport

final class MemberReactor {
    /// The service's own state, and the one with which this member would found a cluster.
    private typealias FirstStates = (initial: Snapshot, founding: Snapshot)

    /// The ring of a process that has just ended keeps its ports until its last writes are over.
    private static let portTimeoutNanoseconds: UInt64 = 5_000_000_000
    /// A member without a history repeats its message so often.
    private static let pollNanoseconds: UInt64 = 20_000_000

    private let shared: MemberShare
    /// With the terms of the directory, once that is read.
    private var setup: MemberSetup
    private let names: NameWatch
    private let ring: MemberRing
    private var links: [PeerLink] = []
    private var disk: MemberDisk?
    private let runner: any ServiceRunner
    private var filter: (any MessageFilter)?
    private var reporter: StatusReporter
    @exclusivity(unchecked) private var buffer: WireBuffer = WireBuffer()

    init(_ shared: MemberShare, _ runner: any ServiceRunner) throws(TriremeError) {
        (setup, names) = (shared.setup, NameWatch(shared.setup))
        let files = UInt32(setup.links.count) * UDPNetwork.files + UInt32(DataDirectory.ringFileCount(setup.geometry))
        ring = try MemberRing(files: files, io: setup.io, bell: shared.inbox.bell) { shared.log(.warning, $0) }
        (self.shared, self.runner, reporter) = (shared, runner, StatusReporter(shared))
    }
    /// The links and the disk use the ring until they are gone.
    deinit {
        disk?.end()
        (links, disk) = ([], nil)
    }

    /// Returns when the member is told to stop.
    ///
    /// - Parameter started: called once the directory is read and the new generation is durable, or once a new directory waits for its history.
    func run(
        at path: String, _ start: MemberDisk.Start, backup: ByzantineBackup?,
        filter: (@Sendable (Signer) -> any MessageFilter)?, started: () -> Void
    ) throws(TriremeError) {
        guard let (core, disk) = try open(at: path, start, backup: backup, started: started) else { return }
        self.filter = filter?(setup.signer(in: disk.log.history.id))
        var hasStarted = false
        while !shared.inbox.isClosed {
            let isBehind = try turn(core, disk)
            if !hasStarted, !isBehind, disk.durableSteps > 0 {
                disk.noteLossRecorded()
                reporter.report(core.report, runner, links, atOnce: true)
                hasStarted = true
                started()
            }
            try idle(nanoseconds: isBehind ? nil : 1_000 * min(core.idleTime, runner.idleTime), disk)
        }
        if hasStarted { try storeLastMark(core, disk) }
    }

    /// A mark waits until its slot's decision is durable. A stalled disk holds up no stop.
    private func storeLastMark(_ core: ByzantineCore, _ disk: MemberDisk) throws(TriremeError) {
        if core.isStateSound { runner.end() }
        let end: UInt64 = trm_monotonic_nanoseconds() + 200_000_000
        while case let now = trm_monotonic_nanoseconds(), now < end {
            if try takeDiskEvents(disk) { core.noteSnapshotStored() }
            core.noteDurable(steps: disk.durableSteps)
            core.storeState(forDecision: true)
            try carryOut(core, disk, now: now)
            guard runner.replay.hasMark || disk.hasNewMark else { return }
            try wait(nanoseconds: 1_000_000, disk)
        }
    }

    // MARK: The start

    /// Returns `nil` if the member is stopped before it has a history.
    private func open(at path: String, _ start: MemberDisk.Start, backup: ByzantineBackup?, started: () -> Void)
        throws(TriremeError) -> (ByzantineCore, MemberDisk)?
    {
        let new: ClusterHistory? = start.newHistory(at: path)
        // A taken port must not leave a formatted directory behind, and a second start should be told of the first.
        if new != nil { try openLinks() }
        // A backup that the service cannot read must not leave a formatted directory behind either.
        let checked: FirstStates? = new == nil ? nil : try firstStates(from: backup)
        var found: MemberDisk.Found = MemberDisk.Found(contents: LogContents(setup.keys))
        let disk: MemberDisk = try openDisk(at: path, start, new: new, found: &found)
        if new == nil { try openLinks() }
        // A member that has lost votes casts none, so it need not wait before it serves what is left.
        if !disk.log.history.isSettled || found.contents.state == nil && found.loss == nil {
            // Until its pledge, a founder may begin again with another backup. A start without one keeps the stored state.
            let isFirstStart: Bool =
                start == .founding && disk.log.history.stage == .empty && (backup != nil || found.snapshot == nil)
            let states: FirstStates =
                if let checked { checked } else { try firstStates(from: isFirstStart ? backup : nil) }
            if isFirstStart { try store(states.founding, on: disk, found: &found) }
            guard try awaitHistory(disk, initial: states.initial, found: &found, started: started) else { return nil }
            found.snapshot = found.snapshot ?? states.initial
        }
        if let loss = found.loss { shared.log(.warning, "this member may have lost votes, since \(loss)") }
        if let slot = found.proof.acceptedSlot {
            shared.log(
                .warning,
                "replay: the results through slot \(slot) are not checked, since acceptsReplayThroughSlot accepts them")
        }
        runner.replay = ReplayGuard(found.proof)
        let signer: Signer = setup.signer(in: disk.log.history.id)
        for link in links { link.network.history = disk.log.history.id }
        shared.events.use(disk.log.history)
        let snapshot: Snapshot = if let known = found.snapshot { known } else { try runner.founding(from: nil, signer) }
        let core = ByzantineCore(
            setup.settings, signer, snapshot: snapshot, log: found.contents, hasLostVotes: found.loss != nil,
            wallClock: trm_realtime_nanoseconds() / 1_000)
        return (core, disk)
    }

    /// The backup replaces the service's state, so the initial one is taken first.
    private func firstStates(from backup: ByzantineBackup?) throws(TriremeError) -> FirstStates {
        let initial: Snapshot = try runner.founding(from: nil, setup.signer)
        guard let backup else { return (initial, initial) }
        do { return (initial, try runner.founding(from: backup, setup.signer)) } catch {
            throw TriremeError(
                error.code, error.sentence + ". If the cluster runs already, start this member without backup",
                cause: error)
        }
    }

    private func openLinks() throws(TriremeError) {
        let end = trm_monotonic_nanoseconds() + Self.portTimeoutNanoseconds
        while links.count < setup.links.count {
            let (peer, options) = setup.links[links.count]
            do { links.append(try PeerLink(to: peer, options, place: links.count, ring: ring.ring)) } catch {
                guard error.code == .portInUse, trm_monotonic_nanoseconds() < end else {
                    throw TriremeError(.network, error.message)
                }
                usleep(20_000)
            }
        }
    }

    private func openDisk(
        at path: String, _ start: MemberDisk.Start, new: ClusterHistory?, found: inout MemberDisk.Found
    ) throws(TriremeError) -> MemberDisk {
        let firstFile = UInt32(setup.links.count) * UDPNetwork.files
        let disk = try Self.storing { () throws(StorageError) in
            try MemberDisk(at: path, new: new, setup, ring: ring.ring, firstFile: firstFile, found: &found)
        }
        self.disk = disk
        let (history, hasRun): (ClusterHistory, Bool) = (disk.log.history, found.contents.state != nil)
        // A start with joins repeats only a join that was interrupted.
        if start == .joining, hasRun || !disk.log.isForgetful {
            try Self.storing { () throws(StorageError) in
                if let refusal = DirectoryStage.founded.refusalOfFormat(path) { throw refusal }
            }
        }
        shared.watch(FileWatch(disk.log.device.directory))
        setup = try setup.underTerms(of: found.contents, history: history.id, in: path)
        reporter.joinToken = setup.joinToken
        // An earlier release did not find out whether this member had voted before.
        if history == .unnamed, !hasRun, found.loss == nil {
            throw TriremeError(
                .dataDirectory,
                "data directory \(path.printable): its first start has not finished: empty it, and repeat that start")
        }
        if history.stage == .empty, found.snapshot == nil, start != .founding {
            throw TriremeError(
                .dataDirectory,
                "data directory \(path.printable): its first start has not finished: repeat that start, with format: true and any backup"
            )
        }
        return disk
    }

    private func store(_ snapshot: Snapshot, on disk: MemberDisk, found: inout MemberDisk.Found) throws(TriremeError) {
        disk.store(snapshot, setup.terms)
        try finishWrites(of: disk) { !disk.isWritingSnapshot }
        found.snapshot = snapshot
    }

    /// A stop ends the wait, and the next start repeats the write.
    private func finishWrites(of disk: MemberDisk, until isDone: () -> Bool) throws(TriremeError) {
        while !isDone(), !shared.inbox.isClosed {
            try Self.storing { () throws(StorageError) in try disk.pump(now: trm_monotonic_nanoseconds()) }
            try wait(nanoseconds: 100_000_000, disk)
            _ = try takeDiskEvents(disk)
        }
    }

    /// Carries out what a ``HistoryPoll`` decides. Returns false if the member is stopped first.
    private func awaitHistory(
        _ disk: MemberDisk, initial: Snapshot, found: inout MemberDisk.Found, started: () -> Void
    ) throws(TriremeError) -> Bool {
        var poll: HistoryPoll = HistoryPoll(
            stored: disk.log.history, me: setup.settings.me, members: setup.terms.members,
            base: (found.snapshot ?? initial).checkpoint.claim(setup.keys).hash.words[0],
            nonce: .random(in: 1 ... .max))
        var sendAt: UInt64 = 0
        for link in links { link.network.history = nil }
        while !shared.inbox.isClosed {
            let now: UInt64 = trm_monotonic_nanoseconds()
            try shared.checkFiles(now: now)
            poll.forgetSilentMembers(now: now)
            if receive(into: &poll, now: now) { sendAt = now }
            if let history = poll.unstored {
                let joins: Bool = poll.joins(history)
                // The cluster may have begun with another state than this member's backup.
                if joins, let own = found.snapshot?.checkpoint, own.isFounding, own != initial.checkpoint {
                    try store(initial, on: disk, found: &found)
                    if shared.inbox.isClosed { break }
                }
                disk.store(history, joins: joins)
                try finishWrites(of: disk) { disk.log.history == history }
                if shared.inbox.isClosed { break }
                if joins { found.loss = "its data directory is new, and the cluster exists already" }
                poll.noteStored(history)
                sendAt = now
            }
            if poll.isConfirmed { return true }
            if now >= sendAt {
                sendAt = now + Self.pollNanoseconds
                for link in links { link.send(poll.message(to: link.peer)) }
                followNames(reporter.report(poll, links), now: now)
                started()
            }
            for link in links { link.network.endSending() }
            try idle(nanoseconds: sendAt - now, disk)
        }
        return false
    }

    /// Returns whether a member should get a message now.
    private func receive(into poll: inout HistoryPoll, now: UInt64) -> Bool {
        var isNews: Bool = false
        for link in links {
            var (running, founding): (FoundingMessage?, FoundingMessage?) = (nil, nil)
            link.network.tick(now: now)
            link.receive { _ in
                // Every datagram of a running member names its history, also that of an earlier release.
                running = FoundingMessage(ClusterHistory(.settled, id: link.network.lastHistory))
            } founding: {
                founding = $0
            }
            if let message = running ?? founding, poll.take(message, from: link.peer, now: now) { isNews = true }
        }
        return isNews
    }

    private static func storing<Value>(_ body: () throws(StorageError) -> Value) throws(TriremeError) -> Value {
        do { return try body() } catch {
            let refusal = TriremeError(RuntimeError(error))
            // With format alone, founders that were all interrupted would begin with an empty state.
            let advice: Sentence =
                error.code == .unformatted && error.sentence.offers(.format)
                ? ". If this member has never run and its cluster begins with a backup, pass that backup too" : ""
            throw TriremeError(refusal.code, error.sentence.worded(.swift) + advice, cause: error)
        }
    }

    // MARK: A turn

    /// Sleeps for so long at most, unless a link or a request needs the thread sooner. `nil` only takes what the kernel has finished.
    private func idle(nanoseconds: UInt64?, _ disk: MemberDisk) throws(TriremeError) {
        let now = trm_monotonic_nanoseconds()
        let due = links.reduce(now + (nanoseconds ?? 0)) { min($0, $1.network.deadline) }
        let maySleep = nanoseconds != nil && !links.contains(where: \.hasMore) && shared.inbox.announceSleep()
        try wait(nanoseconds: maySleep ? max(due, now) - now : 0, disk)
    }

    private func wait(nanoseconds: UInt64, _ disk: MemberDisk) throws(TriremeError) {
        try ring.wait(nanoseconds: nanoseconds) { completion in
            guard TransportToken.isOurs(completion.token) else {
                return disk.log.device.complete(token: completion.token, result: completion.result)
            }
            if case let place = PeerLink.place(of: completion.token), place < links.count {
                links[place].network.complete(completion)
            }
        }
        shared.inbox.noteAwake()
    }

    private func takeDiskEvents(_ disk: MemberDisk) throws(TriremeError) -> Bool {
        try Self.storing { () throws(StorageError) in
            try disk.takeEvents(now: trm_monotonic_nanoseconds()) { shared.log(.warning, $0) }
        }
    }

    /// Returns whether execution has more to do.
    private func turn(_ core: ByzantineCore, _ disk: MemberDisk) throws(TriremeError) -> Bool {
        let now = trm_monotonic_nanoseconds()
        try shared.checkFiles(now: now)
        if try takeDiskEvents(disk) { core.noteSnapshotStored() }
        core.noteDurable(steps: disk.durableSteps)
        for link in links {
            link.network.tick(now: now)
            link.receive {
                receive($0, over: link, core)
            } founding: {
                reporter.note($0, from: link.peer, now: now)
            }
        }
        filter?.act { send($0, to: [$1]) }
        runner.seal(into: core)
        core.advance(now: now / 1_000, wallClock: trm_realtime_nanoseconds() / 1_000)
        if disk.wantsRewrite { core.rewriteLog() }
        // Votes and writes leave before execution, which may take long.
        try carryOut(core, disk, now: now)
        let isBehind = try runner.execute(core) { _ = trm_ring_submit(ring.ring) }
        if runner.seal(into: core) { return true }
        if let status = reporter.report(core.report, runner, links) { followNames(status, now: now) }
        return isBehind
    }

    private func followNames(_ status: ByzantineStatus, now: UInt64) {
        for link in links where !status.members[link.peer].isHeard {
            guard let address = names.address(ofSilent: link.peer, now: now), link.move(to: address) else { continue }
            shared.log(.notice, "member \(link.peer)'s name has the address \(address) now")
        }
    }

    private func receive(_ bytes: UnsafeRawBufferPointer, over link: PeerLink, _ core: ByzantineCore) {
        guard !core.isMuted(link.peer) else { return }
        guard let message = MemberCoding.messages.value(from: bytes) else { return core.noteInvalid(from: link.peer) }
        guard filter?.hears(message, from: link.peer, send: { send($0, to: [$1]) }) != false else { return }
        core.receive(message, from: link.peer, queued: link.queuedCount)
    }

    private func carryOut(_ core: ByzantineCore, _ disk: MemberDisk, now: UInt64) throws(TriremeError) {
        disk.add(core.takeLogWork())
        if let mark = runner.replay.takeMark(durableSlot: core.durableSlot) { disk.store(mark) }
        if let snapshot = core.takeSnapshotToStore() { disk.store(snapshot, core.terms) }
        try Self.storing { () throws(StorageError) in try disk.pump(now: now) }
        for outgoing in core.takeMessages() {
            guard let filter else {
                send(outgoing.message, to: outgoing.receivers)
                continue
            }
            for member in outgoing.receivers { filter.says(outgoing.message, to: member) { send($0, to: [$1]) } }
        }
        for link in links { link.network.endSending() }
    }

    private func send(_ message: Message, to receivers: [Int]) {
        MemberCoding.messages.withBytes(of: message, using: &buffer) { bytes in
            for link in links where receivers.contains(link.peer) { link.send(bytes) }
        }
    }
}
