// Holds one replica's program to the schema in force, and offers that program's types (PROTOCOL §21). The reactor's thread.
import TriremeCore
import TriremeRuntime
import TriremeSchema
import TriremeStateMachine

/// How a host keeps the schema beyond its own life, and shares it.
package struct SchemaSettings {
    package var memory: SchemaMemory?
    package var cluster: UInt64 = 0
    /// `nil`: the host makes one.
    package var board: SchemaBoard?
    /// Stores the memory before anything is executed under a new schema.
    package var remember: (SchemaMemory) -> Void = { _ in }
    package var tell: (LogLine) -> Void = { _ in }
    package var provesSnapshots: Bool = false
    package var acceptsLossyRestore: Bool = false

    package init() {}
}

final class SchemaWarden: SchemaKeeper {
    static var untyped: String {
        "its state machine is no typed service: start a ReplicatedService, or pass on schemaLink"
    }

    private let followers: [any SchemaFollower]
    private let board: SchemaBoard?
    private let settings: SchemaSettings
    private var proposer: SchemaProposer?
    @exclusivity(unchecked) private var table: SchemaTable = SchemaTable()
    private var memory: SchemaMemory?
    private var objection: String?
    private(set) var doubtsState: Bool = false
    private var (hasCaughtUp, hasRestored): (Bool, Bool) = (false, false)
    /// It has executed commands while it knew no schema.
    @exclusivity(unchecked) private var hasGuessed: Bool = false
    @exclusivity(unchecked) private var limits: ReplayLimits
    @exclusivity(unchecked) private(set) var obstacle: String?
    @exclusivity(unchecked) private var migrator: Migrator
    /// See ``SchemaTable/isInherited(by:)``.
    @exclusivity(unchecked) private var isInherited: Bool = false
    /// Whether the program would end if the inherited edition stayed.
    private var needsOwnEdition: Bool = false
    /// Sessions keep the replies up to this slot in another program's types.
    private(set) var foreignRepliesThrough: UInt64 = 0
    /// Of the durable snapshot.
    var snapshotVersion: Int = 1
    /// Whether ``Versions/historyLevel`` is in force. No thread executes while it changes.
    @exclusivity(unchecked) var hasHistoryLevel: Bool = false { didSet { obey(table.edition) } }
    var holdsUpgrades: Bool = false { didSet { proposer?.holds = holdsUpgrades } }
    @exclusivity(unchecked) private var isUnruled: Bool
    @exclusivity(unchecked) private var versionLimit: Int = .max
    /// The service's version, as the order has raised it.
    @exclusivity(unchecked) var raisedVersion: Int = 1
    /// Returns when no thread executes.
    var drain: () -> Void = {}
    /// Makes the calls of a migration, once no thread executes.
    var migrating: (() -> Void) -> Void = { $0() }

    init(_ state: StateMachines, _ settings: SchemaSettings) {
        (followers, self.settings, memory) = (state.followers, settings, settings.memory)
        board = settings.board ?? SchemaBoard(of: state)
        isUnruled = settings.memory?.first == nil
        (limits, migrator) = (ReplayLimits(oldestVersion: state.oldestVersion), Migrator(state))
        let digest = followers.reduce(0) { $0 &+ $1.initialDigest }
        proposer = board.map {
            SchemaProposer($0.types.schema, initialDigest: digest, cluster: settings.cluster, tell: settings.tell)
        }
        if let memory { board?.post(memory.latest) }
        limits.lacksStart = beginsOtherwise(than: memory?.latest) && mayBeginOtherwise
        var terms = ServiceTerms()
        (terms.provesSnapshots, terms.acceptsLossyRestore) = (settings.provesSnapshots, settings.acceptsLossyRestore)
        terms.warn = { settings.tell(.warning($0)) }
        for follower in followers { follower.terms = terms }
        obey(nil)
    }

    /// The version that is executed.
    var version: Int { table.versionBeforeMigration ?? allowedVersion }
    private var allowedVersion: Int { min(raisedVersion, versionLimit) }
    var needsRecentSnapshot: Bool {
        limits.oldestVersion > 1 || board?.types.schema.hasRetired(in: [.structure, .enumeration]) == true
    }
    var hasLimits: Bool { isTyped || limits.oldestVersion > 1 }
    /// A restored cluster is about to adopt a later version. No timer fires before that, since the backup's code may be gone ◆.
    var isPaused: Bool { isInherited && hasHistoryLevel && raisedVersion > versionLimit }

