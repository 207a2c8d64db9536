// The encoding of commands, replies, queries, answers and events (docs/reference/encoding.md).
import TriremeStateMachine

#if _endian(big) || _pointerBitWidth(_32)
    #error("TriremeWire copies integers as they are in memory, so it needs a little-endian 64-bit CPU.")
#endif

/// Encodes, decodes and digests the values of one type. The type needs no conformance and no code.
///
/// ```swift
/// enum Command { case deposit(account: UInt64, cents: Int64), close(account: UInt64) }
/// let wire = try Wire<Command>()
/// let command = try wire.decode(wire.encode(.close(account: 7)))
/// ```
///
/// docs/reference/encoding.md lists the supported types and their bytes.
/// docs/coding/changes.md says how a type may change.
public struct Wire<Value>: @unchecked Sendable {
    @usableFromInline let plan: PlanPointer

    /// The first call for a type reads its metadata. Later calls take no lock and allocate nothing.
    ///
    /// - Throws: an error that names the field, if the type contains something that has no encoding, such as a class.
    public init(_ type: Value.Type = Value.self) throws(WireError) { plan = try PlanCache.plan(of: type) }

    /// Returns the value's bytes, which are the same in every process.
    ///
    /// There is at least one byte, unless the value nests more than 64 levels deep or has a count above `UInt32.max`. Such a
    /// value has no encoding, and gives no bytes.
    @inlinable public func encode(_ value: Value) -> [UInt8] { withBytes(of: value) { Array($0) } }

    /// Replaces the buffer's bytes by those that ``encode(_:)`` returns.
    ///
    /// It allocates only to grow the buffer, to sort a set or a dictionary, to copy an enum of more than 1 KiB, and for added fields.
    @inlinable @inline(__always)
    public func encode(_ value: Value, into buffer: inout WireBuffer) {
        let size = MemoryLayout<Value>.size
        withUnsafePointer(to: value) { value in
            if isBitwise {
                buffer.count = 0
                buffer.extend(by: size).copyMemory(from: value, byteCount: size)
            } else if let flat = flatLayout(of: value) {
                buffer.count = flat.pointee.byteCount
                flat.pointee.encode(value, size: size, to: buffer.base)
            } else {
                Plan.encode(value, plan, into: &buffer)
            }
        }
    }

    /// Whether a value's memory is its encoding.
    @inlinable package var isBitwise: Bool { _isPOD(Value.self) && plan.pointee.isBitwise }

    @inlinable @inline(__always) func flatLayout(of value: UnsafeRawPointer) -> UnsafePointer<FlatLayout>? {
        guard MemoryLayout<Value>.size <= FlatLayout.sizeLimit,
            let full = plan.pointee.flat ?? plan.pointee.flatCases?[Plan.tag(of: value, plan)]
        else { return nil }
        return FlatLayout.choose(from: full) { value.load(fromByteOffset: Int($0.memory), as: UInt8.self) & 1 != 0 }
    }

    /// Emits a value as an event. One of fixed length is encoded in its place.
    @inlinable @inline(__always)
    package func emit(_ value: Value, to events: inout EventWriter, using buffer: inout WireBuffer) {
        guard !isBitwise else { return withUnsafeBytes(of: value) { events.emit($0) } }
        withUnsafePointer(to: value) { value in
            guard let flat = flatLayout(of: value) else {
                Plan.encode(value, plan, into: &buffer)
                return events.emit(buffer.bytes)
            }
            let target = events.append(byteCount: flat.pointee.byteCount, spareBytes: FlatLayout.excessBytes)
            flat.pointee.encode(value, size: MemoryLayout<Value>.size, to: target)
        }
    }

    /// Gives `body` the value's bytes. A value whose memory is its encoding is not copied.
    @inlinable @inline(__always)
    package func withBytes<Failure>(
        of value: Value, using buffer: inout WireBuffer, _ body: (UnsafeRawBufferPointer) throws(Failure) -> Void
    ) throws(Failure) {
        if isBitwise { return try withUnsafeBytes(of: value, body) }
        encode(value, into: &buffer)
        try body(buffer.bytes)
    }

