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
    private var table: SchemaTable = SchemaTable()
    private var memory: SchemaMemory?
    private var objection: String?
    private(set) var doubtsState: Bool = false
    private var (hasCaughtUp, hasRestored): (Bool, Bool) = (false, false)
    /// It has executed commands while it knew no schema.
    @exclusivity(unchecked) private var hasGuessed: Bool = false
    /// Set where a valid command may not decode.
    @exclusivity(unchecked) private var watched: SchemaRules?
    @exclusivity(unchecked) private var isUnruled: Bool
    @exclusivity(unchecked) private var versionLimit: Int = .max
    /// The service's version, as the order has raised it.
    @exclusivity(unchecked) var raisedVersion: Int = 1
    /// Returns when no thread executes.
    var drain: () -> Void = {}

    init(_ state: StateMachines, _ settings: SchemaSettings) {
        (followers, self.settings, memory) = (state.followers, settings, settings.memory)
        board = settings.board ?? state.types.map(SchemaBoard.init)
        isUnruled = memory?.first == nil
        let digest = followers.reduce(0) { $0 &+ $1.initialDigest }
        proposer = board.map {
            SchemaProposer($0.types.schema, initialDigest: digest, cluster: settings.cluster, tell: settings.tell)
        }
        if let memory { board?.post(memory.latest) }
        obey(nil)
    }

    /// The version that is executed.
    var version: Int { min(raisedVersion, versionLimit) }
    var isTyped: Bool { board != nil }
    var report: SchemaReport {
        var report = SchemaReport()
        (report.edition, report.version) = (UInt64(memory?.latest.number ?? 0), UInt64(memory?.latest.version ?? 0))
        report.awaitedMembers = proposer?.awaitedMembers ?? 0
        report.uncheckedClients = UInt64(clamping: board?.uncheckedClients ?? 0)
        return report
    }

    // MARK: Execution

    /// Returns whether the program can execute the batch. Otherwise the replica ends before it, since the others execute it ◆.
    @inline(__always) func admits(_ job: ExecutionJob) -> Bool {
        if isUnruled, job.count > 0 { hasGuessed = true }
        return watched == nil || decodesAll(of: job)
    }
    private func decodesAll(of job: ExecutionJob) -> Bool {
        let batch = job.commands(job.payload, count: job.count, origins: job.origins)
        var commands = batch.commands
        while let command = commands.next() {
            guard let path = command.withUnsafeBytes({ watched?.obstacle(to: $0) }) else { continue }
            objection =
                "slot \(job.slot) has a valid command with \(path), which this program has removed: start the program that has it, "
                + "and remove it when every member has a later snapshot"
            return false
        }
        return true
    }

    func takeObjection() -> String? { objection.take() }

    func take(note bytes: UnsafeRawBufferPointer, of batch: BatchDescriptor) {
        guard let note = SchemaNote.wire.value(from: bytes) else { return }
        let before = table.edition?.number
        table.take(note, from: batch.lane, start: batch.generation, version: version)
        proposer?.noteChange()
        guard let edition = table.edition, edition.number != before else { return }
        if let reason = refusal(under: edition) {
            objection = reason
            return
        }
        drain()
        obey(edition)
        if edition.number == 1, hasGuessed, !hasCaughtUp,
            hasRestored && memory?.hasGuessed == true || rules(beforeFirst: edition)?.changesExecution == true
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
                edition.schema.map { own.misfit(in: $0, version: edition.version, isLatest: hasCaughtUp) }
                ?? "this release cannot read that schema: start the newer release here"
        }
        if reason == nil, !hasRestored, let digest = edition.initialDigest, digest != proposer?.initialDigest {
            reason =
                "its initial state is another one: keep that, begin new fields with zero, and set them by a command"
        }
        return reason.map { "the service does not fit the cluster's schema, since \($0)" }
    }

    private func rules(under schema: ServiceSchema?) -> SchemaRules? {
        schema.flatMap { inForce in board.map { SchemaRules(of: $0.types.schema, under: inForce) } }
    }
    /// No case was retired then ◆.
    private func rules(beforeFirst first: SchemaEdition?) -> SchemaRules? {
        rules(under: first?.schema?.withRetiredCases)
    }

    /// - Parameter edition: `nil` before the first one.
    private func obey(_ edition: SchemaEdition?) {
        let rules = edition == nil ? rules(beforeFirst: memory?.first) : rules(under: edition?.schema)
        for follower in followers { follower.obey(rules) }
        (watched, isUnruled) = (rules?.lacksCases == true ? rules : nil, edition ?? memory?.first == nil)
        versionLimit = edition?.version ?? .max
    }

    private func remember(_ edition: SchemaEdition, first: SchemaEdition?) {
        let isNews = edition.number >= memory?.latest.number ?? 0 && edition != memory?.latest
        let next = SchemaMemory(first: first, latest: isNews ? edition : memory?.latest ?? edition)
        if exchange(&memory, with: next) != next { settings.remember(next) }
        guard isNews else { return }
        board?.post(edition)
        settings.tell(.info("schema: edition \(edition.number) of the service's types is in force"))
    }

    // MARK: Snapshots

    var snapshotBytes: [UInt8] { table.bytes }

    /// No thread executes. It throws before the state machine has read anything.
    func restore(_ bytes: [UInt8]) throws {
        struct Misfit: Error, CustomStringConvertible { let description: String }
        guard let restored = SchemaTable(bytes) else { throw SnapshotError.malformed("its schema is not whole") }
        (table, hasRestored) = (restored, true)
        proposer?.noteChange()
        if let reason = table.edition.flatMap(refusal) { throw Misfit(description: reason) }
        obey(table.edition)
        // This program may have written the snapshot, after a guess.
        (hasGuessed, doubtsState) = (isUnruled, false)
        if let edition = table.edition { remember(edition, first: memory?.first) }
    }
}
