// Members with ``Tables`` in virtual time, and one client that knows every reply in advance.
import DiskTables
import TriremeCore
import TriremeRuntime
import TriremeSimulator

final class FileCluster {
    struct Failure: Error, CustomStringConvertible { let description: String }

    private static let uptime: UInt64 = 1_000_000_000
    private static let restartNanoseconds: UInt64 = 20_000_000
    private static let fullNanoseconds: UInt64 = 100_000_000

    let disks: [SimulatedStateDisk]
    private(set) var members: [FileMember?]
    /// Why members have ended by themselves, or have not started; and what they have logged.
    private(set) var endings: [String] = []
    private(set) var notices: [String] = []
    /// Of the state machine, for the members that start from now on.
    var version: Int = 1
    private let scenario: Scenario
    private let mistake: Tables.Mistake?
    private let queue = EventQueue()
    private let referee: Referee
    private let wire: TriremeSimulator.Wire
    private let images: [DiskImage]
    private var random: CoreRandom
    private var starts: [Int]
    private var wakeAt: [UInt64]
    private var away: Set<Int> = []
    private var jobDelays: [Int: UInt64] = [:]
    private var fullSince: UInt64?

    private var session: UInt64 = 0
    private var tag: UInt64 = 0
    /// The key and the new value of each command so far.
    private var history: [(key: UInt8, value: UInt64)] = []

    init(seed: UInt64, members count: Int = 3, scrubNanoseconds: UInt64? = nil, mistake: Tables.Mistake? = nil) throws {
        let quorums = try Quorums(
            members: count, phase1: count / 2 + 1, classic: count / 2 + 1, fast: count, allowSingleCopy: true)
        var (scenario, random) = (Scenario(seed: seed, quorums: quorums), CoreRandom(seed: seed))
        scenario.scrubNanoseconds = scrubNanoseconds ?? scenario.scrubNanoseconds
        scenario.packetMTUs = seed % 2 == 0 ? [] : [1_500]
        let (queue, referee) = (queue, Referee(seed: seed, queue: queue))
        wire = TriremeSimulator.Wire(
            queue: queue, members: count, batchBytes: scenario.batchBytes, random: random.fork(), referee: referee)
        (wire.isWatched, wire.packetMTUs) = (false, scenario.packetMTUs)
        images = (0..<count).map {
            DiskImage(
                replica: ReplicaID($0), queue: queue, random: random.fork(), referee: referee,
                segments: scenario.segments,
                segmentBytes: scenario.segmentBytes)
        }
        disks = (0..<count).map { _ in SimulatedStateDisk(seed: random.next()) }
        (members, starts, wakeAt) = (disks.map { _ in nil }, disks.map { _ in 0 }, disks.map { _ in .max })
        (self.scenario, self.random, self.referee, self.mistake) = (scenario, random, referee, mistake)
        for id in members.indices { start(id) }
        try wait(for: "the newest cluster version") {
            members.allSatisfy { $0?.engine.core.executor.cut.versions.level == Versions.newestLevel }
        }
        let limits = SessionLimits(sessions: 100, replyBytes: 1_000, keptBytes: 1 << 20)
        let control = SessionControl.open(idleMicroseconds: 1 << 60, limits)
        var envelope = Envelope()
        envelope.isControl = true
        session = try reply(to: control.withBytes(Array.init), envelope)
    }

    // MARK: Lives

