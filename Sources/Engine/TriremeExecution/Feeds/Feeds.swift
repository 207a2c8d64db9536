// Takes the events and commands of finished batches into their journals (PROTOCOL §17). The reactor's thread.
import CTrireme
import TriremeConfiguration
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

/// What a host keeps for consumers, and how it reaches them.
package struct FeedSettings {
    package var limits: Configuration.Feeds
    package var cluster: ClusterID
    /// Whether positions name the history. Those of a shard do not, since routing clients find the shard by a position's cluster.
    package var namesHistory: Bool = true
    /// Where consumers read; `nil`: the host makes one, without files.
    package var board: FeedBoard?
    /// Resumes the consumers that wait. It must not block.
    package var wake: @Sendable () -> Void = {}
    package var tell: @Sendable (LogLine) -> Void = { _ in }

    package init(_ limits: Configuration.Feeds = .init(), cluster: ClusterID = ClusterID(high: 0, low: 0)) {
        self.limits = limits
        self.cluster = cluster
    }
    package init(_ configuration: Configuration) {
        self.init(configuration.feeds, cluster: configuration.clusterID)
        namesHistory = configuration.share == nil
    }
}

final class Feeds {
    let board: FeedBoard
    let events: Journal
    let commands: Journal
    private let holds: HoldTable
    private let wake: @Sendable () -> Void
    private let namesHistory: Bool
    private(set) var facts: FeedFacts
    @exclusivity(unchecked) private var emitted: UInt64 = 0
    /// The sum of the hashes of all events since the last restore, each with its place. Members compare it.
    @exclusivity(unchecked) var eventSum: UInt64 = 0
    private var trust: StateTrust = .sound
    /// Whether a majority has outvoted the state that has filled these journals.
    private(set) var hasSuspectEntries = false
    /// The entries were removed for a snapshot that has not come yet.
    private var isDistrusted: Bool = false
    /// `nil` without a disk.
    private(set) var keeper: FeedExchange?
    /// Whether new entries go to files, and not into snapshots.
    private(set) var usesFiles: Bool = false

    init(_ settings: FeedSettings) {
        board = settings.board ?? FeedBoard(cluster: settings.cluster)
        holds = HoldTable(tell: settings.tell)
        (wake, namesHistory) = (settings.wake, settings.namesHistory)
        facts = FeedFacts(cluster: settings.cluster)
        events = Journal(
            .events, in: board.chunks(of: .events), limitBytes: settings.limits.eventBytes, holds: holds,
            archive: board.archive)
        commands = Journal(
            .commands, in: board.chunks(of: .commands), limitBytes: settings.limits.commandBytes, holds: holds,
            archive: board.archive)
        keeper = board.archive.map { FeedExchange($0, feeds: self, tell: settings.tell) }
    }

    var keptBytes: Int { events.keptBytes + commands.keptBytes }
    var counts: FeedCounts {
        var counts = FeedCounts()
        (counts.events, counts.holds) = (emitted, UInt64(holds.all.count))
        counts.eventBytes = UInt64(events.keptBytes + (events.outlet?.fileBytes ?? 0))
        counts.commandBytes = UInt64(commands.keptBytes + (commands.outlet?.fileBytes ?? 0))
        counts.isCopying = keeper?.isCopying == true
        return counts
    }

    func use(_ history: ClusterHistory) {
        guard namesHistory else { return }
        facts.history = history
        board.post(facts)
    }

    // MARK: Files

    /// The cluster version has files.
    func useFiles() {
        guard keeper != nil, !usesFiles else { return }
        usesFiles = true
        for journal in [events, commands] { journal.outlet?.open(keptBytes: journal.keptBytes) }
    }
    /// Whether execution has to wait for the disk.
    @inline(__always) var isBackedUp: Bool {
        usesFiles && (events.outlet?.isBackedUp == true || commands.outlet?.isBackedUp == true)
    }
    /// Whether it waits for the archive's thread or for another member. Neither wakes the reactor.
    var wantsTurns: Bool {
        usesFiles
            && (keeper?.wantsTurns == true || events.outlet?.hasStored == true || commands.outlet?.hasStored == true)
    }
    /// Starts to make all entries durable. That is done when no ticket is pending.
    func commit() -> [FeedArchive.Ticket] {
        [events, commands].compactMap { journal in
            journal.handOverAll()
            return journal.outlet?.commit()
        }
    }
    /// Removes all entries, since the state that has produced them may be wrong.
    func distrustEntries() {
        board.archive?.voidChanges()
        keeper?.restart()
        for journal in [events, commands] where usesFiles { journal.restart(after: journal.last, isTrusted: false) }
        isDistrusted = true
    }

