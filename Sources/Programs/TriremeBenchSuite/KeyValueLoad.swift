// Load for the key-value service: SET and GET by turns, on as many keys as the counter service has.
import Trireme
import TriremeBench
import TriremeKeyValue

/// Writes encoded commands. A SET has the length asked for; a GET is as short as it is.
final class KeyValueSource: LoadSource {
    static let keyBytes = 16
    static let defaultKeys: UInt64 = 1 << 19
    /// Least bytes of a SET: the encoded header, two lengths, the key.
    static let commandBytesMinimum = 4 + 2 * 4 + keyBytes

    private let keys: UInt64
    /// Keys that are written in turn before any other command.
    @exclusivity(unchecked) private var filling: Range<UInt64>
    /// A SET and a GET as a batch has them, with a key of zeros. Copying them costs much less than encoding.
    private let set: [UInt8]
    private let get: [UInt8]
    @exclusivity(unchecked) private var random: UInt64
    @exclusivity(unchecked) private var written: UInt64 = 0

    init(lane: Int, commandBytes: Int, keys: UInt64 = KeyValueSource.defaultKeys, filling: Range<UInt64> = 0..<0) {
        func encode(_ operation: KeyValueOperation, _ arguments: [[UInt8]]) -> [UInt8] {
            var encoder = KeyValueEncoder(bytesMaximum: commandBytes + 64)
            encoder.begin(operation, count: arguments.count)
            for argument in arguments { argument.withUnsafeBytes { encoder.add($0) } }
            var entry = [UInt8](repeating: 0, count: CommandLayout.footprint(encoder.command.count))
            _ = entry.withUnsafeMutableBytes { CommandLayout.store(encoder.command, at: $0.baseAddress!) }
            return entry
        }
        self.keys = keys
        self.filling = filling
        let key = Array("key:000000000000".utf8)
        set = encode(.set, [key, (0..<commandBytes - Self.commandBytesMinimum).map { UInt8(33 + $0 % 90) }])
        get = encode(.get, [key])
        random = 88_172_645_463_325_252 &* UInt64(lane + 1)
    }

    var stride: Int { 0 }
    func count(fitting bytes: Int) -> Int { filling.isEmpty ? bytes / (set.count + get.count) * 2 : bytes / set.count }

    func fill(_ target: UnsafeMutableRawPointer, count: Int) -> Int {
        set.withUnsafeBytes { set in
            get.withUnsafeBytes { get in
                var offset = 0
                for _ in 0..<count {
                    let isSet = !filling.isEmpty || written % 2 == 0
                    let entry = isSet ? set : get
                    (target + offset).copyMemory(from: entry.baseAddress!, byteCount: entry.count)
                    // The key follows the command's header, and a length for each argument.
                    let keyEnd = offset + CommandLayout.headerBytes + (isSet ? 12 : 8) + Self.keyBytes
                    Self.writeDigits(filling.popFirst() ?? nextRandom() % keys, before: target + keyEnd)
                    offset += entry.count
                    written &+= 1
                }
                return offset
            }
        }
    }

    private func nextRandom() -> UInt64 {
        random ^= random << 13
        random ^= random >> 7
        random ^= random << 17
        return random
    }
    /// The key in digits, as redis-benchmark writes them. Six at least, so that the loop's end is predictable.
    private static func writeDigits(_ key: UInt64, before end: UnsafeMutableRawPointer) {
        var (rest, digits) = (key, 0)
        while digits < 6 || rest > 0 && digits < 12 {
            digits += 1
            (end - digits).storeBytes(of: UInt8(truncatingIfNeeded: 48 &+ rest % 10), as: UInt8.self)
            rest /= 10
        }
    }
}

/// Writes GETs of random keys of a ``KeyValueSource``. It copies one encoded GET and changes the key's last digits, so that the load
/// generator costs little beside a read.
final class KeyValueQueries: LoadSource {
    /// The length, the encoded header, the key's length and the key.
    private static var footprint: Int { 4 + 4 + 4 + 16 }

    private let template = UnsafeMutableRawPointer.allocate(byteCount: footprint, alignment: 8)
    /// The three digits of each number below 1000, the first in the lowest byte.
    private let digits = UnsafeMutablePointer<UInt32>.allocate(capacity: 1_000)
    @exclusivity(unchecked) private var random: UInt64

    init(lane: Int) {
        precondition(KeyValueSource.defaultKeys <= 1_000_000, "a key has more than six digits")
        random = 0x2545_F491_4F6C_DD1D &* UInt64(lane + 1)
        for number in 0..<UInt32(1_000) {
            let (hundreds, tens, ones) = (number / 100, number / 10 % 10, number % 10)
            digits[Int(number)] = 0x30_3030 | hundreds | tens << 8 | ones << 16
        }
        var encoder = KeyValueEncoder(bytesMaximum: 128)
        encoder.begin(.get, count: 1)
        Array("key:000000000000".utf8).withUnsafeBytes { encoder.add($0) }
        precondition(CommandLayout.footprint(encoder.command.count) == Self.footprint, "a GET has another length")
        _ = CommandLayout.store(encoder.command, at: template)
    }
    deinit {
        template.deallocate()
        digits.deallocate()
    }

    var stride: Int { 0 }
    func count(fitting bytes: Int) -> Int { bytes / Self.footprint }

    func fill(_ target: UnsafeMutableRawPointer, count: Int) -> Int {
        let (template, digits, mask) = (template, digits, KeyValueSource.defaultKeys - 1)
        var random = random
        for index in 0..<count {
            random ^= random << 13
            random ^= random >> 7
            random ^= random << 17
            let key = Int(truncatingIfNeeded: random & mask)
            let last = 0x3030 | UInt64(digits[key / 1_000]) << 16 | UInt64(digits[key % 1_000]) << 40
            let entry = target + index &* Self.footprint
            entry.copyMemory(from: template, byteCount: Self.footprint - 8)
            entry.storeBytes(of: last.littleEndian, toByteOffset: Self.footprint - 8, as: UInt64.self)
        }
        self.random = random
        return count * Self.footprint
    }
}

extension BenchService {
    /// The key-value service that `trireme serve` runs.
    package static let keyValue = BenchService(
        name: "kv", commandBytesMinimum: KeyValueSource.commandBytesMinimum,
        // The keys of the load with their values, once all of them are there.
        stateBytes: 64 << 20, machine: { KeyValueStore() },
        source: { KeyValueSource(lane: $0, commandBytes: $1) },
        reads: ReadService(
            keys: KeyValueSource.defaultKeys, queries: { KeyValueQueries(lane: $0) },
            filling: { KeyValueSource(lane: 0, commandBytes: $1, filling: $0) },
            answerBytes: { commandBytes in
                let valueBytes = commandBytes - KeyValueSource.commandBytesMinimum
                return "$\(valueBytes)\r\n".utf8.count + valueBytes + 2
            }))
}

extension StateService {
    /// The same, over as many keys as are asked for.
    package static let keyValue = StateService(
        keyBytes: 8 + KeyValueSource.keyBytes, machine: { KeyValueStore() },
        source: { lane, keys, valueBytes, filling in
            KeyValueSource(
                lane: lane, commandBytes: KeyValueSource.commandBytesMinimum + valueBytes, keys: keys, filling: filling)
        })
}
