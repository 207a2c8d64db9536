// A user's commands, as the controller hands them to the replicas, and the load that sends them in a cycle.
import FoundationEssentials
import Trireme
import TriremeRuntime
import TriremeTerminal

/// Commands one after another, each with the header that it has in a batch.
package struct CommandPool: Sendable, Equatable {
    /// No file within the limits of ``CommandFile`` makes a larger pool.
    package static let bytesMaximum: Int = 2 * CommandFile.bytesMaximum

    package private(set) var bytes: [UInt8] = []
    /// Where each command's header starts, and where the last command ends.
    private(set) var offsets: [Int] = [0]
    private var commandBytes: Int = 0
    /// The length that all commands have; 0 where they differ.
    private(set) var stride: Int = 0

    package init() {}

    /// Reads what ``write(to:)`` has stored.
    package init(path: String) throws(CLIError) {
        guard let stored = try? [UInt8](Data(contentsOf: URL(filePath: path))) else {
            throw CLIError("the run's commands cannot be read from \(path)")
        }
        try self.init(stored: stored, name: path)
    }

    package init(stored: [UInt8], name path: String) throws(CLIError) {
        var offset = 0
        while stored.count - offset >= CommandLayout.headerBytes {
            let length = Int(stored.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: offset, as: UInt32.self) })
            let start = offset + CommandLayout.headerBytes
            guard length > 0, length <= stored.count - start else { break }
            append(stored[start..<start + length])
            offset = bytes.count
        }
        guard count > 0, offset == stored.count else { throw CLIError("the run's commands in \(path) are damaged") }
    }

    package var count: Int { offsets.count - 1 }
    package var meanBytes: Double { Double(commandBytes) / Double(count) }

    package mutating func append(_ command: ArraySlice<UInt8>) {
        let start = bytes.count
        bytes.append(contentsOf: repeatElement(0, count: CommandLayout.footprint(command.count)))
        bytes.withUnsafeMutableBytes { target in
            _ = command.withUnsafeBytes { CommandLayout.store($0, at: target.baseAddress! + start) }
        }
        stride = count == 0 || stride == command.count ? command.count : 0
        offsets.append(bytes.count)
        commandBytes += command.count
    }

    package func write(to path: String) throws(CLIError) { try Self.write(Data(bytes), to: path) }
    package static func write(_ stored: Data, to path: String) throws(CLIError) {
        do { try stored.write(to: URL(filePath: path)) } catch {
            throw CLIError("the run's commands cannot be written to \(path): is its disk full?")
        }
    }
}

/// Copies the commands of a pool in order, and starts again at its end.
final class PoolSource: LoadSource {
    /// Commands have headers only where they have them in the batches that a client makes of them.
    private let bytes: [UInt8]
    private let offsets: [Int]
    private let commands: Int
    @exclusivity(unchecked) private var next: Int
    let stride: Int

    init(_ pool: CommandPool, first: Int) {
        let stride = PackedCommands.stride(pool.stride)
        self.stride = stride
        commands = pool.count
        next = first % pool.count
        var bare: [UInt8] = []
        for offset in pool.offsets.dropLast() where stride > 0 {
            bare += pool.bytes[(offset + CommandLayout.headerBytes)...].prefix(stride)
        }
        bytes = stride > 0 ? bare : pool.bytes
        offsets = stride > 0 ? (0...pool.count).map { $0 * stride } : pool.offsets
    }

    /// The bytes of the next `count` commands.
    private func length(_ count: Int) -> Int {
        let (cycles, last) = (next + count).quotientAndRemainder(dividingBy: commands)
        return cycles * bytes.count + offsets[last] - offsets[next]
    }

    func count(fitting room: Int) -> Int {
        guard stride == 0 else { return room / stride }
        var (fits, tooMany) = (0, room / CommandLayout.footprint(1) + 1)
        while tooMany - fits > 1 {
            let middle = (fits + tooMany) / 2
            if length(middle) <= room { fits = middle } else { tooMany = middle }
        }
        return fits
    }

    func fill(_ target: UnsafeMutableRawPointer, count: Int) -> Int {
        let total = length(count)
        bytes.copyCyclically(from: offsets[next], count: total, to: target)
        next = (next + count) % commands
        return total
    }
}

extension [UInt8] {
    /// Copies `count` bytes, and goes on at the first byte after the last.
    func copyCyclically(from start: Int, count: Int, to target: UnsafeMutableRawPointer) {
        withUnsafeBytes { source in
            var (offset, copied) = (start, 0)
            while copied < count {
                let part = Swift.min(count - copied, source.count - offset)
                (target + copied).copyMemory(from: source.baseAddress! + offset, byteCount: part)
                (offset, copied) = (0, copied + part)
            }
        }
    }
}
