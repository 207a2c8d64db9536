// Prefetches table entries for a service that has no prefetch hook (docs/internals/library.md#the-large-tables). The thread that executes.

/// Learns which fields of a command the service uses as keys, and of which of its tables.
///
/// Each field that has the type of a table's key is a *candidate* for that table. Now and then the predictor traces the lookups of one
/// command, and scores that command's candidates. It only reads, so a wrong prediction costs time and changes no result.
@usableFromInline package final class KeyPredictor {
    /// A smaller table stays in the CPU's caches, where a prefetch only adds work.
    package static var leastEntries: Int { 32_768 }
    /// The predictor traces one command in so many rounds.
    package static var roundsPerTrace: Int { 16 }
    /// Bounds the cost of a trace.
    private static var candidatesMaximum: Int { 64 }
    /// A service may refuse a long text before it looks that up. Hashing it here would then be new work that a client can cause.
    private static var textBytesMaximum: Int { 64 }

    private struct Table {
        /// Of the ``TableStore/box`` within the service.
        let offset: Int
        let geometry: EntryPages.Geometry
        let key: PlanPointer

        @inline(__always) func owner(in service: UnsafeRawPointer) -> RawRow? { RawRow(at: service + offset) }
    }

    private struct Candidate {
        static var scores: ClosedRange<Int> { 0...4 }
        /// One trace may match by chance.
        static var scoreToPredict: Int { 2 }

        let table: Table
        /// Of the key within the command, or within the payload of its case.
        let offset: Int
        var score: Int = 0

        @inline(__always) func tag(in payload: UnsafeRawPointer) -> UInt32? {
            let key: UnsafeRawPointer = payload + offset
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
    /// The command that is being traced, with a tag for each of its candidates.
    @exclusivity(unchecked) private var traced: (kind: Int, tags: [UInt32?])?
    @exclusivity(unchecked) private var rounds: Int = 0
    /// Whether ``prefetch(_:for:in:)`` would do anything for some command.
    @usableFromInline @exclusivity(unchecked) package private(set) var predicts: Bool = false

    /// Returns `nil` where no command has a field that could be a key.
    package init?<Command, Service>(_ command: Wire<Command>, _ service: Wire<Service>) {
        let plan: PlanPointer = command.plan
        let tables: [Table] = Self.fields(of: service.plan).compactMap { offset, plan in
            plan.pointee.adapter?.pagedLayout.map {
                Table(offset: offset + $0.ownerOffset, geometry: $0.geometry, key: plan.inner)
            }
        }.filter { !Self.runsUsersCode($0.key) }
        let payloads: [PlanPointer] = plan.pointee.kind == .enumeration ? plan.pointee.members.map(\.plan) : [plan]
        candidates = payloads.map { payload in
            let all: [Candidate] = Self.fields(of: payload).flatMap { offset, plan in
                tables.filter { $0.key.pointee.type == plan.pointee.type }.map { Candidate(table: $0, offset: offset) }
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

    /// The value itself, and the fields of its structs at any depth.
    private static func fields(of plan: PlanPointer, at offset: Int = 0) -> [(offset: Int, plan: PlanPointer)] {
        guard plan.pointee.kind == .structure else { return [(offset, plan)] }
        return [(offset, plan)] + plan.pointee.members.flatMap { fields(of: $0.plan, at: offset + $0.offset) }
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

    /// Call it before each few commands, with the one that executes next.
    @usableFromInline package func beginRound(with value: UnsafeRawPointer, for service: UnsafeRawPointer) {
        if let traced = traced.take() { score(traced.tags, of: traced.kind, in: service) }
        rounds &+= 1
        guard rounds % Self.roundsPerTrace == 0 else { return }
        let kind: Int = kind(of: value)
        let tags: [UInt32?] = withPayload(of: value, kind: kind) { payload in
            candidates[kind].map { candidate in
                let count: Int = candidate.table.owner(in: service)?.elements(EntryPages.self).pointee.count ?? 0
                return count < Self.leastEntries ? nil : candidate.tag(in: payload)
            }
        }
        traced = (kind, tags)
        for table in tables { table.owner(in: service).map(LookupTrace.init)?.begin() }
    }

    private func score(_ tags: [UInt32?], of kind: Int, in service: UnsafeRawPointer) {
        for table in tables {
            guard let lookups = table.owner(in: service).map(LookupTrace.init)?.end() else { continue }
            for (index, tag) in tags.enumerated() where candidates[kind][index].table.offset == table.offset {
                let score: Int = candidates[kind][index].score + (tag.map(lookups.mayInclude) == true ? 1 : -1)
                if Candidate.scores.contains(score) { candidates[kind][index].score = score }
            }
        }
        predicted[kind] = candidates[kind].filter { $0.score >= Candidate.scoreToPredict }
        predicts = predicted.contains { !$0.isEmpty }
    }
}
