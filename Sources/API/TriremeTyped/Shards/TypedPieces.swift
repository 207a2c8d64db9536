// A typed service as an inquiry sees it, and the pieces of its streams. The thread that executes.
import TriremeConfiguration
import TriremeWire

/// A piece is a list of these. The target removes the parts, and inserts the contents.
struct PartGroup {
    static let lists: Wire<[PartGroup]> = TransactionCoding.wire()

    let parts: [UInt64]
    let cargo: [UInt8]
}

struct TypedPieces<Service: TransactionalService>: InquiredContents {
    let service: UnsafePointer<Service>
    let runtime: ServiceRuntime<Service>
    let version: Int

    var takesSteps: Bool { version >= Service.transactionsVersion }
    var hasQueues: Bool { runtime.participant.hasQueues }
    var canMove: Bool { runtime.participant.canMove(version: version) }
    var hasLeanStreams: Bool { false }
    var canStream: Bool { runtime.participant.canStream(version: version) }
    var sizes: ShardSizes? { nil }
    func bytes(of ranges: KeyRanges) -> Int { 0 }
    func hasSurveyed(_ ranges: KeyRanges) -> Bool { true }

    func digest(of page: PartsPage) -> PartsDigest? {
        guard let streamable = Service.self as? any StreamableService.Type else { return nil }
        var (parts, next): ([UInt64], UInt64?) = ([], page.first)
        while let first = next, first <= page.last ?? page.first {
            parts += streamable.parts(of: page.ranges, from: first, limit: page.limit, in: service)
            next = parts.last.flatMap { (first..<UInt64.max).contains($0) ? $0 + 1 : nil }
        }
        let last: UInt64 = page.last ?? parts.last ?? .max
        let (value, isLarge) = streamable.digest(ofParts: parts.filter { $0 <= last }, of: service, version: version)
        return PartsDigest(last: last, value: value, isLarge: isLarge)
    }

    func piece(of journal: ChangeJournal, from cursor: inout StreamCursor, bytes: Int) throws(TransactionRefusal)
        -> [UInt8]
    {
        guard let streamable = Service.self as? any StreamableService.Type else { throw .immovable }
        // ◆ The target may not have this version yet.
        guard version == journal.stream.version else { throw .mixedVersions }
        var (groups, used, count) = ([PartGroup](), 0, 0)
        // Nobody knows how large a part is before it is encoded, so the groups begin small.
        var limit: Int { max(1, min(4 * count, (bytes - used) * count / max(1, used))) }
        func add(_ parts: [UInt64]) throws(TransactionRefusal) {
            guard !parts.isEmpty else { return }
            let cargo = try runtime.known(
                ofCargo: streamable.export(parts: parts, timers: [:], of: service, version: version))
            guard cargo.count < RangeMove.pieceBytes * StreamFragment.countMaximum / 2 else { throw .tooLarge }
            groups.append(PartGroup(parts: parts, cargo: cargo))
            (used, count) = (used + cargo.count + 8 * parts.count, count + parts.count)
        }
        while cursor.changes < journal.end, used < (cursor.hasSeenAll ? bytes : bytes / 2) || used == 0 {
            var parts: Set<UInt64> = []
            let (most, before) = (limit, cursor.changes)
            journal.visit(from: &cursor.changes) {
                if $0.key.count == 8 { parts.insert($0.key.loadUnaligned(as: UInt64.self)) }
                return parts.count < most
            }
            guard cursor.changes > before else { throw .malformed }
            try add(parts.sorted())
        }
        while let first = cursor.walk, used < bytes {
            let most = limit
            let parts = streamable.parts(of: journal.ranges, from: first, limit: most, in: service)
            // ◆ The walk would pass over parts.
            guard parts.first ?? first >= first, zip(parts, parts.dropFirst()).allSatisfy({ $0 < $1 }) else {
                throw .unsortedParts
            }
            try add(parts)
            cursor.walk = parts.last.flatMap { $0 == .max ? nil : $0 + 1 }
        }
        return groups.isEmpty ? [] : PartGroup.lists.encode(groups)
    }
}

extension ServiceRuntime {
    /// What the schema in force has of it, so that members with an older program have the same bytes ◆.
    func known(ofCargo bytes: [UInt8]?) throws(TransactionRefusal) -> [UInt8] {
        guard let bytes else { throw .immovable }
        guard let grammar = rules?.moves else { return bytes }
        guard let known = bytes.withUnsafeBytes(grammar.trimmed) else { throw .unfitContents }
        return known
    }
}
