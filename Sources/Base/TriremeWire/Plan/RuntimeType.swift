// All that this module knows about how the Swift runtime lays out types and their metadata, on 64-bit Linux.
// The sources are include/swift/ABI/Metadata.h, ValueWitness.def and RemoteInspection/Records.h in the Swift repository.

/// The runtime's metadata of one type.
struct RuntimeType: Equatable {
    enum Kind { case structure, enumeration, optional, tuple, reference, function, existential, other }

    /// A stored property, an element of a tuple, or a case of an enum.
    struct Member {
        var name: String
        /// `Void` for a case without a payload.
        var type: Any.Type
        var offset = 0
        var isIndirect = false
        /// Whether it is `weak` or `unowned`. `type` does not show that.
        var isWeak = false
    }

    private let metadata: UnsafeRawPointer
    private let witnesses: UnsafeRawPointer

    var type: Any.Type { unsafeBitCast(metadata, to: Any.Type.self) }

    init(_ type: Any.Type) {
        metadata = unsafeBitCast(type, to: UnsafeRawPointer.self)
        witnesses = metadata.load(fromByteOffset: -8, as: UnsafeRawPointer.self)
    }

    var kind: Kind {
        switch metadata.load(as: UInt.self) {
        case 0, 0x203, 0x305, 0x800...: .reference
        case 0x200: .structure
        case 0x201: .enumeration
        case 0x202: .optional
        case 0x301: .tuple
        case 0x302: .function
        case 0x303, 0x307: .existential
        default: .other
        }
    }

    // MARK: Value witnesses

    private typealias Unary = @convention(c) (UnsafeRawPointer, UnsafeRawPointer) -> Void
    private typealias Copy = @convention(c) (UnsafeRawPointer, UnsafeRawPointer, UnsafeRawPointer) -> UnsafeRawPointer
    private typealias GetTag = @convention(c) (UnsafeRawPointer, UnsafeRawPointer) -> UInt32
    private typealias SetTag = @convention(c) (UnsafeRawPointer, UInt32, UnsafeRawPointer) -> Void

    var size: Int { witnesses.load(fromByteOffset: 64, as: Int.self) }
    var stride: Int { witnesses.load(fromByteOffset: 72, as: Int.self) }
    /// Whether a copy of its bytes is a usable value while the original lives. A weak reference prevents that.
    var isBitwiseBorrowable: Bool { witnesses.load(fromByteOffset: 80, as: UInt32.self) & 0x110_0000 == 0 }

    func destroy(_ value: UnsafeMutableRawPointer) {
        witnesses.load(fromByteOffset: 8, as: Unary.self)(value, metadata)
    }

    func initialize(_ target: UnsafeMutableRawPointer, withCopyOf value: UnsafeRawPointer) {
        _ = witnesses.load(fromByteOffset: 16, as: Copy.self)(target, value, metadata)
    }

    /// The index of an enum's case in ``members``.
    func tag(of value: UnsafeRawPointer) -> Int {
        Int(witnesses.load(fromByteOffset: 88, as: GetTag.self)(value, metadata))
    }

    /// Turns an enum into its payload, in place.
    func removeTag(from value: UnsafeMutableRawPointer) {
        witnesses.load(fromByteOffset: 96, as: Unary.self)(value, metadata)
    }

    /// Turns a payload into an enum, in place.
    func add(tag: Int, to value: UnsafeMutableRawPointer) {
        witnesses.load(fromByteOffset: 104, as: SetTag.self)(value, UInt32(truncatingIfNeeded: tag), metadata)
    }

    /// The tags of `Optional`. Its payload starts at its first byte, and needs no ``removeTag(from:)``.
    static var someTag: Int { 0 }
    static var noneTag: Int { 1 }

    /// The payload of an indirect case. It follows the 16-byte header of its box, and no type has a larger alignment.
    static func contents(ofBox reference: UnsafeRawPointer) -> UnsafeRawPointer {
        reference.load(as: UnsafeRawPointer.self) + 16
    }

    /// One reference to a box, which is also what an indirect case of any other enum holds.
    indirect enum Box<Payload> { case holding(Payload) }

    // MARK: Descriptors

    private var descriptor: UnsafeRawPointer { metadata.load(fromByteOffset: 8, as: UnsafeRawPointer.self) }

