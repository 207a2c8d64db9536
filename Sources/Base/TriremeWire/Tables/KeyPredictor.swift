// Prefetches table entries for a service that has no prefetch hook (docs/internals/library.md#the-large-tables). The thread that executes.

/// Learns which fields of a command the service uses as keys, and of which of its tables.
///
/// Each field that has the type of a table's key is a *candidate* for that table. Now and then the predictor traces the lookups of a
/// few commands, and scores their candidates. It only reads, so a wrong prediction costs time and changes no result.
@usableFromInline package final class KeyPredictor {
    /// A smaller table stays in the CPU's caches, where a prefetch only adds work.
    package static var leastEntries: Int { 32_768 }
    /// The predictor traces one of so many rounds.
    package static var roundsPerTrace: Int { 16 }
    /// Bounds the cost of a trace.
    private static var candidatesMaximum: Int { 64 }
    /// An enum may contain itself.
    private static var branchesMaximum: Int { 2 }
    /// A service may refuse a long text before it looks that up. Hashing it here would then be new work that a client can cause.
    private static var textBytesMaximum: Int { 64 }

    private struct Table {
        /// Of the ``TableStore/box`` within the service.
        let offset: Int
        let geometry: EntryPages.Geometry
        let key: PlanPointer

        @inline(__always) func owner(in service: UnsafeRawPointer) -> RawRow? { RawRow(at: service + offset) }
    }

    /// A case of an enum or an optional within a command.
    private struct Branch {
        let offset: Int
        let plan: PlanPointer
        let tag: Int
    }
    private struct Field {
        /// The cases on the way to the field. Each offset is within the payload of the case before.
        var branches: [Branch] = []
        var offset: Int = 0
        let plan: PlanPointer
    }

    private struct Candidate {
        static var scores: ClosedRange<Int> { 0...6 }
        /// One trace may match by chance. A match counts twice, so a key that only half of the commands look up still pays.
        static var scoreToPredict: Int { 3 }

        let table: Table
        let field: Field
        var score: Int = 0
        /// From the first command of the traced round that has the field.
        var traced: (tag: UInt32, isFirst: Bool)?

        /// `nil` where the command has another case on the way.
        @inline(__always) func tag(in payload: UnsafeRawPointer) -> UInt32? {
            field.branches.isEmpty ? tag(ofKey: payload + field.offset) : tag(in: payload, from: 0)
        }
        private func tag(in payload: UnsafeRawPointer, from depth: Int) -> UInt32? {
            guard depth < field.branches.count else { return tag(ofKey: payload + field.offset) }
            let branch: Branch = field.branches[depth]
            let value: UnsafeRawPointer = payload + branch.offset
            guard branch.plan.pointee.type.tag(of: value) == branch.tag else { return nil }
            guard branch.plan.pointee.kind == .enumeration else { return tag(in: value, from: depth + 1) }
            return branch.plan.withPayload(of: value, tag: branch.tag) { tag(in: $0, from: depth + 1) }
        }
        @inline(__always) private func tag(ofKey key: UnsafeRawPointer) -> UInt32? {
            guard table.key.pointee.kind != .string || key.load(as: String.self).utf8.count <= textBytesMaximum else {
                return nil
            }
            return UInt32(truncatingIfNeeded: KeyHash.of(key, table.key) >> 32)
        }
    }

    private let command: PlanPointer
    private let tables: [Table]
    /// By the command's case. A command that is not an enum has one case.
    private var candidates: [[Candidate]]
    /// The same, but only those that score high.
    @exclusivity(unchecked) private var predicted: [[Candidate]]
    /// The cases of the traced round's commands; `nil` in other rounds.
    @exclusivity(unchecked) private var tracedKinds: Set<Int>?
    @exclusivity(unchecked) private var rounds: Int = 0
    /// Whether ``prefetch(_:for:in:)`` would do anything for some command.
    @usableFromInline @exclusivity(unchecked) package private(set) var predicts: Bool = false

    /// Returns `nil` where no command has a field that could be a key.
    package init?<Command, Service>(_ command: Wire<Command>, _ service: Wire<Service>) {
        let plan: PlanPointer = command.plan
        let tables: [Table] = Self.fields(in: Field(plan: service.plan), depth: 0).compactMap { field in
            field.plan.pointee.adapter?.pagedLayout.map {
                Table(offset: field.offset + $0.ownerOffset, geometry: $0.geometry, key: field.plan.inner)
            }
        }.filter { !Self.runsUsersCode($0.key) }
        let payloads: [PlanPointer] = plan.pointee.kind == .enumeration ? plan.pointee.members.map(\.plan) : [plan]
        candidates = payloads.map { payload in
            let all: [Candidate] = Self.fields(in: Field(plan: payload), depth: Self.branchesMaximum).flatMap { field in
                tables.filter { $0.key.pointee.type == field.plan.pointee.type }.map {
                    Candidate(table: $0, field: field)
                }
            }
            return Array(all.prefix(Self.candidatesMaximum))
        }
        guard candidates.contains(where: { !$0.isEmpty }) else { return nil }
        (self.command, self.tables, predicted) = (plan, tables, payloads.map { _ in [] })
    }

    /// A user's representation may trap for a key that the service refuses before it looks that up.
    private static func runsUsersCode(_ key: PlanPointer) -> Bool {
        key.pointee.type.type is any WireRepresentable.Type || key.pointee.members.contains { runsUsersCode($0.plan) }
    }

    /// The field itself, and those of its structs at any depth.
    ///
    /// - Parameter depth: through so many enums and optionals, too.
    private static func fields(in field: Field, depth: Int) -> [Field] {
        let (plan, members) = (field.plan, field.plan.pointee.members)
        switch plan.pointee.kind {
        case .structure:
            return [field]
                + members.flatMap {
                    fields(
                        in: Field(branches: field.branches, offset: field.offset + $0.offset, plan: $0.plan),
                        depth: depth)
                }
        case .enumeration where depth > 0, .optional where depth > 0:
            return [field]
                + members.indices.flatMap { index in
                    let tag: Int = plan.pointee.kind == .optional ? RuntimeType.someTag : index
                    let way: [Branch] = field.branches + [Branch(offset: field.offset, plan: plan, tag: tag)]
                    return fields(in: Field(branches: way, plan: members[index].plan), depth: depth - 1)
                }
        default: return [field]
        }
    }

    @inline(__always) private func kind(of value: UnsafeRawPointer) -> Int {
        command.pointee.kind == .enumeration ? command.pointee.type.tag(of: value) : 0
    }

    @inline(__always)
    private func withPayload<Result>(of value: UnsafeRawPointer, kind: Int, _ body: (UnsafeRawPointer) -> Result)
        -> Result
    {
        command.pointee.kind == .enumeration ? command.withPayload(of: value, tag: kind, body) : body(value)
    }

    /// Queues the keys that the service will probably look up for this command.
    @usableFromInline
    package func prefetch(_ value: UnsafeRawPointer, for service: UnsafeRawPointer, in queue: inout PrefetchQueue) {
        let kind: Int = kind(of: value)
        guard case let keys = predicted[kind], !keys.isEmpty else { return }
        withPayload(of: value, kind: kind) { payload in
            for key in keys {
                guard let owner = key.table.owner(in: service), let tag = key.tag(in: payload) else { continue }
                queue.add(tag, in: owner, key.table.geometry)
            }
        }
    }

    /// Call it before each few commands. If it returns true, give each of them to ``watch(_:for:)``, in their order.
    @usableFromInline package func beginRound(for service: UnsafeRawPointer) -> Bool {
        if let kinds = tracedKinds.take() { score(kinds, in: service) }
        rounds &+= 1
        guard rounds % Self.roundsPerTrace == 0 else { return false }
        tracedKinds = []
        for table in tables { table.owner(in: service).map(LookupTrace.init)?.begin() }
        return true
    }

    /// It looks at every command of the round, since a client's fixed pattern may never put some case first.
    @usableFromInline package func watch(_ value: UnsafeRawPointer, for service: UnsafeRawPointer) {
        let (kind, isFirst) = (kind(of: value), tracedKinds == [])
        tracedKinds?.insert(kind)
        withPayload(of: value, kind: kind) { payload in
            for index in candidates[kind].indices where candidates[kind][index].traced == nil {
                let count: Int =
                    candidates[kind][index].table.owner(in: service)?.elements(EntryPages.self).pointee.count ?? 0
                guard count >= Self.leastEntries else {
                    candidates[kind][index].score = 0
                    continue
                }
                candidates[kind][index].traced = candidates[kind][index].tag(in: payload).map { ($0, isFirst) }
            }
        }
    }

    private func score(_ kinds: Set<Int>, in service: UnsafeRawPointer) {
        // A later command's lookup may have found the trace full. Such a miss counts only now and then, to undo matches by chance.
        let countsEveryMiss: Bool = rounds % (8 * Self.roundsPerTrace) == 0
        for table in tables {
            let lookups: LookupTrace.Lookups? = table.owner(in: service).map(LookupTrace.init)?.end()
            for kind in kinds {
                for index in candidates[kind].indices where candidates[kind][index].table.offset == table.offset {
                    guard let (tag, isFirst) = candidates[kind][index].traced.take(), let lookups else { continue }
                    let change: Int =
                        lookups.mayInclude(tag) ? 2 : isFirst || !lookups.isFull || countsEveryMiss ? -1 : 0
                    candidates[kind][index].score = min(
                        max(candidates[kind][index].score + change, Candidate.scores.lowerBound),
                        Candidate.scores.upperBound)
                }
            }
        }
        for kind in kinds { predicted[kind] = candidates[kind].filter { $0.score >= Candidate.scoreToPredict } }
        predicts = predicted.contains { !$0.isEmpty }
    }
}