    // MARK: Batches

    /// A batch has finished, and its envelopes are not settled yet.
    ///
    /// - Parameter writers: those of the partitions in their order, if any has events.
    @inline(__always)
    func finish(_ job: ExecutionJob, events writers: UnsafeMutableBufferPointer<ReplyWriter>, nextTimer: UInt64) {
        if let judged = job.judged?.takeUnretainedValue(), !judged.holdControls.isEmpty { applyControls(of: judged) }
        if !writers.isEmpty { appendEvents(of: job, from: writers) }
        if nextTimer > job.timestamp { events.endBurst() }
        // After the batch's entries ◆.
        defer { board.post(passedTime: job.timestamp) }
        guard job.count > 0 else { return }
        // Substitutes change the last place, and that must be the same at replicas that keep commands ◆.
        if commands.isKeeping || job.takesSubstitutes && hasSubstitutes(writers) {
            return appendCommands(of: job, writers)
        }
        commands.pass(through: FeedPlace(slot: job.slot, index: job.origins.index(of: job.count &- 1), number: 0))
    }

    private func hasSubstitutes(_ writers: UnsafeMutableBufferPointer<ReplyWriter>) -> Bool {
        writers.indices.contains { writer in
            var offset = 0
            return writers[writer].substitutes.event(at: &offset) != nil
        }
    }

    @inline(never)
    private func applyControls(of judged: JudgedBatch) {
        judged.holdReplies = judged.holdControls.map(holds.apply)
        facts.holds = holds.all
        board.post(facts)
        events.review()
        commands.review()
    }

    /// Merges by cause, and then by partition. Each partition's events stay in their order ◆.
    @inline(never)
    private func appendEvents(of job: ExecutionJob, from writers: UnsafeMutableBufferPointer<ReplyWriter>) {
        // Of the writers that have more: the next event's cause and offset.
        var heads = InlineArray<65, (writer: Int, cause: EventWriter.Cause, offset: Int)>(
            repeating: (0, .beforeBatch, 0))
        var (count, hash) = (0, job.slot << 32 ^ UInt64(job.origins.firstIndex))
        for writer in writers.indices {
            var offset = 0
            guard let first = writers[writer].events.event(at: &offset) else { continue }
            heads[count] = (writer, first.cause, 0)
            count += 1
        }
        while count > 0 {
            var least = 0
            for other in 1..<count where heads[other].cause < heads[least].cause { least = other }
            let writer = writers.baseAddress.unsafelyUnwrapped + heads[least].writer
            if let event = writer.pointee.events.event(at: &heads[least].offset) {
                append(event.bytes, cause: event.cause, of: job)
                let checksum =
                    event.bytes.baseAddress.map { trm_crc32c(~(event.cause.index ?? 0), $0, event.bytes.count) } ?? 0
                hash = (hash ^ hash >> 29 ^ UInt64(checksum)) &* 0x9E37_79B9_7F4A_7C15 &+ 1
                eventSum &+= hash
            }
            var offset = heads[least].offset
            if let next = writer.pointee.events.event(at: &offset) {
                heads[least].cause = next.cause
            } else {
                count -= 1
                for later in least..<count { heads[later] = heads[later + 1] }
            }
        }
        events.publish()
    }
    @inline(__always)
    private func append(_ event: UnsafeRawBufferPointer, cause: EventWriter.Cause, of job: ExecutionJob) {
        var (index, session) = (job.origins.firstIndex, UInt64(0))
        if let own = cause.index {
            session = job.origins.sessions?[Int(own &- index)] ?? 0
            index = own
        } else if cause == .afterBatch, let judged = job.judged?.takeUnretainedValue() {
            index &+= UInt32(judged.judged - 1)
        }
        guard let place = events.nextPlace(slot: job.slot, index: index) else { return }
        emitted &+= 1
        events.append(
            JournalEntry(
                place: place, timestamp: job.timestamp, session: session, version: job.version, length: event.count),
            event.baseAddress)
    }