    /// The module that declares a struct or an enum. It is `__C` for an imported type.
    var module: String {
        var context = descriptor
        while true {
            let distance = Int(context.load(fromByteOffset: 4, as: Int32.self))
            if distance == 0 { return Self.text(at: context + 8) }
            context += 4 + (distance & ~1)
            if distance & 1 == 1 { context = context.load(as: UnsafeRawPointer.self) }
        }
    }

    /// The name of a struct, an enum or a class that is not the standard library's; otherwise empty.
    var ownName: String {
        guard kind == .reference || (kind == .structure || kind == .enumeration) && module != "Swift" else { return "" }
        return "\(type)"
    }

    /// The name of the type that declares this one in its body or in an extension, if any does.
    var parentName: String? {
        // Without modules and private contexts, and with the arguments of a generic parent.
        var (parts, word, depth) = ([""], "", 0)
        for letter in String(reflecting: type).replacing(
            /\((unknown context at |extension in )[^)]*\)[.:]/, with: "")
        {
            if letter == "." {
                if depth == 0 { parts[(parts.count - 1)...] = [parts[parts.count - 1] + word, ""] }
                word = ""
                continue
            }
            word.append(letter)
            depth += letter == "<" ? 1 : letter == ">" ? -1 : 0
            if "<>, ".contains(letter) { parts[parts.count - 1] += exchange(&word, with: "") }
        }
        return parts.count > 2 ? parts[parts.count - 2] : nil
    }

    /// The members of a tuple, struct or enum; `nil` if the compiler left out their names or types.
    var members: [Member]? {
        if kind == .tuple { return elements }
        let first = Int(descriptor.load(fromByteOffset: 20, as: UInt32.self))
        let second = Int(descriptor.load(fromByteOffset: 24, as: UInt32.self))
        let count = kind == .structure ? first : (first & 0xFF_FFFF) + second
        if count == 0 { return [] }
        guard let fields = Self.target(of: descriptor + 16), fields.load(fromByteOffset: 12, as: UInt32.self) == count
        else { return nil }
        var members: [Member] = []
        for index in 0..<count {
            let record = fields + 16 + index * Int(fields.load(fromByteOffset: 10, as: UInt16.self))
            guard var member = member(record) else { return nil }
            if kind == .structure {
                member.offset = Int(metadata.load(fromByteOffset: second * 8 + index * 4, as: UInt32.self))
            }
            members.append(member)
        }
        return members
    }

    private func member(_ record: UnsafeRawPointer) -> Member? {
        let name = Self.text(at: record + 8)
        guard !name.isEmpty else { return nil }
        guard let mangled = Self.target(of: record + 4)?.assumingMemoryBound(to: UInt8.self) else {
            return kind == .structure ? nil : Member(name: name, type: Void.self)
        }
        // A symbolic reference in a mangled name may contain zero bytes.
        var length = 0
        while mangled[length] != 0 { length += mangled[length] <= 0x17 ? 5 : mangled[length] <= 0x1F ? 9 : 1 }
        guard
            let type = _getTypeByMangledNameInContext(
                mangled, UInt(length), genericContext: descriptor, genericArguments: metadata + 16)
        else { return nil }
        let isWeak = length > 2 && mangled[length - 2] == UInt8(ascii: "X") && "wou".utf8.contains(mangled[length - 1])
        return Member(name: name, type: type, isIndirect: record.load(as: UInt32.self) & 1 == 1, isWeak: isWeak)
    }

    private var elements: [Member] {
        let labels = metadata.load(fromByteOffset: 16, as: UnsafePointer<CChar>?.self).map {
            String(cString: $0).split(separator: " ", omittingEmptySubsequences: false)
        }
        return (0..<metadata.load(fromByteOffset: 8, as: Int.self)).map { index in
            let element = metadata + 24 + index * 16
            let label = labels?[index] ?? ""
            return Member(
                name: label.isEmpty ? String(index) : String(label), type: element.load(as: Any.Type.self),
                offset: Int(element.load(fromByteOffset: 8, as: UInt32.self)))
        }
    }

    private static func target(of relative: UnsafeRawPointer) -> UnsafeRawPointer? {
        let distance = Int(relative.load(as: Int32.self))
        return distance == 0 ? nil : relative + distance
    }

    private static func text(at relative: UnsafeRawPointer) -> String {
        target(of: relative).map { String(cString: $0.assumingMemoryBound(to: CChar.self)) } ?? ""
    }
}