    var unfitness: String? {
        guard version < limits.oldestVersion || isInherited && needsOwnEdition else { return nil }
        return "the service does not fit the cluster, since "
            + (ReplayLimits.misfit(oldestVersion: limits.oldestVersion, inForce: version)
                ?? "the backup's types are still in force: start the same program on every member")
    }
    var isTyped: Bool { board != nil }
    var report: SchemaReport {
        var report = SchemaReport()
        (report.edition, report.version) = (UInt64(memory?.latest.number ?? 0), UInt64(memory?.latest.version ?? 0))
        if let waiting = table.versionBeforeMigration { report.version = UInt64(waiting) }
        (report.oldestNeededVersion, report.holdsUpgrades) = (UInt64(snapshotVersion), holdsUpgrades)
        report.awaitedMembers = proposer?.awaitedMembers ?? 0
        report.uncheckedClients = UInt64(clamping: board?.uncheckedClients ?? 0)
        return report
    }

    // MARK: Execution

    /// Returns whether the program can execute the batch. Otherwise ``obstacle`` says why not.
    @inline(__always) func admits(_ job: ExecutionJob, isTimerDue: @autoclosure () -> Bool) -> Bool {
        if isUnruled, job.count > 0 { hasGuessed = true }
        guard isInherited || limits.mayRefuse(version: job.version) else { return true }
        if isInherited, hasHistoryLevel, job.count > 0 {
            table.claim(for: settings.cluster, hasInherited: false)
            followInheritance()
        }
        obstacle = obstacle ?? limits.obstacle(to: job, isTimerDue: isTimerDue())
        return obstacle == nil
    }

    private func followInheritance() {
        guard exchange(&isInherited, with: table.isInherited(by: settings.cluster)), !isInherited else { return }
        proposer?.noteChange()
        if hasCaughtUp { noteCaughtUp() }
    }

    func endSlot() { migrate(to: allowedVersion, waitsForVotes: true) }

    func migrate(to target: Int, waitsForVotes: Bool) {
        guard migrator.version < target else { return }
        migrating {
            objection =
                migrator.advance(to: target, waitsForVotes: waitsForVotes) { settings.tell(.info($0)) } ?? objection
        }
        table.versionBeforeMigration = migrator.version < target ? migrator.version : nil
    }

    func takeObjection() -> String? { objection.take() }

    func take(note bytes: UnsafeRawBufferPointer, of batch: BatchDescriptor) {
        guard let note = SchemaNote.wire.value(from: bytes) else { return }
        let before = table.edition?.number
        if hasHistoryLevel { table.claim(for: settings.cluster, hasInherited: isInherited) }
        table.take(note, from: batch.lane, start: batch.generation, version: allowedVersion)
        followInheritance()
        proposer?.noteChange()
        guard let edition = table.edition, edition.number != before else { return }
        if let reason = refusal(under: edition) {
            objection = reason
            return
        }
        drain()
        obey(edition)
        limits.lacksStart = beginsOtherwise(than: edition) && mayBeginOtherwise
        if !limits.lacksStart { endSlot() }
        if edition.number == 1, hasGuessed, !hasCaughtUp,
            limits.lacksStart || hasRestored && memory?.hasGuessed == true
                || rules(beforeFirst: edition)?.changesExecution == true
        {
            doubtsState = true
            return rememberGuess(under: edition)
        }
        remember(edition, first: edition.number == 1 ? edition : memory?.first)
    }

    func noteCaughtUp() {
        hasCaughtUp = true
        if let reason = table.edition.flatMap(misfit) { objection = reason }
    }

    func nextNote(_ starts: MemberStarts, bytesMaximum: Int) -> [UInt8]? {
        proposer?.next(table, starts, bytesMaximum: bytesMaximum).map(SchemaNote.wire.encode)
    }

    /// The next start then compares its program with the schema, and not with this program.
    private func refusal(under edition: SchemaEdition) -> String? {
        guard let reason = misfit(in: edition) else { return nil }
        if memory == nil { rememberGuess(under: edition) }
        return reason
    }

    private func rememberGuess(under edition: SchemaEdition) {
        settings.remember(SchemaMemory(first: nil, latest: memory?.latest ?? edition, hasGuessed: hasGuessed))
    }

    private func misfit(in edition: SchemaEdition) -> String? {
        // The start has compared the program with a later one.
        guard edition.number >= memory?.latest.number ?? 0 else {
            return edition.schema.flatMap { board?.types.schema.conflict(replaying: $0) }.map {
                "the log has commands of earlier types, and \($0); or start the former program, and take a snapshot first"
            }
        }
        var reason: String? = Self.untyped
        if let own = board?.types.schema {
            reason =
                edition.schema.map { misfit(of: own, in: $0, version: edition.version) }
                ?? "this release cannot read that schema: start the newer release here"
        }
        if reason == nil, beginsOtherwise(than: edition), !mayBeginOtherwise {
            reason =
                "its initial state is another one: keep that, begin new fields with zero, and set them by a command"
        }
        return reason.map { "the service does not fit the cluster's schema, since \($0)" }
    }