    @inline(never)
    private func appendCommands(of job: ExecutionJob, _ writers: UnsafeMutableBufferPointer<ReplyWriter>) {
        var substitutes: [UInt32: [UnsafeRawBufferPointer]] = [:]
        for writer in writers.indices where job.takesSubstitutes {
            var offset = 0
            while let (cause, bytes) = writers[writer].substitutes.event(at: &offset), let index = cause.index {
                substitutes[index, default: []] += bytes.isEmpty ? [] : [bytes]
            }
        }
        let batch = job.commands(job.payload, count: job.count, origins: job.origins)
        var all = batch.commands
        for number in 0..<job.count {
            guard let command = all.next() else { break }
            let index = job.origins.index(of: number)
            if !substitutes.isEmpty, let executed = substitutes[index] {
                for command in executed { append(command: command, at: index, session: 0, of: job) }
                continue
            }
            let session = job.origins.sessions?[job.origins.number(of: number)] ?? 0
            command.withUnsafeBytes { append(command: $0, at: index, session: session, of: job) }
        }
        commands.endBurst()
        commands.publish()
    }
    @inline(__always)
    private func append(command: UnsafeRawBufferPointer, at index: UInt32, session: UInt64, of job: ExecutionJob) {
        guard let place = commands.nextPlace(slot: job.slot, index: index) else { return }
        commands.append(
            JournalEntry(
                place: place, timestamp: job.timestamp, session: session, version: job.version, length: command.count),
            command.baseAddress)
    }

    /// Execution passes over a lost batch. The indexes of the slot's later commands are unknown, so the gap covers them too ◆.
    func noteLoss(in slot: UInt64) {
        for journal in [events, commands] where journal.last < .end(of: slot) {
            journal.append(JournalEntry(gapThrough: .end(of: slot)), nil)
            journal.publish()
        }
    }

    // MARK: Consumers

    /// Wakes the consumers that wait, if they have news.
    func turnEnded() {
        if events.outlet?.hasHanded == true { events.collectStored() }
        if commands.outlet?.hasHanded == true { commands.collectStored() }
        let forEvents = events.takeNews() && board.takeRequest(for: .events)
        let forCommands = commands.takeNews() && board.takeRequest(for: .commands)
        if forEvents || forCommands { wake() }
    }
    /// The verdict ends when a resync begins, and the journals are replaced later. Consumers are refused until then ◆.
    func tell(_ trust: StateTrust) {
        self.trust = trust
        if trust == .outvoted {
            hasSuspectEntries = true
            keeper?.forgetOrders()
        }
        board.post(isWithheld: trust == .unproven)
        board.post(isRefusing: hasSuspectEntries || trust == .doubted)
        for journal in [events, commands] { journal.publish() }
        wake()
    }
    /// Frees the memory and the files that nobody needs any more.
    func tidy() {
        events.tidy()
        commands.tidy()
    }

    // MARK: Snapshots

    /// For the snapshot that `recover` writes.
    func endEra(after slot: UInt64) { facts.eras.append(FeedFacts.Era(cluster: facts.cluster, lastSlot: slot)) }

    /// Replaces everything but older entries in files. The snapshot's entries follow.
    func restart(eras: [FeedFacts.Era], holds: [Hold], eventsAfter: FeedPlace, commandsAfter: FeedPlace) {
        board.post(passedTime: 0)
        self.holds.replace(by: holds)
        (facts.eras, facts.holds) = (eras, holds)
        // Before the entries, whose positions depend on the eras.
        board.post(facts)
        let isTrusted = !hasSuspectEntries && !isDistrusted
        if !isTrusted { board.archive?.voidChanges() }
        keeper?.restart()
        events.restart(after: eventsAfter, isTrusted: isTrusted)
        commands.restart(after: commandsAfter, isTrusted: isTrusted)
        (hasSuspectEntries, isDistrusted) = (false, false)
        board.post(isRefusing: trust >= .doubted)
    }
}