    private func start(_ id: Int) {
        guard members[id] == nil, !away.contains(id) else { return }
        starts[id] += 1
        images[id].start(incarnation: starts[id])
        let endpoint = Endpoint(wire: wire, replica: ReplicaID(id), incarnation: starts[id])
        do {
            members[id] = try FileMember(
                scenario, image: images[id], disk: disks[id], endpoint: endpoint, mistake: mistake, version: version)
            wake(id)
        } catch {
            if disks[id].crash == nil { endings.append("member \(id) does not start: \(error)") }
            endpoint.close()
            crash(id, isPowerLoss: disks[id].crash == .powerLoss)
        }
    }
    /// It starts again a little later, unless it is kept away.
    func crash(_ id: Int, isPowerLoss: Bool) {
        members[id].take()?.endpoint.close()
        images[id].crash(isPowerLoss ? .power : .process)
        disks[id].restart(afterPowerLoss: isPowerLoss)
        wakeAt[id] = .max
        queue.schedule(WorldEvent(.start, at: queue.now + Self.restartNanoseconds, replica: id))
    }
    func keepAway(_ id: Int) {
        away.insert(id)
        crash(id, isPowerLoss: false)
    }
    func bringBack(_ id: Int) {
        away.remove(id)
        start(id)
    }
    /// Only the jobs that change files. The scrub reads at its usual pace.
    func slowJobs(of id: Int, nanoseconds: UInt64) { jobDelays[id] = nanoseconds }

    // MARK: Time

    private func wake(_ id: Int, at wanted: UInt64? = nil) {
        let time = wanted ?? queue.now + 500 + random.below(8_000)
        guard members[id] != nil, time < wakeAt[id] else { return }
        wakeAt[id] = time
        queue.schedule(WorldEvent(.turn, at: time, replica: id))
    }

    private func take(_ event: WorldEvent) {
        let id = Int(event.replica)
        switch event.kind {
        case .delivery: if wire.arrive(event.index, at: members[id]?.endpoint) { wake(id) }
        case .sent: if wire.departed(event.index, endpoint: members[id]?.endpoint) { wake(id) }
        case .disk:
            // The payload, its header and the superblock are crash points too.
            if members[id]?.engine.log.isWritingSnapshot == true { disks[id].reachPoint() }
            if disks[id].crash == nil, images[id].finish(event.index, incarnation: Int(event.incarnation)) { wake(id) }
        case .start: start(id)
        case .fault:
            guard let member = members[id], case let thread = member.threads[Int(event.index)],
                thread.dueAt == event.time
            else { break }
            thread.dueAt = .max
            if !thread.jobs.isEmpty { member.runJob(of: thread) }
            scheduleJobs(of: id)
        case .turn where event.time == wakeAt[id]: turn(id)
        default: break
        }
        if let fault = disks[id].crash { crash(id, isPowerLoss: fault == .powerLoss) }
        if disks[id].isFull { fullSince = fullSince ?? queue.now }
        if let since = fullSince, queue.now > since + Self.fullNanoseconds {
            fullSince = nil
            for disk in disks { disk.isFull = false }
        }
    }
    private func turn(_ id: Int) {
        guard let member = members[id] else { return }
        wakeAt[id] = .max
        let due = member.turn(now: Self.uptime + queue.now)
        while let notice = member.engine.takeNotice() { notices.append("member \(id): \(notice.text)") }
        guard disks[id].crash == nil else { return }
        if let failure = member.engine.failure {
            endings.append("member \(id) ends: \(failure)")
            member.host.end()
            return crash(id, isPowerLoss: disks[id].crash == .powerLoss)
        }
        scheduleJobs(of: id)
        if due < .max { wake(id, at: max(due - min(due, Self.uptime), queue.now + 2_000)) }
    }
    private func scheduleJobs(of id: Int) {
        for (place, thread) in (members[id]?.threads ?? []).enumerated()
        where !thread.jobs.isEmpty && thread.dueAt == .max {
            thread.dueAt = queue.now + 50_000 + random.below(2_000_000) + (place == 0 ? jobDelays[id, default: 0] : 0)
            queue.schedule(WorldEvent(.fault, at: thread.dueAt, replica: id, index: UInt32(place)))
        }
    }

    @discardableResult func pass(nanoseconds: UInt64, until isDone: () -> Bool = { false }) -> Bool {
        let end = queue.now + nanoseconds
        queue.schedule(WorldEvent(.nothing, at: end))
        while !isDone(), queue.now < end, let event = queue.pop() { take(event) }
        return isDone()
    }
    func wait(for what: String, until isDone: () -> Bool) throws {
        guard !pass(nanoseconds: 30_000_000_000, until: isDone) else { return }
        throw failure("30 s have passed without \(what)")
    }
    private func failure(_ what: String) -> Failure {
        Failure(description: ([what] + endings.suffix(3) + notices.suffix(6)).joined(separator: "\n"))
    }

