// How often runs met what they are there to meet: printed, and watched by the soak.
import TriremeCore

/// Counts of one run, or of many together.
package struct Situations: Sendable {
    package var elections = 0
    package var handOvers = 0
    package var crashes = 0
    package var crashesOfAll = 0
    package var refusedStarts = 0
    package var tornWrites = 0
    package var lostWrites = 0
    package var repairs = 0
    package var snapshots = 0
    package var restores = 0
    package var carriedSegments = 0
    package var catchUps = 0
    package var stranded = 0
    /// Snapshots that were fetched from others and taken over.
    package var installs = 0
    /// Replicas whose snapshots had become unreadable.
    package var lostSnapshots = 0
    package var partitions = 0
    package var batches = 0
    package var executed = 0
    package var acknowledged = 0
    /// Commands that a port had taken, and that got no reply.
    package var refusedCommands = 0
    package var unknownOutcomes = 0
    /// Batches of which more copies than a quorum's were wanted.
    package var heldAnswers = 0
    package var slots = 0
    package var reads = ReadCounts()
    package var sessions = SessionCounts()
    package var emptyBatches = 0
    // Of bad disks: sectors that rotted, writes that went astray, crashes that forgot; starts that knew it, starts to which others
    // told it; batches found damaged, and mended.
    package var rots = 0
    package var strayWrites = 0
    package var forgotten = 0
    package var forgetful = 0
    package var exposures = 0
    /// Disks that were replaced by empty ones, and replicas that the others readmitted after they had forgotten something.
    package var replacedDisks = 0
    package var readmissions = 0
    /// Stops of the whole cluster for days, states that changed without a command, and the resyncs that followed.
    package var longStops = 0
    package var changedStates = 0
    package var resyncs = 0
    package var damagedBatches = 0
    package var mendedBatches = 0
    // What the faults of the wide mix did.
    package var failedWrites = 0
    package var failedReads = 0
    package var shortWrites = 0
    package var fullWrites = 0
    package var endedByDisk = 0
    package var memoryFlips = 0
    package var endedByFlip = 0
    package var flippedDatagrams = 0
    package var refusedDatagrams = 0
    package var replayed = 0
    package var replayedFormer = 0
    package var encryption: EncryptionCounts = EncryptionCounts()
    package var changes: ChangeCounts = ChangeCounts()
    package var shards: ShardCounts = ShardCounts()
    package var transfers: TransferCounts = TransferCounts()
    package var lost = 0
    // Of what lasts for a whole run: runs by circumstance; starts with other settings than before, and batches larger than a receiver's
    // buffers; replicas that went through more lives without a snapshot than generations are kept.
    package var circumstances = [Int](repeating: 0, count: Circumstance.allCases.count)
    package var changedSettings = 0
    /// Slots that raised what a cluster speaks or executes, and programs that were too old for what they found.
    package var raises = 0
    /// Changes of the members.
    package var epochs = 0
    /// Machines that ended because an entry refused them; turns of processes that thawed beside a successor, and how many of those ended.
    package var evictions = 0
    package var thawedTurns = 0
    package var thawedEnds = 0
    /// Batches that members passed on along a ring.
    package var passedOn = 0
    package var refusedVersions = 0
    package var refusedBuilds: Int = 0
    package var compressedBatches: Int = 0
    package var tooLarge = 0
    package var outlasted = 0
    package var fullOverwrites = 0
    package var unreadable = 0
    package var damagedSegments = 0
    package var readsBesideWrites = 0
    package var earlyElections = 0
    package var strange = 0
    package var swallowed = 0
    package var slowCommands = 0
    package var duplicated = 0
    package var overflowed = 0
    /// Runs in which a quorum healed first and made progress by itself.
    package var quorumsAlone = 0
    /// Registers of which the search found an order by itself.
    package var searched = 0
    /// Faults that were carried out, by kind.
    package var faults = [Int](repeating: 0, count: Fault.allCases.count)
    /// Runs that were excused from something, in all and by reason.
    package var excusedRuns: Int = 0
    package var excuses: [Excuse: Int] = [:]
    /// Clusters that have sent a packet.
    package var packetRuns: Int = 0
    /// How often a cluster came back under a lasting load.
    package var recoveries: Int = 0
    package var repeatedPackets: Int = 0
    /// Of fast rounds.
    package var fast = FastCounts()
    /// Sequencers of fast rounds that crashed, or were cut off, while a slot with votes for two entries was undecided.
    package var lostInCollisions = 0
    /// Runs by the form of their quorums, and those whose `QF` are more than a number.
    package var forms = [Int](repeating: 0, count: RandomQuorums.Form.allCases.count)
    package var ruledFast = 0
    package init() {}

    /// What must happen in any soak.
    package nonisolated(unsafe) static let wanted: [(name: String, count: WritableKeyPath<Situations, Int>)] = [
        ("elections", \.elections), ("hand-overs", \.handOvers), ("crashes", \.crashes),
        ("crashes of all", \.crashesOfAll), ("stops while starting", \.refusedStarts), ("torn writes", \.tornWrites),
        ("lost writes", \.lostWrites), ("repairs", \.repairs), ("snapshots", \.snapshots), ("restored", \.restores),
        ("carried segments", \.carriedSegments), ("catch-ups", \.catchUps), ("snapshots needed", \.stranded),
        ("snapshots fetched", \.installs), ("snapshots lost", \.lostSnapshots), ("partitions", \.partitions),
        ("rot", \.rots), ("stray writes", \.strayWrites), ("forgotten", \.forgotten),
        ("damaged batches", \.damagedBatches), ("batches repaired", \.mendedBatches),
        ("non-voting starts", \.forgetful),
        ("exposed by others", \.exposures),
        ("datagrams lost", \.lost), ("duplicated", \.duplicated), ("without room", \.overflowed),
        ("flipped", \.flippedDatagrams), ("refused", \.refusedDatagrams), ("replayed", \.replayed),
        ("of former incarnations", \.replayedFormer), ("failed writes", \.failedWrites),
        ("failed reads", \.failedReads),
        ("short writes", \.shortWrites), ("writes to a full disk", \.fullWrites), ("ended by the disk", \.endedByDisk),
        ("memory flips", \.memoryFlips), ("ended by one", \.endedByFlip), ("quorums alone", \.quorumsAlone),
        ("registers searched", \.searched), ("batches", \.batches), ("slots", \.slots), ("executed", \.executed),
        ("acknowledged", \.acknowledged), ("held for copies", \.heldAnswers),
        ("reads by a round", \.reads.byRound), ("reads by a batch", \.reads.byBatch),
        ("reads at a position", \.reads.atLeast), ("local reads", \.reads.local),
        ("runs with packets", \.packetRuns), ("recoveries under load", \.recoveries),
    ]
    /// Of runs that are under a circumstance, which those of the standard mix are not.
    package nonisolated(unsafe) static let ofCircumstances: [(name: String, count: WritableKeyPath<Situations, Int>)] =
        [
            ("replaced disks", \.replacedDisks), ("readmissions", \.readmissions), ("long stops", \.longStops),
            ("changed states", \.changedStates),
            ("resyncs", \.resyncs), ("new epochs", \.epochs),
            ("evictions", \.evictions), ("turns after a thaw", \.thawedTurns), ("ended after a thaw", \.thawedEnds),
            ("batches passed on", \.passedOn),
            ("starts with changed settings", \.changedSettings),
            ("raised versions", \.raises), ("releases too old", \.refusedVersions),
            ("eighteen incarnations without a snapshot", \.outlasted), ("overwrites of a full disk", \.fullOverwrites),
            ("unreadable sectors read", \.unreadable), ("reads of bad disks beside writes", \.readsBesideWrites),
            ("damaged segments given up", \.damagedSegments),
            ("elections before the first command", \.earlyElections), ("datagrams of unknown senders", \.strange),
            ("datagrams that a path did not carry", \.swallowed), ("slow commands", \.slowCommands),
            ("commands refused", \.refusedCommands), ("unknown outcomes", \.unknownOutcomes),
            ("reads refused", \.reads.refused), ("reads repeated for time", \.reads.repeated),
            ("reads skipped by a snapshot", \.reads.skipped), ("reads across an epoch", \.reads.acrossEpochs),
            ("empty batches", \.emptyBatches),
        ]
    /// Of the retrying mix.
    package nonisolated(unsafe) static let ofSessions: [(name: String, count: WritableKeyPath<Situations, Int>)] = [
        ("commands of callers", \.sessions.executed), ("retries elsewhere", \.sessions.retries),
        ("repeated replies", \.sessions.duplicates), ("dropped replies", \.sessions.droppedReplies),
        ("retired numbers", \.sessions.retiredNumbers), ("past a deadline", \.sessions.expiredCommands),
        ("sessions expired", \.sessions.expiredSessions), ("sessions closed", \.sessions.closedSessions),
        ("told of an ended session", \.sessions.tooLate), ("too many sessions", \.sessions.tooMany),
        ("timers", \.sessions.timers),
        ("large commands", \.sessions.largeCommands), ("restored between pieces", \.sessions.restoredPieces),
        ("restored with sessions", \.sessions.restoredSessions),
    ]
    /// Of the encrypted mix.
    package nonisolated(unsafe) static let ofEncryption: [(name: String, count: WritableKeyPath<Situations, Int>)] = [
        ("decrypted", \.encryption.decrypted), ("packets decrypted", \.encryption.packets),
        ("replays refused", \.encryption.replays),
        ("of unknown starts", \.encryption.unknownStarts), ("changed", \.encryption.changed),
        ("forged", \.encryption.forged),
        ("switched on", \.encryption.switches), ("rotations", \.encryption.rotations),
    ]
    /// Of the compressed mix.
    package nonisolated(unsafe) static let ofCompression: [(name: String, count: WritableKeyPath<Situations, Int>)] = [
        ("compressed batches", \.compressedBatches), ("builds without LZ4 refused", \.refusedBuilds),
    ]
    /// Of the changing mix.
    package nonisolated(unsafe) static let ofChanges: [(name: String, count: WritableKeyPath<Situations, Int>)] = [
        ("voters added", \.changes.addedVoters), ("learners added", \.changes.addedLearners),
        ("witnesses added", \.changes.addedWitnesses), ("numbers used again", \.changes.reusedNumbers),
        ("promotions", \.changes.promotions), ("demotions", \.changes.demotions), ("removals", \.changes.removals),
        ("sequencers removed", \.changes.removedSequencers), ("removed while down", \.changes.removedWhileDown),
        ("new quorum sizes", \.changes.newSizes), ("new quorum rules", \.changes.newRules),
        ("grown from one", \.changes.grownFromOne), ("runs with no founder left", \.changes.runsWithoutFounders),
        ("exits after removal", \.changes.removedExits), ("starts after removal", \.changes.removedStarts),
        ("removed beside a successor", \.changes.removedBesideSuccessor),
        ("starts with a later file", \.changes.startsWithLaterFile),
        ("witnesses elected", \.changes.witnessElections),
        ("snapshots copied by witnesses", \.changes.witnessSnapshots),
        ("repeated packets", \.repeatedPackets),
    ]
    /// Of the sharded mix.
    package nonisolated(unsafe) static let ofShards: [(name: String, count: WritableKeyPath<Situations, Int>)] = [
        ("merged entries", \.shards.delivered), ("equal times", \.shards.ties),
        ("empty batches of subscribers", \.shards.emptyBatches), ("resumes", \.shards.resumes),
        ("resumes during a restore", \.shards.resumesInRestore), ("changes of replica", \.shards.replicaChanges),
        ("positions gone", \.shards.trimmed), ("gaps accepted", \.shards.acceptedGaps),
        ("clock steps", \.shards.clockSteps), ("shards a day ahead", \.shards.daysAhead),
    ]

    package mutating func add(_ other: Situations) {
        let ofMixes =
            Self.ofSessions + Self.ofEncryption + Self.ofCompression + Self.ofChanges + Self.ofShards + Self.ofTransfers
        for (_, count) in Self.wanted + Self.ofCircumstances + ofMixes {
            self[keyPath: count] += other[keyPath: count]
        }
        for i in faults.indices { faults[i] += other.faults[i] }
        excusedRuns += other.excusedRuns
        excuses.merge(other.excuses, uniquingKeysWith: +)
        shards.excused += other.shards.excused
        fast.add(other.fast)
        lostInCollisions += other.lostInCollisions
        for i in forms.indices { forms[i] += other.forms[i] }
        ruledFast += other.ruledFast
        for i in circumstances.indices { circumstances[i] += other.circumstances[i] }
    }

    /// What of it never happened. Faults and disks of the wide mix are not asked of the standard one, fast rounds and quorums of every
    /// form of the mixed one alone.
    package func missing(of mixes: [Mix]) -> [String] {
        let faults = mixes == [.standard] ? Fault.standard : Fault.allCases
        var none = Self.wanted.filter { self[keyPath: $0.count] == 0 }.map(\.name)
        if mixes != [.standard] {
            none += Self.ofCircumstances.filter { self[keyPath: $0.count] == 0 }.map(\.name)
            none += Circumstance.allCases.filter { circumstances[$0.index] == 0 }.map { "runs under \($0)" }
        }
        if mixes.contains(.retrying) { none += Self.ofSessions.filter { self[keyPath: $0.count] == 0 }.map(\.name) }
        if mixes.contains(.encrypted) { none += Self.ofEncryption.filter { self[keyPath: $0.count] == 0 }.map(\.name) }
        if mixes.contains(.compressed) {
            none += Self.ofCompression.filter { self[keyPath: $0.count] == 0 }.map(\.name)
        }
        if mixes.contains(.changing) { none += Self.ofChanges.filter { self[keyPath: $0.count] == 0 }.map(\.name) }
        if mixes.contains(.sharded) { none += Self.ofShards.filter { self[keyPath: $0.count] == 0 }.map(\.name) }
        if mixes.contains(.transfers) { none += Self.ofTransfers.filter { self[keyPath: $0.count] == 0 }.map(\.name) }
        if mixes.contains(.combined) { none += FastCounts.later.filter { fast[keyPath: $0.count] == 0 }.map(\.name) }
        if mixes.contains(.mixed) {
            none += (fastRounds + systems).filter { $0.count == 0 }.map(\.name)
        }
        return none + faults.filter { self.faults[$0.rawValue] == 0 }.map { "fault \($0)" }
    }
    private var fastRounds: [(name: String, count: Int)] {
        FastCounts.all.map { ($0.name, Int(fast[keyPath: $0.count])) }
            + [("sequencers lost in collisions", lostInCollisions)]
    }
    private var systems: [(name: String, count: Int)] {
        RandomQuorums.Form.allCases.map { ("\($0) quorums", forms[$0.rawValue]) } + [("QF by a rule", ruledFast)]
    }
    /// All counts, in lines of about a hundred characters.
    package var lines: [String] {
        let counts = Self.wanted.map { "\($0.name) \(self[keyPath: $0.count])" }
        let faults = Fault.allCases.map { "\($0) \(self.faults[$0.rawValue])" }
        let excuses =
            ["runs \(excusedRuns)"] + Excuse.allCases.map { "\($0.rawValue) \(self.excuses[$0] ?? 0)" }
            + ["subscribers of a stopped shard \(shards.excused)"]
        let ofSessions = Self.ofSessions.map { "\($0.name) \(self[keyPath: $0.count])" }
        let ofEncryption = Self.ofEncryption.map { "\($0.name) \(self[keyPath: $0.count])" }
        let ofCompression = Self.ofCompression.map { "\($0.name) \(self[keyPath: $0.count])" }
        let ofChanges = Self.ofChanges.map { "\($0.name) \(self[keyPath: $0.count])" }
        let ofShards = Self.ofShards.map { "\($0.name) \(self[keyPath: $0.count])" }
        let last =
            Self.wrapped("sessions:", ofSessions) + Self.wrapped("encryption:", ofEncryption)
            + Self.wrapped("compression:", ofCompression) + Self.wrapped("members:", ofChanges)
            + Self.wrapped("shards:", ofShards)
            + Self.wrapped("transfers:", Self.ofTransfers.map { "\($0.name) \(self[keyPath: $0.count])" })
            + Self.wrapped("faults:", faults) + Self.wrapped("excused:", excuses)
        return Self.wrapped("situations:", counts)
            + Self.wrapped(
                "fast rounds:",
                fastRounds.map { "\($0.name) \($0.count)" }
                    + FastCounts.later.map { "\($0.name) \(fast[keyPath: $0.count])" })
            + Self.wrapped("runs with:", systems.map { "\($0.name) \($0.count)" })
            + Self.wrapped("runs under:", Circumstance.allCases.map { "\($0) \(circumstances[$0.index])" })
            + Self.wrapped("which met:", Self.ofCircumstances.map { "\($0.name) \(self[keyPath: $0.count])" })
            + last
    }
    private static func wrapped(_ head: String, _ parts: [String]) -> [String] {
        var lines = [head]
        for (i, part) in parts.enumerated() {
            let text = " " + part + (i + 1 < parts.count ? "," : "")
            if lines[lines.count - 1].count + text.count > 118 { lines.append(" ") }
            lines[lines.count - 1] += text
        }
        return lines
    }
}