    /// An edition that a member meets on its way to the latest one only has to decode.
    private func misfit(of own: ServiceSchema, in inForce: ServiceSchema, version: Int) -> String? {
        guard !hasCaughtUp || isInherited else { return own.refusal(ofUpgradeFrom: inForce, version: version) }
        let keepsMeaning: Bool = isInherited && !settings.acceptsLossyRestore
        return own.misfit(in: inForce, version: version, isLatest: false)
            ?? (keepsMeaning ? SchemaChange(to: own, from: inForce, in: .restore).refusal : nil)
    }

    private func fitsAsLatest(_ edition: SchemaEdition) -> Bool {
        edition.version >= limits.oldestVersion
            && edition.schema.flatMap { board?.types.schema.refusal(ofUpgradeFrom: $0, version: edition.version) }
                == nil
    }

    private func beginsOtherwise(than edition: SchemaEdition?) -> Bool {
        !hasRestored && edition?.initialDigest.map { $0 != proposer?.initialDigest } == true
    }
    /// A program that has given up a field or a version has no use for the cluster's first slots.
    private var mayBeginOtherwise: Bool { limits.oldestVersion > 1 || board?.types.schema.hasRetiredFields == true }

    private func rules(under schema: ServiceSchema?) -> SchemaRules? {
        schema.flatMap { inForce in
            board.map { SchemaRules(of: $0.types.schema, under: inForce, keepsRetiredValues: hasHistoryLevel) }
        }
    }
    /// No case was retired then ◆.
    private func rules(beforeFirst first: SchemaEdition?) -> SchemaRules? {
        rules(under: first?.schema?.withRetiredCases)
    }

    /// - Parameter edition: `nil` before the first one.
    private func obey(_ edition: SchemaEdition?) {
        let rules = edition == nil ? rules(beforeFirst: memory?.first) : rules(under: edition?.schema)
        for follower in followers { follower.obey(rules) }
        (limits.rules, isUnruled) = (rules?.lacksCases == true ? rules : nil, edition ?? memory?.first == nil)
        versionLimit = edition?.version ?? .max
    }

    private func remember(_ edition: SchemaEdition, first: SchemaEdition?) {
        // The next start would refuse this program for an edition that the cluster has left, or is about to leave.
        guard edition.number < memory?.latest.number ?? 0 || fitsAsLatest(edition) else { return }
        let isNews = edition.number >= memory?.latest.number ?? 0 && edition != memory?.latest
        let next = SchemaMemory(first: first, latest: isNews ? edition : memory?.latest ?? edition)
        if exchange(&memory, with: next) != next { settings.remember(next) }
        guard isNews else { return }
        board?.post(edition)
        settings.tell(.info("schema: edition \(edition.number) of the service's types is in force"))
    }

    // MARK: Snapshots

    /// The oldest version that execution needs from here on. An open vote commits under its own.
    func neededVersion() -> Int {
        guard isTyped, version > 1 else { return version }
        drain()
        return followers.compactMap(\.oldestOpenVote).reduce(version, min)
    }

    var snapshotBytes: [UInt8] {
        var table = table
        table.replies = board.flatMap {
            hasHistoryLevel
                ? ReplyOrigin(
                    writer: $0.types.schema.stored, edition: table.edition, foreignThrough: foreignRepliesThrough) : nil
        }
        return table.bytes
    }

    /// No thread executes. It throws before the state machine has read anything.
    func restore(_ bytes: [UInt8], slot: UInt64) throws {
        struct Misfit: Error, CustomStringConvertible { let description: String }
        guard let restored = SchemaTable(bytes) else { throw SnapshotError.malformed("its schema is not whole") }
        (table, hasRestored, obstacle, limits.lacksStart) = (restored, true, nil, false)
        isInherited = table.isInherited(by: settings.cluster)
        needsOwnEdition = isInherited && table.edition.map(fitsAsLatest) == false
        for follower in followers { follower.terms.isBackup = isInherited }
        foreignRepliesThrough =
            board.map {
                ReplyOrigin.foreignThrough(for: $0.types.schema, in: table, slot: slot, namesWriter: hasHistoryLevel)
            } ?? 0
        proposer?.noteChange()
        if let reason = table.edition.flatMap(refusal) { throw Misfit(description: reason) }
        obey(table.edition)
        migrator.noteRestore(version: version, isWaiting: table.versionBeforeMigration != nil)
        // This program may have written the snapshot, after a guess.
        (hasGuessed, doubtsState) = (isUnruled, false)
        if let edition = table.edition { remember(edition, first: memory?.first) }
    }
}
