// Reads a state from a snapshot piece by piece, so that its bytes are never in memory at once (docs/internals/disk-format.md#typed-state).

import TriremeStateMachine

/// It reads one value.
package final class StateLoader<Value> {
    private let plan: PlanPointer
    private let memory: UnsafeMutablePointer<Value> = .allocate(capacity: 1)
    /// `nil` until the schema has come.
    private var source: StoredBytes?
    private var partial: PartialValue?

    private let dropsRetired: () -> Bool

    /// - Parameter dropsRetired: whether the value of a retired field may be lost. It is asked once the value begins.
    package init(_ wire: Wire<Value>, dropsRetired: @escaping () -> Bool = { false }) {
        (plan, self.dropsRetired) = (wire.plan, dropsRetired)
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
            droppable: dropsRetired() ? Schema.describe(plan).plans.map(\.pointee.retired) : nil)
        return StoredBytes(
            count: Int(clamping: try reader.read(UInt64.self)), matches: matches,
            migrates: wire.encode(nodes) != storedBytes)
    }
}
