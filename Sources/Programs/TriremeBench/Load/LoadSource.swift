// Where a load's commands come from: a service's own kind of commands, written straight into a batch's buffer.
import Trireme

/// Writes commands. One dynamic call a batch.
package protocol LoadSource: AnyObject {
    /// Bytes of each command, or 0 when each carries its own length.
    var stride: Int { get }
    /// How many of the next commands fit into so many bytes.
    func count(fitting bytes: Int) -> Int
    /// Writes the next commands as a batch lays them out. Returns their bytes.
    func fill(_ target: UnsafeMutableRawPointer, count: Int) -> Int
}

/// Commands of the counter service.
package final class CounterSource: LoadSource {
    @exclusivity(unchecked) private var load: CounterLoad

    package init(lane: Int, commandBytes: Int) { load = CounterLoad(lane: lane, commandBytes: commandBytes) }

    package var stride: Int { load.commandBytes }
    package func count(fitting bytes: Int) -> Int { bytes / load.commandBytes }
    package func fill(_ target: UnsafeMutableRawPointer, count: Int) -> Int {
        load.fill(target, count: count)
        return count * load.commandBytes
    }
}

/// Queries of the counter service: commands that would add 0 to a random key.
package final class CounterQueries: LoadSource {
    private static let footprint = CommandLayout.footprint(CounterCommand.bytesMinimum)
    @exclusivity(unchecked) private var random: UInt64

    package init(lane: Int) { random = 0x2545_F491_4F6C_DD1D &* UInt64(lane + 1) }

    package var stride: Int { 0 }
    package func count(fitting bytes: Int) -> Int { bytes / Self.footprint }
    package func fill(_ target: UnsafeMutableRawPointer, count: Int) -> Int {
        let footprint = Self.footprint
        target.initializeMemory(as: UInt8.self, repeating: 0, count: count * footprint)
        for index in 0..<count {
            let entry = target + index &* footprint
            random = CounterLoad.next(random)
            entry.storeBytes(of: UInt32(CounterCommand.bytesMinimum).littleEndian, as: UInt32.self)
            entry.storeBytes(
                of: CounterLoad.key(random).littleEndian, toByteOffset: CommandLayout.headerBytes + CounterCommand.key,
                as: UInt64.self)
        }
        return count * footprint
    }
}

/// Some commands of one source, and then those of another. Both must have one stride.
final class ChainedSource: LoadSource {
    private let first: any LoadSource
    private let second: any LoadSource
    @exclusivity(unchecked) private var left: Int

    init(_ first: any LoadSource, count: Int, then second: any LoadSource) {
        precondition(first.stride == second.stride, "chained sources differ in their stride")
        self.first = first
        self.second = second
        left = count
    }

    var stride: Int { second.stride }
    func count(fitting bytes: Int) -> Int {
        left > 0 ? min(left, first.count(fitting: bytes)) : second.count(fitting: bytes)
    }
    func fill(_ target: UnsafeMutableRawPointer, count: Int) -> Int {
        guard left > 0 else { return second.fill(target, count: count) }
        left -= count
        return first.fill(target, count: count)
    }
}
