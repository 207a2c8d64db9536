// What `PlanBuilder` compiles from a type's metadata. A plan never changes and is never freed, so any thread may read it.

@usableFromInline typealias PlanPointer = UnsafeMutablePointer<Plan>

/// How to encode, decode and digest the values of one type.
@usableFromInline
struct Plan {
    typealias Kind = TypeLayout.Kind

    /// A field of a struct, or a case of an enum.
    struct Member {
        var plan: PlanPointer
        var offset = 0
        /// The hash of the name, for digests.
        var key: UInt64
        /// The hash of the name, for a case on the wire.
        var code: UInt32
        /// The plan's adapter makes the box of an indirect case.
        var isIndirect = false
        var isAdded = false
    }

    /// One action of the encoder or the decoder. Nested structs are flattened, and neighboring plain fields share a step.
    struct Step {
        enum Action: UInt8 { case copy, bool, simpleCase, other, added }
        var action: Action
        var offset: Int
        var byteCount: Int
        var plan: PlanPointer
        /// The index in `leaves` of its first field.
        var leaf: Int
    }

    /// A field that is not a struct itself, and its path from the struct that has the plan.
    struct Leaf {
        var path: String
        var offset: Int
        var plan: PlanPointer
        var isAdded = false
    }

    /// Whether the encoding is the value's memory, and any bytes of that length are a value.
    @usableFromInline var isBitwise = false
    var kind = Kind.structure
    /// Whether it is an enum without payloads whose one byte is the tag.
    var isSimpleEnum = false
    let type: RuntimeType
    let size: Int
    let stride: Int
    /// The bytes of the shortest encoding, without any payload or element. It is 0 only if all encodings are empty.
    var leastBytes = 0
    var steps = UnsafeBufferPointer<Step>(start: nil, count: 0)
    /// Fields in order, or cases by tag. Other kinds have their element, key and value, or representation here.
    var members = UnsafeBufferPointer<Member>(start: nil, count: 0)
    @usableFromInline var cases: CaseTable?
    /// The length of an inline array.
    var count = 0
    /// The fast path of a type that is not an enum. Only the plan that a `Wire` points to has a fast path.
    @usableFromInline var flat: UnsafePointer<FlatLayout>?
    /// The fast paths of an enum, by tag.
    @usableFromInline var flatCases: UnsafePointer<UnsafePointer<FlatLayout>?>?
    var adapter: Adapter?
    var boxer: Boxer?
    /// Set in the plan that a `Wire` points to, where a value can have added fields.
    var additions: Grammar?
    /// Set in the plan that a `Wire` points to, where a value can have a string or a character.
    var hasText: Bool = false
    /// Set in the plan that a `Wire` points to.
    var keyRisks: KeyRisks = KeyRisks()
    var keyTrait: Shape.KeyTrait?
    /// Whether it is a dictionary whose entries can change only through it. The rows of a large table may then cache their digests.
    var cachesDigests: Bool = false
    /// As they are stored, which a rename does not change.
    var names: [String] = []
    var retired: [String] = []
    var zeroFields: [String] = []
    var leaves: [Leaf] = []

    init(_ type: Any.Type) {
        self.type = RuntimeType(type)
        size = self.type.size
        stride = self.type.stride
    }
}

extension UnsafeMutablePointer<Plan> {
    /// The plan of the element, key, wrapped value or representation.
    @inline(__always) var inner: PlanPointer { pointee.members[0].plan }

    /// The plan that decides the bytes.
    var resolved: PlanPointer { pointee.kind == .represented ? inner.resolved : self }

    /// Whether it is an integer of 8 bytes.
    @inline(__always) var isWord: Bool { pointee.size == 8 && (pointee.kind == .unsigned || pointee.kind == .signed) }

    /// Whether an array of this type is one copy.
    @inline(__always) var isDense: Bool { pointee.isBitwise && pointee.size == pointee.stride }

    /// Whether every encoding has the least bytes.
    var hasFixedLength: Bool { pointee.steps.allSatisfy { $0.action != .other && $0.action != .added } }

    /// Calls `body` with the payload of an enum's value.
    @inline(__always)
    func withPayload<Result>(of value: UnsafeRawPointer, tag: Int, _ body: (UnsafeRawPointer) -> Result) -> Result {
        let type = pointee.type
        let member = pointee.members[tag]
        // The tag may be stored in spare bits of the payload, and other threads may read the value: so work on a copy.
        return withUnsafeTemporaryAllocation(byteCount: pointee.stride, alignment: 16) { memory in
            let copy = memory.baseAddress.unsafelyUnwrapped
            let borrows = type.isBitwiseBorrowable
            if borrows {
                copyBytes(pointee.size, from: value, to: copy)
            } else {
                type.initialize(copy, withCopyOf: value)
            }
            type.removeTag(from: copy)
            let result = body(member.isIndirect ? RuntimeType.contents(ofBox: copy) : UnsafeRawPointer(copy))
            if !borrows {
                type.add(tag: tag, to: copy)
                type.destroy(copy)
            }
            return result
        }
    }
}

/// Copies without a call of `memcpy` if there are few bytes.
@inline(__always)
func copyBytes(_ count: Int, from source: UnsafeRawPointer, to target: UnsafeMutableRawPointer) {
    if count > 64 { return target.copyMemory(from: source, byteCount: count) }
    @inline(__always) func move<Word: BitwiseCopyable>(_: Word.Type, at offset: Int) {
        target.storeBytes(
            of: source.loadUnaligned(fromByteOffset: offset, as: Word.self), toByteOffset: offset, as: Word.self)
    }
    // No two moves overlap, so that the CPU can forward each store to the load of a field.
    var done = count & ~15
    if count >= 16 {
        move(SIMD2<UInt64>.self, at: 0)
        if count >= 32 { move(SIMD2<UInt64>.self, at: 16) }
        if count >= 48 { move(SIMD2<UInt64>.self, at: 32) }
        if count == 64 { move(SIMD2<UInt64>.self, at: 48) }
    }
    if count & 8 != 0 {
        move(UInt64.self, at: done)
        done &+= 8
    }
    if count & 4 != 0 {
        move(UInt32.self, at: done)
        done &+= 4
    }
    if count & 2 != 0 {
        move(UInt16.self, at: done)
        done &+= 2
    }
    if count & 1 != 0 { move(UInt8.self, at: done) }
}

/// A copy of the elements that is never freed.
func immortal<Element>(_ elements: [Element]) -> UnsafeBufferPointer<Element> {
    let memory = UnsafeMutableBufferPointer<Element>.allocate(capacity: elements.count)
    _ = memory.initialize(from: elements)
    return UnsafeBufferPointer(memory)
}

/// The 32-bit FNV-1a hash of a case's name.
func caseCode(_ name: String) -> UInt32 { name.utf8.reduce(0x811C_9DC5) { ($0 ^ UInt32($1)) &* 0x0100_0193 } }
