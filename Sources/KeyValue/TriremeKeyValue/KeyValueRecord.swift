// One key with its value, as it lies in the arena.

/// What a record is besides a string under a key.
struct KeyValueForm: OptionSet {
    let rawValue: UInt32
    /// A long string whose digest does not need its key hashed in (``KeyValueStringDigest``). Its key lies at the end of its piece.
    /// So RENAME neither reads nor moves the value.
    static let inBlocks = Self(rawValue: 1 << 27)
    /// The value is that of a hash (``KeyValueFields``).
    static let hash = Self(rawValue: 1 << 28)
    /// Together with `hash`: the value is the address of a ``KeyValueLargeHash``.
    static let large = Self(rawValue: 1 << 29)
    /// A deadline stands behind the value.
    static let expires = Self(rawValue: 1 << 31)
    static let all: Self = [.inBlocks, .hash, .large, .expires]
}

/// A view of a record:
///
///     +0   u64  the record's part of the state's digest
///     +8   u17  bytes of the key
///          u15  mark: which snapshot it has gone into, or came after (``KeyValueCursor``)
///     +12  u27  bytes of the value
///          u5   form
///     +16  the key, unless the value is in blocks; then the value
///      …   where it expires: u64 the last millisecond of its life, u64 its place among the deadlines (``KeyValueDeadlines``)
struct KeyValueRecord {
    static let headerBytes = 16
    /// Most bytes of a key, and the highest mark.
    static let keyBytesMaximum = 1 << 17 - 1
    static let markMaximum: UInt16 = 0x7FFF
    private static let lengthMask: UInt32 = 0x07FF_FFFF

    let base: UnsafeMutableRawPointer

    @inline(__always) init(_ base: UnsafeMutableRawPointer) { self.base = base }
    @inline(__always) init(bits: UInt64) { base = UnsafeMutableRawPointer(bitPattern: UInt(bits))! }
    @inline(__always) var bits: UInt64 { UInt64(UInt(bitPattern: base)) }

    @inline(__always) var digest: UInt64 {
        get { base.load(as: UInt64.self) }
        nonmutating set { base.storeBytes(of: newValue, as: UInt64.self) }
    }
    @inline(__always) var keyBytes: Int {
        Int(base.load(fromByteOffset: 8, as: UInt32.self) & 0x1_FFFF)
    }
    /// Sets both at once, for a new record.
    @inline(__always) func setKeyBytes(_ count: Int, mark: UInt16) {
        base.storeBytes(of: UInt32(count) | UInt32(mark) << 17, toByteOffset: 8, as: UInt32.self)
    }
    @inline(__always) var mark: UInt16 {
        get { base.load(fromByteOffset: 10, as: UInt16.self) >> 1 }
        nonmutating set { setKeyBytes(keyBytes, mark: newValue) }
    }
    /// Length and form of the value in one word, as it stands in snapshots, too.
    @inline(__always) var valueWord: UInt32 { base.load(fromByteOffset: 12, as: UInt32.self) }
    @inline(__always) var valueBytes: Int { Int(valueWord & Self.lengthMask) }
    @inline(__always) var form: KeyValueForm { KeyValueForm(rawValue: valueWord & ~Self.lengthMask) }
    @inline(__always) func setValue(bytes count: Int, _ form: KeyValueForm) {
        base.storeBytes(of: UInt32(count) | form.rawValue, toByteOffset: 12, as: UInt32.self)
    }
    /// Takes such a word apart. `nil` for a form that this program does not know.
    static func value(_ word: UInt32) -> (bytes: Int, form: KeyValueForm)? {
        let form = KeyValueForm(rawValue: word & ~lengthMask)
        return KeyValueForm.all.isSuperset(of: form) ? (Int(word & lengthMask), form) : nil
    }

