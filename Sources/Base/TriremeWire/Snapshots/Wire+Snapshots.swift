// A state in a snapshot: a marker, the format's version, the schema and the value (docs/internals/disk-format.md#typed-state).

import TriremeStateMachine

extension Wire {
    /// "WIRE"
    static var marker: UInt32 { 0x4552_4957 }
    static var formatVersion: UInt32 { 1 }

    /// Writes the value after a description of its type, so that a release with a changed type can read it.
    ///
    /// Sets and dictionaries are not sorted, so the bytes differ between processes. Compare ``digest(of:)`` instead.
    ///
    /// - Throws: `SnapshotError` if the writer is full, or ``WireError`` if ``read(from:)`` could not read the value.
    public func write(_ value: Value, to writer: inout SnapshotWriter) throws {
        try write(value, to: &writer, sorts: false)
    }

    /// - Parameter sorts: equal values then give equal bytes in every process.
    package func write(_ value: Value, to writer: inout SnapshotWriter, sorts: Bool) throws {
        var buffer = WireBuffer()
        var (isEncoded, hasFoundDamage) = (false, false)
        try Nesting.deepen { levels in
            buffer.count = 0
            return withUnsafeMutablePointer(to: &buffer) { buffer in
                var encoder = ValueEncoder(into: buffer, levels: levels, sorts: sorts)
                encoder.verifies = true
                isEncoded = withUnsafePointer(to: value) { encoder.encodeItem($0, plan) }
                hasFoundDamage = encoder.hasFoundDamage
                return !encoder.isTooDeep
            }
        }
        guard isEncoded else { throw hasFoundDamage ? Self.damaged : Self.tooLong }
        try writeHeader(valueBytes: buffer.count, to: &writer)
        try buffer.withBytes { try writer.write($0) }
    }

    private static var tooLong: WireError {
        WireError("\(Value.self) has a string or a collection that is longer than \(UInt32.max); split it")
    }

    private static var damaged: WireError {
        WireError(
            "an entry of a table in \(Value.self) has changed in memory without a command; check the host's memory and the service's "
                + "unsafe code, and whether trireme status says that this replica's state differs")
    }

    private func writeHeader(valueBytes: Int, to writer: inout SnapshotWriter) throws {
        try writer.write(Self.marker)
        try writer.write(Self.formatVersion)
        try writer.write(Wire<[Schema.Node]>().encode(Schema.nodes(of: plan)))
        try writer.write(UInt64(valueBytes))
    }

    /// Reads what ``write(_:to:)`` wrote, in this release or another. Fields and cases are matched by name.
    ///
    /// A field that the snapshot lacks gets its zero value. A stored field that the type lacks must be zero.
    ///
    /// - Throws: `SnapshotError` if the snapshot is cut short, or a ``WireError`` that names the field that does not fit.
    public func read(from reader: inout SnapshotReader) throws -> Value {
        try read(from: &reader, with: StateLoader(self))
    }

    package func read(from reader: inout SnapshotReader, with loader: StateLoader<Value>) throws -> Value {
        guard let value = try loader.take(from: &reader, isLast: true) else {
            throw SnapshotError.truncated(neededBytes: reader.leftBytes + 1, leftBytes: reader.leftBytes)
        }
        return value
    }

    /// The fields for which zero cannot stand in: they have another value in `initial`, and are not declared as added with zero.
    package func fieldsThatNeedValues(in initial: Value) -> [String] {
        guard plan.pointee.kind == .structure else { return [] }
        return withUnsafePointer(to: initial) { value in
            zip(plan.pointee.names, plan.pointee.members).compactMap { name, field in
                var digester: Digester = Digester(levels: Nesting.limit)
                let isZero: Bool =
                    digester.digestAll(UnsafeRawPointer(value) + field.offset, field.plan) == Digester.term(0, at: 0)
                return isZero || plan.pointee.zeroFields.contains(name) ? nil : name
            }
        }
    }

    // MARK: Large states

