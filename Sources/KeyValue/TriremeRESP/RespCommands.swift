// Finds commands by name, of either case.
import TriremeAccess
import TriremeKeyValue

/// The commands of ``RespSpec/all``. A name of up to eight bytes, as most have, is one word.
struct RespCommandTable: ~Copyable {
    struct Found {
        /// Index into ``RespSpec/all``.
        var place: UInt8 = 0
        var verb = RespVerb.quit
        var arity: Int8 = 0
        var operation = KeyValueOperation.get
        var options: KeyValueFlags = []
        var keys: RespSpec.Keys = .none
        var permission: Permission = .administer

        var spec: RespSpec { RespSpec.all[Int(place)] }
        @inline(__always) func takes(_ arguments: Int) -> Bool {
            arity >= 0 ? arguments == Int(arity) : arguments >= -Int(arity)
        }
    }
    private static let slots = 256
    let specs: [RespSpec]
    private let words: UnsafeMutablePointer<UInt64>
    private let found: UnsafeMutablePointer<Found>
    /// Names of up to sixteen bytes, in two words.
    private var long: [(first: UInt64, second: UInt64, found: Found)] = []

    init(hasShards: Bool) {
        specs = hasShards ? RespSpec.all : RespSpec.standalone
        words = .allocate(capacity: Self.slots)
        words.initialize(repeating: 0, count: Self.slots)
        found = .allocate(capacity: Self.slots)
        found.initialize(repeating: Found(), count: Self.slots)
        for (index, spec) in specs.enumerated() {
            let entry = Found(
                place: UInt8(index), verb: spec.action.verb, arity: Int8(spec.arity), operation: spec.action.operation,
                options: spec.action.options, keys: spec.keys, permission: spec.permission)
            Array(spec.name.utf8).withUnsafeBytes { name in
                guard name.count <= 8 else {
                    let (first, second) = Self.twoWords(name)
                    long.append((first, second, entry))
                    return
                }
                let word = Self.word(name)
                var slot = Self.slot(word)
                while words[slot] != 0 { slot = (slot + 1) % Self.slots }
                words[slot] = word
                found[slot] = entry
            }
        }
    }

    deinit {
        words.deallocate()
        found.deallocate()
    }

    /// The name's bytes in lower case; 0 for what has more than eight.
    @inline(__always)
    static func word(_ name: UnsafeRawBufferPointer) -> UInt64 {
        guard name.count <= 8 else { return 0 }
        var word: UInt64 = 0
        for byte in name {
            let isUpper = byte &- UInt8(ascii: "A") < 26
            word = word &<< 8 | UInt64(isUpper ? byte | 0x20 : byte)
        }
        return word
    }
    private static func twoWords(_ name: UnsafeRawBufferPointer) -> (UInt64, UInt64) {
        (word(UnsafeRawBufferPointer(rebasing: name[..<8])), word(UnsafeRawBufferPointer(rebasing: name[8...])))
    }

    @inline(__always)
    private static func slot(_ word: UInt64) -> Int { Int(truncatingIfNeeded: (word &* 0x9E37_79B9_7F4A_7C15) &>> 56) }

    @inline(__always)
    func find(_ name: UnsafeRawBufferPointer) -> Found? {
        let word = Self.word(name)
        guard word != 0 else { return findLong(name) }
        var slot = Self.slot(word)
        while words[slot] != 0 {
            if words[slot] == word { return found[slot] }
            slot = (slot &+ 1) % Self.slots
        }
        return nil
    }
    @inline(never)
    private func findLong(_ name: UnsafeRawBufferPointer) -> Found? {
        guard (9...16).contains(name.count) else { return nil }
        let (first, second) = Self.twoWords(name)
        return long.first { $0.first == first && $0.second == second }?.found
    }
}