    /// The same without a buffer. A small value of a fixed length needs no allocation.
    @inlinable @inline(__always)
    package func withBytes<Result>(of value: Value, _ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        if isBitwise { return withUnsafeBytes(of: value, body) }
        return withUnsafePointer(to: value) { value in
            let roomBytes: Int = 2 * FlatLayout.sizeLimit
            guard let flat = flatLayout(of: value), flat.pointee.byteCount + FlatLayout.excessBytes <= roomBytes else {
                var buffer: WireBuffer = WireBuffer()
                encode(value.pointee, into: &buffer)
                return buffer.withBytes(body)
            }
            return withUnsafeTemporaryAllocation(byteCount: roomBytes, alignment: 16) { room in
                flat.pointee.encode(value, size: MemoryLayout<Value>.size, to: room.baseAddress.unsafelyUnwrapped)
                return body(UnsafeRawBufferPointer(start: room.baseAddress, count: flat.pointee.byteCount))
            }
        }
    }

    /// Returns the value that has exactly these bytes.
    ///
    /// - Throws: an error that names the field, the byte and the reason.
    public func decode(_ bytes: [UInt8]) throws(WireError) -> Value {
        guard let grammar = plan.pointee.additions else { return try decode(inPlace: bytes) }
        guard let inPlace = bytes.withUnsafeBytes(grammar.inPlace) else {
            throw WireError(
                "\(Value.self) does not decode: the \(bytes.count) bytes are no such value, or have a case or an added field that it lacks"
            )
        }
        return try decode(inPlace: inPlace)
    }

    private func decode(inPlace bytes: [UInt8]) throws(WireError) -> Value {
        var fault = DecodingFault()
        if let value = bytes.withUnsafeBytes({
            value(from: $0, levels: Nesting.limit, isSnapshot: false, fault: &fault)
        }) {
            return value
        }
        throw WireError(
            "\(fault.place(in: "\(Value.self)")) does not decode at byte \(bytes.count - fault.leftBytes) of "
                + "\(bytes.count): \(fault.explanation)")
    }

    /// Returns the value that has exactly these bytes, or `nil` if there is none. The bytes need no alignment.
    ///
    /// It allocates only what the value itself holds, and a temporary copy of a value of more than 1 KiB or with added fields.
    @inlinable @inline(__always)
    public func value(from bytes: UnsafeRawBufferPointer) -> Value? {
        if isBitwise {
            guard bytes.count == MemoryLayout<Value>.size else { return nil }
            return .some(bytes.baseAddress.unsafelyUnwrapped.loadUnaligned(as: Value.self))
        }
        return withDecoded(bytes) { decoded -> Value in decoded.move() }
    }

    /// Gives `body` the value that has these bytes, to move or to destroy. Reading single fields there is faster than copying the value.
    @inlinable @inline(__always)
    package func withDecoded<Result>(_ bytes: UnsafeRawBufferPointer, _ body: (UnsafeMutablePointer<Value>) -> Result)
        -> Result?
    {
        withUnsafeTemporaryAllocation(byteCount: Self.roomBytes, alignment: 16) { memory in
            let target = memory.baseAddress.unsafelyUnwrapped
            return initialize(target, from: bytes) ? .some(body(target.assumingMemoryBound(to: Value.self))) : nil
        }
    }

    /// What ``initialize(_:from:)`` may write. The fast path writes whole words, and uses the last word to pad bytes that are shorter than one.
    @inlinable package static var roomBytes: Int { (MemoryLayout<Value>.size + 15) & ~15 + 16 }

    /// As ``value(from:)``, without copies of a large value. Returns whether the target is initialized.
    ///
    /// - Parameter target: ``roomBytes``, aligned to 16.
    @inlinable @inline(__always)
    package func initialize(_ target: UnsafeMutableRawPointer, from bytes: UnsafeRawBufferPointer) -> Bool {
        let (size, spare) = (MemoryLayout<Value>.size, target + Self.roomBytes - 8)
        if isBitwise {
            guard bytes.count == size else { return false }
            target.copyMemory(from: bytes.baseAddress.unsafelyUnwrapped, byteCount: size)
            return true
        }
        guard size <= FlatLayout.sizeLimit, var input = bytes.baseAddress else {
            return Plan.decode(bytes, plan, into: target)
        }
        var full = plan.pointee.flat
        if let layouts = plan.pointee.flatCases {
            guard bytes.count >= 4,
                let tag = plan.pointee.cases.unsafelyUnwrapped.tag(of: input.loadUnaligned(as: UInt32.self))
            else { return false }
            full = layouts[tag]
        }
        guard let full else { return Plan.decode(bytes, plan, into: target) }
        let flat = FlatLayout.choose(from: full) { Int($0.wire) < bytes.count && bytes[Int($0.wire)] == 0 }
        guard bytes.count == flat.pointee.byteCount else { return false }
        if bytes.count < 8 {
            spare.storeBytes(of: Plan.word(of: bytes), as: UInt64.self)
            input = UnsafeRawPointer(spare)
        }
        return flat.pointee.decode(input, size: size, into: target)
    }