    @inline(__always) var keyStart: UnsafeMutableRawPointer {
        _slowPath(form.contains(.inBlocks)) ? keyAtEnd : base + Self.headerBytes
    }
    @inline(never) private var keyAtEnd: UnsafeMutableRawPointer {
        base + (KeyValueArena.pieceBytes(sizeClass) - keyBytes)
    }
    @inline(__always) var valueStart: UnsafeMutableRawPointer {
        base + (Self.headerBytes &+ (form.contains(.inBlocks) ? 0 : keyBytes))
    }
    @inline(__always) var key: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: keyStart, count: keyBytes) }
    @inline(__always) var value: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: valueStart, count: valueBytes) }
    @inline(__always) var sizeClass: Int { Self.sizeClass(keyBytes, valueBytes, form) }

    @inline(__always) static func sizeClass(_ keyBytes: Int, _ valueBytes: Int, _ form: KeyValueForm) -> Int {
        KeyValueArena.sizeClass(
            headerBytes &+ keyBytes &+ valueBytes &+ (form.contains(.expires) ? deadlineBytes : 0))
    }

    /// Whether a key of this length needs a piece of the same size.
    func fits(keyBytes: Int) -> Bool { Self.sizeClass(keyBytes, valueBytes, form) == sizeClass }
    /// Takes the header and the key of another record, and what fits of its value.
    func fill(from old: KeyValueRecord, valueBytes: Int, _ form: KeyValueForm) {
        base.copyMemory(from: old.base, byteCount: Self.headerBytes)
        setValue(bytes: valueBytes, form)
        keyStart.copyMemory(from: old.keyStart, byteCount: keyBytes)
        valueStart.copyMemory(from: old.valueStart, byteCount: min(old.valueBytes, valueBytes))
    }

    /// Whether versions 2 and 3 have a record for a key and a value, also with a deadline.
    static func fits(_ keyBytes: Int, _ valueBytes: Int) -> Bool {
        sizeClass(keyBytes, valueBytes, .expires) < KeyValueArena.classes
    }

    // MARK: Hashes

    static let largeValueBytes = MemoryLayout<UInt>.size
    @inline(__always) var large: KeyValueLargeHash? {
        guard form.contains(.large) else { return nil }
        return Unmanaged.fromOpaque(valueStart.loadUnaligned(as: UnsafeRawPointer.self)).takeUnretainedValue()
    }
    func point(to large: KeyValueLargeHash) {
        valueStart.storeBytes(of: Unmanaged.passUnretained(large).toOpaque(), as: UnsafeMutableRawPointer.self)
    }
    /// The value of a field. Only of a hash, small or large.
    @inline(__always) func field(_ name: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        if let large { large.find(name)?.value } else { KeyValueFields(value).find(name)?.value }
    }
    var fieldCount: Int { large?.count ?? KeyValueFields(value).count }

    // MARK: Where it expires

    private static let deadlineBytes = 16
    /// What a snapshot has of a record: the key, the value, and its deadline if it has one.
    static func bytesInSnapshots(_ keyBytes: Int, _ valueBytes: Int, _ form: KeyValueForm) -> Int {
        keyBytes + valueBytes + (form.contains(.expires) ? 8 : 0)
    }
    var bytesInSnapshots: Int { Self.bytesInSnapshots(keyBytes, valueBytes, form) }
    /// The last millisecond of its life. Only of a record that expires.
    var deadline: UInt64 {
        get { (valueStart + valueBytes).loadUnaligned(as: UInt64.self) }
        nonmutating set { (valueStart + valueBytes).storeBytes(of: newValue, as: UInt64.self) }
    }
    var deadlinePlace: Int {
        get { Int((valueStart + valueBytes).loadUnaligned(fromByteOffset: 8, as: UInt64.self)) }
        nonmutating set { (valueStart + valueBytes).storeBytes(of: UInt64(newValue), toByteOffset: 8, as: UInt64.self) }
    }
    /// 0 of a record that does not expire.
    @inline(__always) var deadlineIfAny: UInt64 { form.contains(.expires) ? deadline : 0 }
    /// Whether its life is over.
    @inline(__always) func isExpired(_ now: UInt64) -> Bool { form.contains(.expires) && deadline < now }
}

@inline(__always)
func bytesAreEqual(_ a: UnsafeRawBufferPointer, _ b: UnsafeRawBufferPointer) -> Bool {
    let count = a.count
    guard count == b.count else { return false }
    guard count > 0, let p = a.baseAddress, let q = b.baseAddress else { return true }
    // Keys are short: eight bytes at a time, the last eight overlapping.
    if count >= 8 {
        var offset = 0
        while offset < count &- 8 {
            if p.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                != q.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            {
                return false
            }
            offset &+= 8
        }
        return p.loadUnaligned(fromByteOffset: count &- 8, as: UInt64.self)
            == q.loadUnaligned(fromByteOffset: count &- 8, as: UInt64.self)
    }
    for offset in 0..<count
    where p.load(fromByteOffset: offset, as: UInt8.self) != q.load(fromByteOffset: offset, as: UInt8.self) {
        return false
    }
    return true
}