    // MARK: The client

    /// Sends it to one member after another until one replies.
    private func reply(to bytes: [UInt8], _ envelope: Envelope, at only: Int? = nil) throws -> UInt64 {
        for _ in 0..<1_000 {
            let id = only ?? random.pick(members.indices.filter { !away.contains($0) })
            var reply: UInt64?
            tag += 1
            weak let member = members[id]
            let isSent = bytes.withUnsafeBytes { member != nil && member?.port.submit($0, envelope, tag: tag) == nil }
            wake(id)
            pass(nanoseconds: isSent ? 30_000_000 : 2_000_000) {
                member?.port.collect { found, outcome, _ in
                    if found == tag, case .executed(let bytes) = outcome {
                        reply = Array(bytes).withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
                    }
                }
                return reply != nil
            }
            if let reply { return reply }
        }
        throw failure("command \(history.count) has no reply")
    }
    private func checkLastReply(at member: Int? = nil) throws {
        guard let (key, value) = history.last else { return }
        var envelope = Envelope()
        (envelope.session, envelope.number, envelope.oldestUnanswered) = (
            session, UInt64(history.count - 1), UInt64(history.count - 1)
        )
        let found = try reply(to: [key], envelope, at: member)
        guard found == value else {
            throw failure("command \(history.count) has the reply \(found), and should have \(value)")
        }
    }
    func submit(_ count: Int) throws {
        for _ in 0..<count {
            let key = UInt8(random.below(12))
            history.append((key, UInt64(history.count { $0.key == key } + 1)))
            try checkLastReply()
        }
    }

    /// Commands run meanwhile.
    func snapshot(_ ids: Int...) throws {
        try submit(2)
        let slot = members.compactMap { $0?.engine.restoredSlot }.max() ?? 0
        for _ in 0..<3_000 {
            let behind = ids.filter { members[$0]?.engine.core.snapshot.slot ?? 0 < slot }
            if behind.isEmpty { return }
            for id in behind {
                members[id]?.askForSnapshot()
                wake(id)
            }
            if history.count % 8 != 0 { try submit(1) } else { pass(nanoseconds: 10_000_000) }
        }
        throw failure("members \(ids) have no snapshot of slot \(slot)")
    }

    // MARK: The end

    func settle() throws {
        try wait(for: "equal slots") {
            let slot = members[0]?.settledSlot
            return slot != nil && members.allSatisfy { $0?.settledSlot == slot && $0?.engine.core.sequencer != nil }
                && members[0]?.tables.reduce(0) { $0 &+ $1.digest }
                    == history.reduce(0) { $0 &+ (UInt64($1.key) + 1) &* $1.value }
        }
    }

    /// Compares entries, retried replies and events, also after all members have lost power. Then it looks for leaked files.
    func check() throws {
        for disk in disks { disk.plan = nil }
        for losesPower in [false, true] {
            if losesPower { for id in members.indices { crash(id, isPowerLoss: true) } }
            try settle()
            for id in members.indices { try checkLastReply(at: id) }
            try settle()
            for (id, member) in members.enumerated() {
                let values = try history.map {
                    try member?.tables[Int($0.key) % FileMember.partitions].value(of: $0.key)
                }
                guard values == history.map({ entry in UInt64(history.count { $0.key == entry.key }) }) else {
                    throw failure("member \(id) has other entries")
                }
                guard member?.events == history.map({ [$0.key, UInt8(truncatingIfNeeded: $0.value)] }) else {
                    throw failure("member \(id) has other events")
                }
            }
        }
        for id in members.indices { try snapshot(id) }
        try wait(for: "folders that hold only the last snapshot: \(disks.map { $0.list("") })") {
            zip(members, disks).allSatisfy { member, disk in
                disk.list("").map { $0.prefix(5) } == ["files", "work-"]
                    && disk.list("files").count == member?.tables.reduce(0) { $0 + $1.fileCount }
            }
        }
        if let violation = referee.violation { throw violation }
    }
}
