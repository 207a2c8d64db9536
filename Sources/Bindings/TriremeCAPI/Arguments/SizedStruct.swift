// Structs that begin with their size. The caller's header may be older or newer than this library's.
import CTriremeAPI
import Trireme

/// Only for structs of trireme.h, which are plain bytes.
protocol SizedStruct {
    /// All zeros.
    init()
    /// Up to the end of the last field that no caller can do without.
    static var leastSize: Int { get }
}

extension trireme_machine: SizedStruct { static var leastSize: Int { 56 } }
extension trireme_options: SizedStruct { static var leastSize: Int { 40 } }
extension trireme_status: SizedStruct { static var leastSize: Int { 8 } }
extension trireme_member: SizedStruct { static var leastSize: Int { 8 } }
extension trireme_change: SizedStruct { static var leastSize: Int { 16 } }
extension trireme_hold: SizedStruct { static var leastSize: Int { 120 } }
extension trireme_attach_options: SizedStruct { static var leastSize: Int { 4 } }
extension trireme_agent_options: SizedStruct { static var leastSize: Int { 24 } }
extension trireme_connect_options: SizedStruct { static var leastSize: Int { 16 } }
extension trireme_command: SizedStruct { static var leastSize: Int { 32 } }
extension trireme_query: SizedStruct { static var leastSize: Int { 32 } }
extension trireme_subscription: SizedStruct { static var leastSize: Int { 24 } }
extension trireme_completion: SizedStruct { static var leastSize: Int { 72 } }
extension trireme_client_status: SizedStruct { static var leastSize: Int { 16 } }
extension trireme_shard: SizedStruct { static var leastSize: Int { 8 } }
extension trireme_backup_file: SizedStruct { static var leastSize: Int { 16 } }
extension trireme_backup_summary: SizedStruct { static var leastSize: Int { 8 } }
extension trireme_recovery: SizedStruct { static var leastSize: Int { 32 } }

/// A larger size is taken for a field that was never set.
private var mostSize: Int { 4_096 }

extension SizedStruct {
    /// The size that the caller's struct says it has.
    @inline(__always)
    static func size(at start: UnsafeRawPointer) throws(TriremeError) -> Int {
        let size = Int(start.loadUnaligned(as: UInt32.self))
        guard size >= leastSize, size <= mostSize, size % MemoryLayout<Self>.alignment == 0 else {
            throw wrong(size: size)
        }
        return size
    }
    @inline(never)
    private static func wrong(size: Int) -> TriremeError {
        .argument(
            "the size in a \(Self.self) is \(size); a multiple of \(MemoryLayout<Self>.alignment) from \(leastSize) to \(mostSize) is needed: "
                + "set it to sizeof(\(Self.self))")
    }

    init(from start: UnsafeRawPointer?, _ name: StaticString) throws(TriremeError) {
        let start = try required(start, name)
        try self.init(at: start, size: Self.size(at: start))
    }
    @inline(__always)
    init(at start: UnsafeRawPointer, size: Int) throws(TriremeError) {
        self =
            size == MemoryLayout<Self>.size
            ? start.assumingMemoryBound(to: Self.self).pointee : try Self.resized(start, size: size)
    }
    @inline(never)
    private static func resized(_ start: UnsafeRawPointer, size: Int) throws(TriremeError) -> Self {
        let (bytes, known) = (UnsafeRawBufferPointer(start: start, count: size), min(size, MemoryLayout<Self>.size))
        if let offset = bytes[known...].firstIndex(where: { $0 != 0 }) {
            throw .argument(
                "a \(Self.self) has a field at byte \(offset), and this library knows \(known) bytes: set that field to 0, or install a newer library"
            )
        }
        var value = Self()
        withUnsafeMutableBytes(of: &value) { $0.copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes[..<known])) }
        return value
    }

    func store(in target: UnsafeMutableRawPointer?, _ name: StaticString) throws(TriremeError) {
        let target = try required(target, name)
        store(at: target, size: try Self.size(at: target))
    }
    /// Writes `size` bytes. Fields that this library does not know become 0.
    @inline(__always)
    func store(at target: UnsafeMutableRawPointer, size: Int) {
        if size == MemoryLayout<Self>.size {
            target.assumingMemoryBound(to: Self.self).initialize(to: self)
        } else {
            storeResized(at: target, size: size)
        }
        target.storeBytes(of: UInt32(truncatingIfNeeded: size), as: UInt32.self)
    }
    @inline(never)
    private func storeResized(at target: UnsafeMutableRawPointer, size: Int) {
        let bytes = UnsafeMutableRawBufferPointer(start: target, count: size)
        bytes.initializeMemory(as: UInt8.self, repeating: 0)
        withUnsafeBytes(of: self) { bytes.copyMemory(from: UnsafeRawBufferPointer(rebasing: $0.prefix(size))) }
    }
}

/// An array of the caller's. Its first element's size is the distance between the elements.
struct SizedArray<Element: SizedStruct> {
    private let start: UnsafeMutableRawPointer?
    private let size: Int
    private(set) var count: Int

    /// An array of the library's own.
    init(_ own: UnsafeMutableBufferPointer<Element>) {
        (start, size, count) = (UnsafeMutableRawPointer(own.baseAddress), MemoryLayout<Element>.size, own.count)
    }

    @inline(__always)
    init(_ start: UnsafeRawPointer?, count: Int, _ name: StaticString) throws(TriremeError) {
        try check(count: count, of: name)
        self.start = UnsafeMutableRawPointer(mutating: start)
        self.count = count
        size = count == 0 ? 0 : try Element.size(at: required(start, name))
    }

    /// The index is below ``count``.
    @inline(__always)
    func load(_ index: Int) throws(TriremeError) -> Element {
        try Element(at: start.unsafelyUnwrapped + index &* size, size: size)
    }
    /// The index is below ``count``.
    @inline(__always)
    func store(_ element: Element, at index: Int) {
        element.store(at: start.unsafelyUnwrapped + index &* size, size: size)
    }

    @inline(__always)
    func prefix(_ most: Int) -> SizedArray {
        var part = self
        part.count = min(count, most)
        return part
    }

    /// Stores as many as fit.
    func fill(with elements: [Element]) {
        for (index, element) in elements.prefix(count).enumerated() { store(element, at: index) }
    }
}

// MARK: For the test kit

extension trireme_test_options: SizedStruct {
    static var leastSize: Int { 16 }
    package init(reading start: UnsafeRawPointer?) throws(TriremeError) { try self.init(from: start, "options") }
}
extension trireme_step: SizedStruct {
    static var leastSize: Int { 8 }
    package init(reading start: UnsafeRawPointer?) throws(TriremeError) { try self.init(from: start, "step") }
}
