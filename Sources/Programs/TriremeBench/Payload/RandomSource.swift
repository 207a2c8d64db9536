// `--payload random`: commands that no compressor shrinks. The thread that makes the load.

/// Copies from a mebibyte of random bytes, and gives each command one of the keys of ``CounterLoad``. So the service works as much as it does by default.
final class RandomSource: LoadSource {
    private static let poolBytes: Int = 1 << 20

    let stride: Int
    private let pool: [UInt8]
    @exclusivity(unchecked) private var offset: Int = 0
    @exclusivity(unchecked) private var random: UInt64

    init(lane: Int, commandBytes: Int) {
        stride = commandBytes
        var random = 0x9E37_79B9_7F4A_7C15 &* UInt64(lane + 1)
        let words = (0..<Self.poolBytes / 8).map { _ in
            random = CounterLoad.next(random)
            return random
        }
        pool = words.withUnsafeBytes { Array($0) }
        self.random = random
    }

    func count(fitting bytes: Int) -> Int { bytes / stride }

    func fill(_ target: UnsafeMutableRawPointer, count: Int) -> Int {
        pool.copyCyclically(from: offset, count: count * stride, to: target)
        offset = (offset + count * stride) % Self.poolBytes
        var random = random
        for index in 0..<count {
            random = CounterLoad.next(random)
            target.storeBytes(
                of: CounterLoad.key(random).littleEndian, toByteOffset: index &* stride &+ CounterCommand.key,
                as: UInt64.self)
        }
        self.random = random
        return count * stride
    }
}
