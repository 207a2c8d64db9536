// Reads a state from a snapshot piece by piece, so that its bytes are never in memory at once (docs/internals/disk-format.md#typed-state).

import TriremeStateMachine

/// It reads one value.
package final class StateLoader<Value> {
    package enum Origin: Equatable {
        /// The cluster has judged each change of the types when it came.
        case own
        /// A new field needs its declaration, unless its path is accepted.
        case backup(accepting: Set<String>)
        /// The value of a retired field may be lost.
        case lossyBackup
    }

    private let plan: PlanPointer
    private let memory: UnsafeMutablePointer<Value> = .allocate(capacity: 1)
    /// `nil` until the schema has come.
    private var source: StoredBytes?
    private var partial: PartialValue?

    private let needed: [String]
    private let origin: () -> Origin

    /// - Parameters:
    ///   - needed: see ``Wire/fieldsThatNeedValues(in:)``.
    ///   - origin: is asked once the value begins.
    package init(_ wire: Wire<Value>, needed: [String] = [], origin: @escaping () -> Origin = { .own }) {
        (plan, self.needed, self.origin) = (wire.plan, needed, origin)
    }
    deinit {
        partial = nil
        memory.deallocate()
    }

    /// Takes what it can use of the piece. Returns the value once that is whole.
    ///
    /// - Parameter isLast: whether nothing follows the piece.
    package func take(from reader: inout SnapshotReader, isLast: Bool) throws -> Value? {
        if source == nil {
            var header = SnapshotReader(reader.unread)
            do { source = try makeSource(from: &header) } catch SnapshotError.truncated where !isLast {
                return nil
            }
            _ = try reader.read(bytes: reader.leftBytes - header.leftBytes)
        }
        guard let source else { return nil }
        if isLast, reader.leftBytes < source.laterBytes {
            throw SnapshotError.truncated(neededBytes: source.laterBytes, leftBytes: reader.leftBytes)
        }
        let atHand = min(reader.leftBytes, source.laterBytes)
        source.bytes = UnsafeRawBufferPointer(rebasing: reader.unread[..<atHand])
        source.laterBytes -= atHand
        let isWhole: Bool
        do { isWhole = try source.fill(Vacancy(target: memory, plan: plan, match: 0, isItem: true), &partial) } catch {
            throw error.error(in: "\(Value.self)")
        }
        let value = isWhole ? memory.move() : nil
        source.laterBytes += source.bytes.count
        _ = try reader.read(bytes: atHand - source.bytes.count)
        guard isWhole, source.laterBytes > 0 else { return value }
        throw LoadFault(cause: source.migrates ? .migration(.malformed) : .decoding(.trailing(source.laterBytes)))
            .error(in: "\(Value.self)")
    }

    private func makeSource(from reader: inout SnapshotReader) throws -> StoredBytes {
        guard try reader.read(UInt32.self) == Wire<Value>.marker else {
            throw WireError(
                "the snapshot of \(Value.self) was not written by Wire; read it with the code that wrote it")
        }
        let version = try reader.read(UInt32.self)
        guard version == Wire<Value>.formatVersion else {
            throw WireError(
                "the snapshot of \(Value.self) has format \(version), and this release reads format "
                    + "\(Wire<Value>.formatVersion); run a newer release")
        }
        let (storedBytes, wire, nodes) = (
            try reader.read([UInt8].self), try Wire<[Schema.Node]>(), Schema.nodes(of: plan)
        )
        guard let stored = (try? wire.decode(storedBytes)).flatMap(Schema.init), let current = Schema(nodes) else {
            throw WireError(
                "the snapshot of \(Value.self) has a schema that describes no type; restore from another copy")
        }
        let matches = try SchemaMatch.all(
            stored: stored, current: current, root: "\(Value.self)",
            droppable: origin() == .lossyBackup ? Schema.describe(plan).plans.map(\.pointee.retired) : nil)
        if let name = needed.first(where: { name in !stored.nodes[0].members.contains { $0.name == name } }) {
            throw WireError(
                "the snapshot lacks \(Value.self).\(name), which would get zero instead of its initial value; begin a new field with zero, and set "
                    + "it by a command or a migration, or declare it as .addedAsZero if zero is right")
        }
        // A Byzantine cluster's backup has no schema but this one.
        if case .backup(let accepted) = origin() {
            let changes: [FieldChange] = FieldChange.all(
                in: TypeLayout(of: plan), after: try TypeLayout(stored: storedBytes), name: "State", isState: true)
            if let change = changes.first(where: { $0.kind == .unconfirmedZero && !accepted.contains($0.path) }) {
                throw WireError(change.sentence)
            }
        }
        return StoredBytes(
            count: Int(clamping: try reader.read(UInt64.self)), matches: matches,
            migrates: wire.encode(nodes) != storedBytes)
    }
}
