// What a report says about the commands of its run.
import Trireme
import TriremeRuntime
import TriremeTerminal

package struct PayloadFigures: Sendable {
    private let payload: BenchPayload
    private let batchBytes: Int
    /// How many times a full batch shrinks with LZ4; nil until it is measured, and where no command fits a batch.
    private var ratio: Double?

    package init(_ options: BenchOptions) {
        payload = options.payload
        batchBytes = options.batchBytes
    }

    /// Compresses some batches of a new source.
    package mutating func measure(_ source: any LoadSource) {
        let room = min(batchBytes, CompressedPayload.roomBytes)
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: 2 * room, alignment: 64)
        defer { memory.deallocate() }
        var (before, after): (Int, Int) = (0, 0)
        for _ in 0..<16 {
            let bytes = source.fill(memory.baseAddress!, count: source.count(fitting: room))
            before += bytes
            after +=
                CompressedPayload.compress(
                    UnsafeRawBufferPointer(rebasing: memory[..<bytes]),
                    into: UnsafeMutableRawBufferPointer(rebasing: memory[room..<room + bytes])) ?? bytes
        }
        ratio = after > 0 ? Double(before) / Double(after) : nil
    }

    /// A compressor then finds whole commands again, which real traffic would not repeat.
    private var repeatsWithinBatch: Bool { payload.file.map { $0.bytes.count < batchBytes } ?? false }

    package var line: String {
        var text = "payload: \(payload.kind.rawValue)"
        if case .file(let pool, let name) = payload {
            text += " \(name), \(Format.grouped(pool.count)) command\(pool.count == 1 ? "" : "s")"
        }
        if let ratio { text += ", ratio \(Format.fixed(ratio, 2)) with LZ4" }
        if let pool = payload.file, pool.meanBytes < Double(CounterCommand.bytesMinimum) {
            text += "; the counter does no work for commands under \(CounterCommand.bytesMinimum) bytes"
        }
        return text + (repeatsWithinBatch ? "; the file repeats within a batch, so it compresses too well" : "")
    }

    var json: JSON {
        var name = JSON.null
        if case .file(_, let path) = payload { name = .string(path) }
        return .members([
            "name": .string(payload.kind.rawValue), "file": name,
            "ratio": ratio.map { .number(Format.rounded($0, 3)) } ?? .null,
            "fileCommands": payload.file.map { .integer($0.count) } ?? .null,
            "repeatsWithinBatch": .bool(repeatsWithinBatch),
        ])
    }
}