    /// As ``decode(_:)``, and passes over the added fields of a newer type.
    package func decodeKnownFields(of bytes: [UInt8]) throws(WireError) -> Value {
        if let value = bytes.withUnsafeBytes({ value(from: $0) }) { return value }
        return try decode(bytes.withUnsafeBytes(PlanCache.grammar(of: plan).trimmed) ?? bytes)
    }

    /// Returns a hash of the whole value, for comparing replicas. It is not cryptographic.
    ///
    /// It is the same in every process. It does not depend on the order of fields, sets or dictionaries, nor on fields that are
    /// zero. It is 0 for a value that nests too deep for ``write(_:to:)``.
    public func digest(of value: Value) -> UInt64 {
        withUnsafePointer(to: value) { value in
            var digest: UInt64 = 0
            try? Nesting.deepen { levels in
                var digester = Digester(levels: levels)
                let word = digester.digestAll(value, plan)
                if !digester.isTooDeep { digest = word }
                return !digester.isTooDeep
            }
            return digest
        }
    }

    func value(
        from bytes: UnsafeRawBufferPointer, levels: Int, isSnapshot: Bool, fault: UnsafeMutablePointer<DecodingFault>
    ) -> Value? {
        withUnsafeTemporaryAllocation(of: Value.self, capacity: 1) { memory in
            let target = memory.baseAddress.unsafelyUnwrapped
            var decoder = ValueDecoder(bytes, levels: levels, isSnapshot: isSnapshot, fault: fault)
            return decoder.decodeAll(target, plan) ? .some(target.move()) : nil
        }
    }
}

// What the inlined functions call.
extension Plan {
    @usableFromInline
    static func tag(of value: UnsafeRawPointer, _ plan: PlanPointer) -> Int { plan.pointee.type.tag(of: value) }

    /// One to seven bytes as the low bytes of a word.
    @usableFromInline
    static func word(of bytes: UnsafeRawBufferPointer) -> UInt64 {
        guard bytes.count >= 4 else { return bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) } }
        let last = bytes.loadUnaligned(fromByteOffset: bytes.count &- 4, as: UInt32.self)
        return UInt64(bytes.loadUnaligned(as: UInt32.self)) | UInt64(last)
            &<< UInt64(truncatingIfNeeded: (bytes.count &- 4) &* 8)
    }

    @usableFromInline
    static func encode(_ value: UnsafeRawPointer, _ plan: PlanPointer, into buffer: UnsafeMutablePointer<WireBuffer>) {
        buffer.pointee.count = 0
        var encoder = ValueEncoder(into: buffer, levels: Nesting.limit, sorts: true)
        guard encoder.encodeItem(value, plan) else {
            buffer.pointee.count = 0
            return
        }
        if plan.pointee.additions != nil { moveAdditions(plan, in: buffer) }
    }
    @inline(never)
    private static func moveAdditions(_ plan: PlanPointer, in buffer: UnsafeMutablePointer<WireBuffer>) {
        var wire = WireBuffer()
        let isSplit = plan.pointee.additions?.split(buffer.pointee.bytes, into: &wire) == true
        buffer.pointee.count = 0
        if isSplit { wire.withBytes { buffer.pointee.append($0.baseAddress, count: $0.count) } }
    }

    @usableFromInline
    static func decode(_ bytes: UnsafeRawBufferPointer, _ plan: PlanPointer, into target: UnsafeMutableRawPointer)
        -> Bool
    {
        guard plan.pointee.additions == nil else { return decode(withAdditions: bytes, plan, into: target) }
        var decoder = ValueDecoder(bytes)
        return decoder.decodeAll(target, plan)
    }
    @inline(never)
    private static func decode(
        withAdditions bytes: UnsafeRawBufferPointer, _ plan: PlanPointer, into target: UnsafeMutableRawPointer
    ) -> Bool {
        var inPlace = WireBuffer()
        guard plan.pointee.additions?.join(bytes, .refuse, into: &inPlace) == true else { return false }
        return inPlace.withBytes { bytes in
            var decoder = ValueDecoder(bytes)
            return decoder.decodeAll(target, plan)
        }
    }
}
