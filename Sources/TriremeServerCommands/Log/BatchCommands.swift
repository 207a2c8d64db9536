// The commands of one batch, for `trireme log inspect --batch`.
import ArgumentParser
import Trireme
import TriremeCore
import TriremeStorage
import TriremeTerminal

/// A batch within its lane, as log lines write it: `g1.2:57`.
struct BatchName: ExpressibleByArgument, CustomStringConvertible {
    let generation: Generation
    let sequence: UInt64

    init?(argument: String) {
        // The full stop of a sentence is easily copied with it.
        guard let match = argument.wholeMatch(of: /g?(?:(\d+)\.)?(\d+):(\d+)\.?/), let epoch = UInt32(match.1 ?? "0"),
            let counter = UInt32(match.2), let sequence = UInt64(match.3)
        else { return nil }
        generation = Generation(epoch: epoch, counter: counter)
        self.sequence = sequence
    }
    var description: String { "\(generation):\(sequence)" }

    func matches(_ record: InspectedRecord) -> Bool {
        let batch = record.header.content
        return record.header.kind == .batch && batch.generation == generation && batch.sequence == sequence
    }
}

enum BatchCommands {
    private static let rowBytes = 32

    /// Each command with its number and length, and all its bytes: in hexadecimal digits, and beside them as ASCII.
    static func lines(of record: InspectedRecord, isJSON: Bool) -> [String] {
        let content = record.header.content
        guard record.isWhole, content.stride == 0 || Int(content.stride) * Int(content.count) == record.payload.count
        else { return [] }
        let batch = CommandBatch(
            payload: record.payload, count: Int(content.count), stride: Int(content.stride), slot: 0, timestamp: 0,
            isOwn: false)
        var all: [[UInt8]] = []
        var commands = batch.commands
        while let command = commands.next() { all.append(command.withUnsafeBytes { Array($0) }) }
        return all.enumerated().flatMap { number, bytes -> [String] in
            guard !isJSON else {
                return [JSON.members(["command": .integer(number), "hex": .string(hex(bytes[...]).joined())]).line]
            }
            return ["  command \(number), \(bytes.count) bytes"]
                + stride(from: 0, to: bytes.count, by: rowBytes).map { row(bytes[$0...].prefix(rowBytes)) }
        }
    }

    private static func hex(_ bytes: ArraySlice<UInt8>) -> [String] {
        bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }
    }
    private static func row(_ bytes: ArraySlice<UInt8>) -> String {
        let digits = hex(bytes).joined(separator: " ") + String(repeating: "   ", count: rowBytes - bytes.count)
        return "    \(digits)  " + String(decoding: bytes.map { (32..<127).contains($0) ? $0 : 46 }, as: UTF8.self)
    }
}
