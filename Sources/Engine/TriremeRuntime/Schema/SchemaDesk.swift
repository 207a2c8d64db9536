// When a replica of a typed service may order notes, and when its clients' commands (PROTOCOL §21). The reactor's thread.
import TriremeCore

struct SchemaDesk {
    /// How long the first commands wait for a first schema that is about to come.
    private static var adoptionNanoseconds: UInt64 { 500_000_000 }
    /// How long a program waits for its versions and types, where it cannot serve without them.
    private static var unfitNanoseconds: UInt64 { 10_000_000_000 }
    static var doubt: String {
        "a program with other types than the first schema's has executed the log's first commands here"
    }

    let keeper: (any SchemaKeeper)?
    let isTyped: Bool
    let hasLimits: Bool
    private var awaitsFirstEdition: Bool
    /// A replica that knows no schema may have types that the others would misread. It finds that out when it catches up ◆.
    private(set) var holdsCommands: Bool
    /// What was decided when this replica first heard a quorum, and when it had executed that.
    private var target: UInt64?
    private var caughtUpAt: UInt64?

    init(_ keeper: (any SchemaKeeper)?) {
        (self.keeper, isTyped) = (keeper, keeper?.isTyped == true)
        (hasLimits, awaitsFirstEdition) = (keeper?.hasLimits == true, isTyped && keeper?.report.edition == 0)
        holdsCommands = awaitsFirstEdition || keeper?.unfitness != nil
    }

    var hasCaughtUp: Bool { caughtUpAt != nil }
    var holdsReads: Bool { hasLimits && keeper?.unfitness != nil }

    /// Why the replica must end.
    func takeObjection(now: UInt64) -> String? {
        if let objection = keeper?.takeObjection() { return objection }
        guard holdsCommands, let caughtUpAt, now - caughtUpAt > Self.unfitNanoseconds else { return nil }
        return keeper?.unfitness
    }

    /// - Parameter isInTouch: whether a quorum is heard, and execution waits for no snapshot.
    mutating func review(core: borrowing ReplicaCore, isInTouch: @autoclosure () -> Bool, now: UInt64) {
        defer { holdsCommands = awaitsFirstEdition || keeper?.unfitness != nil }
        if caughtUpAt == nil, core.recalling.isProven, core.membership.isLatest, isInTouch() {
            target = target ?? core.highestDecided
            guard core.executor.slot >= target ?? 0 else { return }
            caughtUpAt = now
            keeper?.noteCaughtUp()
        }
        guard awaitsFirstEdition, let caughtUpAt else { return }
        awaitsFirstEdition =
            keeper?.report.edition == 0 && now - caughtUpAt < Self.adoptionNanoseconds
            && core.membership.others.allSatisfy { core.heardAt($0) > 0 }
    }

    func nextNote(core: borrowing ReplicaCore, start: Generation, bytesMaximum: Int, now: UInt64) -> [UInt8]? {
        guard caughtUpAt != nil, core.versions.level >= Versions.schemaLevel else { return nil }
        let me = core.configuration.me
        var starts = MemberStarts(
            me: me, members: core.membership.all.subtracting(core.membership.stateless),
            learners: core.membership.all.subtracting(core.membership.acceptors))
        for member in core.membership.others {
            // One that is silent or ends may come back with an older program ◆.
            guard core.heardAt(member) > 0, now - core.heardAt(member) < ReplicaReport.Member.silenceNanoseconds,
                !core.status(of: member).pointee.isLast
            else { continue }
            starts[member] = core.status(of: member).pointee.number.generation
        }
        starts[me] = start
        return keeper?.nextNote(starts, bytesMaximum: bytesMaximum)
    }
}
