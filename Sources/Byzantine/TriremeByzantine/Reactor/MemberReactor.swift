// One member's thread: each turn takes what has arrived, lets the core decide, executes, and starts the next writes and sends.
import CTrireme
import Glibc
import TriremeByzantineCore
import TriremeCore
import TriremeRuntime
import TriremeStorage
import TriremeTransport

final class MemberReactor {
    /// The ring of a process that has just ended keeps its ports until its last writes are over.
    private static let portTimeoutNanoseconds: UInt64 = 5_000_000_000

    private let shared: MemberShare
    /// With the terms of the directory, once that is read.
    private var setup: MemberSetup
    private let names: NameWatch
    private let ring: MemberRing
    private var links: [PeerLink] = []
    private var disk: MemberDisk?
    private let runner: any ServiceRunner
    private let filter: (any MessageFilter)?
    private var reporter: StatusReporter
    @exclusivity(unchecked) private var buffer: WireBuffer = WireBuffer()

    init(_ shared: MemberShare, _ runner: any ServiceRunner, filter: (any MessageFilter)?) throws(TriremeError) {
        (setup, names) = (shared.setup, NameWatch(shared.setup))
        let files = UInt32(setup.links.count) * UDPNetwork.files + UInt32(DataDirectory.ringFileCount(setup.geometry))
        ring = try MemberRing(files: files, io: setup.io, bell: shared.inbox.bell) { shared.log(.warning, $0) }
        (self.shared, self.runner, self.filter, reporter) = (shared, runner, filter, StatusReporter(shared))
    }
    /// The links and the disk use the ring until they are gone.
    deinit {
        disk?.end()
        (links, disk) = ([], nil)
    }

    /// Returns when the member is told to stop.
    ///
    /// - Parameter started: called once the directory is read, and the new generation is durable.
    func run(at path: String, _ start: MemberDisk.Start, backup: ByzantineBackup?, started: () -> Void)
        throws(TriremeError)
    {
        // A taken port must not leave a formatted directory behind, and a second start should be told of the first.
        if start != .again { try openLinks() }
        let (core, disk) = try openDisk(at: path, start, backup: backup)
        if start == .again { try openLinks() }
        var hasStarted = false
        while !shared.inbox.isClosed {
            let isBehind = try turn(core, disk)
            if !hasStarted, !isBehind, disk.durableSteps > 0 {
                disk.noteLossRecorded()
                reporter.report(core.report, runner, links, atOnce: true)
                hasStarted = true
                started()
            }
            let now = trm_monotonic_nanoseconds()
            let due = links.reduce(now + 1_000 * min(core.idleTime, runner.idleTime)) { min($0, $1.network.deadline) }
            let maySleep = !isBehind && !links.contains(where: \.hasMore) && shared.inbox.announceSleep()
            try wait(nanoseconds: maySleep ? max(due, now) - now : 0, disk)
        }
    }

    // MARK: The start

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

    private func openDisk(at path: String, _ start: MemberDisk.Start, backup: ByzantineBackup?) throws(TriremeError)
        -> (
            ByzantineCore, MemberDisk
        )
    {
        // A backup that the service cannot read must not leave a formatted directory behind either.
        let founding = start == .again ? nil : try runner.founding(from: backup, setup.signer)
        var found = MemberDisk.Found(contents: LogContents(setup.keys))
        let firstFile = UInt32(setup.links.count) * UDPNetwork.files
        let disk = try Self.storing { () throws(StorageError) in
            try MemberDisk(at: path, start, setup, ring: ring.ring, firstFile: firstFile, found: &found)
        }
        self.disk = disk
        shared.watch(FileWatch(disk.log.device.directory))
        setup = try setup.underTerms(of: found.contents, in: path)
        reporter.joinToken = setup.joinToken
        let signer = setup.signer
        if found.contents.state == nil, start == .again, found.loss == nil {
            throw TriremeError(
                .dataDirectory,
                "data directory \(path.printable): its first start has not finished: empty it, and repeat that start")
        }
        if let loss = found.loss { shared.log(.warning, "this member may have lost votes, since \(loss)") }
        let snapshot =
            if let known = found.snapshot ?? founding { known } else { try runner.founding(from: nil, signer) }
        if start == .founding {
            disk.store(snapshot, setup.terms)
            while disk.isWritingSnapshot {
                try Self.storing { () throws(StorageError) in try disk.pump(now: trm_monotonic_nanoseconds()) }
                try wait(nanoseconds: 100_000_000, disk)
                _ = try takeDiskEvents(disk)
                if shared.inbox.isClosed { throw TriremeError(.stopped, "the member was stopped during its start") }
            }
        }
        let core = ByzantineCore(
            setup.settings, signer, snapshot: snapshot, log: found.contents, hasLostVotes: found.loss != nil,
            wallClock: trm_realtime_nanoseconds() / 1_000)
        return (core, disk)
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
            link.receive { receive($0, over: link, core) }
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
        if let snapshot = core.takeSnapshotToStore() { disk.store(snapshot, setup.terms) }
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
