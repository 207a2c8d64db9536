// A state in a snapshot: a marker, the format's version, the schema and the value (docs/internals/disk-format.md#typed-state).

import TriremeStateMachine

extension Wire {
    /// "WIRE"
    private static var marker: UInt32 { 0x4552_4957 }
    private static var formatVersion: UInt32 { 1 }

    /// Writes the value after a description of its type, so that a release with a changed type can read it.
    ///
    /// Sets and dictionaries are not sorted, so the bytes differ between processes. Compare ``digest(of:)`` instead.
    ///
    /// - Throws: `SnapshotError` if the writer is full, or ``WireError`` if ``read(from:)`` could not read the value.
    public func write(_ value: Value, to writer: inout SnapshotWriter) throws {
        var buffer = WireBuffer()
        var isEncoded = false
        try Nesting.deepen { levels in
            buffer.count = 0
            return withUnsafeMutablePointer(to: &buffer) { buffer in
                var encoder = ValueEncoder(into: buffer, levels: levels, sorts: false)
                isEncoded = withUnsafePointer(to: value) { encoder.encodeItem($0, plan) }
                return !encoder.isTooDeep
            }
        }
        guard isEncoded else {
            throw WireError("\(Value.self) has a string or a collection that is longer than \(UInt32.max); split it")
        }
        try writer.write(Self.marker)
        try writer.write(Self.formatVersion)
        try writer.write(Wire<[Schema.Node]>().encode(Schema.nodes(of: plan)))
        try writer.write(UInt64(buffer.count))
        try buffer.withBytes { try writer.write($0) }
    }

    /// Reads what ``write(_:to:)`` wrote, in this release or another. Fields and cases are matched by name.
    ///
    /// A field that the snapshot lacks gets its zero value. A stored field that the type lacks must be zero.
    ///
    /// - Throws: `SnapshotError` if the snapshot is cut short, or a ``WireError`` that names the field that does not fit.
    public func read(from reader: inout SnapshotReader) throws -> Value {
        guard try reader.read(UInt32.self) == Self.marker else {
            throw WireError(
                "the snapshot of \(Value.self) was not written by Wire; read it with the code that wrote it")
        }
        let version = try reader.read(UInt32.self)
        guard version == Self.formatVersion else {
            throw WireError(
                "the snapshot of \(Value.self) has format \(version), and this release reads format "
                    + "\(Self.formatVersion); run a newer release")
        }
        let matches = try matches(with: reader.read([UInt8].self))
        return try reader.readBytes().withUnsafeBytes { bytes in
            guard let matches else { return try restore(bytes) }
            return try migrate(bytes, matches)
        }
    }

    /// Returns `nil` if the stored schema is this release's.
    private func matches(with storedBytes: [UInt8]) throws(WireError) -> [SchemaMatch]? {
        let wire = try Wire<[Schema.Node]>()
        let nodes = Schema.nodes(of: plan)
        if wire.encode(nodes) == storedBytes { return nil }
        guard let stored = (try? wire.decode(storedBytes)).flatMap(Schema.init), let current = Schema(nodes) else {
            throw WireError(
                "the snapshot of \(Value.self) has a schema that describes no type; restore from another copy")
        }
        return try SchemaMatch.all(stored: stored, current: current, root: "\(Value.self)")
    }

    private func migrate(_ bytes: UnsafeRawBufferPointer, _ matches: [SchemaMatch]) throws(WireError) -> Value {
        var outcome: Result<Value, WireError>?
        try Nesting.deepen { levels in
            var migration = Migration(bytes, matches: matches, levels: levels)
            do throws(Migration.Fault) {
                try migration.run()
                outcome = migration.output.withBytes { bytes in Result { () throws(WireError) in try restore(bytes) } }
            } catch {
                if error == .tooDeep { return false }
                let place = DecodingFault(path: migration.path).place(in: "\(Value.self)")
                outcome = .failure(WireError(error.sentence(at: place)))
            }
            return true
        }
        return try outcome!.get()
    }

    private func restore(_ bytes: UnsafeRawBufferPointer) throws(WireError) -> Value {
        var restored: Value?
        var fault = DecodingFault()
        try Nesting.deepen { levels in
            fault = DecodingFault()
            restored = value(from: bytes, levels: levels, isSnapshot: true, fault: &fault)
            return !fault.isTooDeep
        }
        if let restored { return restored }
        throw WireError(
            "\(fault.place(in: "\(Value.self)")) in the snapshot does not decode: \(fault.explanation); "
                + "run the release that wrote it, or let the type's init?(representation:) accept what it gives")
    }
}