    /// Takes about as long as encoding so many bytes.
    package func isLonger(_ value: Value, than bytes: Int) -> Bool {
        var spill = Spill(limitBytes: bytes)
        return withUnsafePointer(to: value) { encode($0, levels: Nesting.limit, to: &spill) } != .whole
    }

    /// What the entries of the value's own dictionaries take at least, also of those in its structs.
    package func leastTableBytes(of value: Value) -> Int {
        withUnsafePointer(to: value) { value in
            plan.pointee.leaves.reduce(0) { sum, leaf in
                guard leaf.plan.pointee.kind == .dictionary, let adapter = leaf.plan.pointee.adapter else { return sum }
                let entryBytes = leaf.plan.pointee.members.reduce(0) { $0 + $1.plan.pointee.leastBytes }
                return sum + adapter.count(of: UnsafeRawPointer(value) + leaf.offset) * entryBytes
            }
        }
    }

    /// Gives the bytes of ``write(_:to:)`` to `sink` in pieces, until that returns false. It empties the value's tables as it goes.
    ///
    /// - Parameter isOrdered: whether tables keep their order, as releases before cluster version 20 need to load them quickly. That is
    ///   slower, and a table with pages then gives its memory back only at its end.
    package func write(
        consuming value: inout Value, isOrdered: Bool = false, to sink: @escaping (UnsafeRawBufferPointer) -> Bool
    ) throws {
        try withUnsafeMutablePointer(to: &value) { value in
            var (counter, outcome, neededLevels) = (Spill(), SpillOutcome.whole, 0)
            // The length stands in front.
            try Nesting.deepen { levels in
                (counter, neededLevels) = (Spill(), levels)
                outcome = encode(value, levels: levels, to: &counter)
                return outcome != .tooDeep
            }
            guard outcome == .whole else { throw Self.tooLong }
            var header = SnapshotWriter(capacity: 1)
            try writeHeader(valueBytes: counter.byteCount, to: &header)
            var spill = Spill(to: sink, owned: .init(start: value, count: MemoryLayout<Value>.size))
            spill.takesStoredOrder = !isOrdered
            guard header.withBytes(sink) else { return }
            try Nesting.deepen { levels in
                if levels == neededLevels { outcome = encode(value, levels: levels, to: &spill) }
                return levels == neededLevels
            }
            if outcome == .damaged { throw Self.damaged }
            guard spill.byteCount != counter.byteCount else { return }
            throw WireError(
                "\(Value.self) has changed while it was written; let each representation follow from its value alone")
        }
    }

    private enum SpillOutcome { case whole, cutShort, tooDeep, damaged }

    private func encode(_ value: UnsafeRawPointer, levels: Int, to spill: UnsafeMutablePointer<Spill>) -> SpillOutcome {
        var buffer = WireBuffer()
        return withUnsafeMutablePointer(to: &buffer) { buffer in
            var encoder = ValueEncoder(into: buffer, levels: levels, sorts: false, spill: spill)
            encoder.verifies = !spill.pointee.onlyCounts
            let isEncoded = encoder.encodeItem(value, plan) && spill.pointee.empty(&buffer.pointee)
            return encoder.isTooDeep ? .tooDeep : encoder.hasFoundDamage ? .damaged : isEncoded ? .whole : .cutShort
        }
    }

    /// Gives back the memory of a value that is about to be replaced: of its collections and optionals, also those in its structs.
    package func empty(_ value: inout Value) {
        withUnsafeMutableBytes(of: &value) { memory in
            guard let base = memory.baseAddress else { return }
            for leaf in plan.pointee.leaves
            where [.array, .set, .dictionary, .optional].contains(leaf.plan.pointee.kind) {
                let (field, type) = (base + leaf.offset, leaf.plan.pointee.type)
                type.destroy(field)
                leaf.plan.pointee.adapter?.makeEmpty(at: field, capacity: 0)
                    ?? type.add(tag: RuntimeType.noneTag, to: field)
            }
        }
    }
}
