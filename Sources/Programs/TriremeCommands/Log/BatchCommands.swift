// The commands of one batch, for `trireme log inspect --batch`.
import ArgumentParser
import Trireme
import TriremeCore
import TriremeRuntime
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
    ///
    /// - Parameter printer: adds the fields of a typed service's commands.
    static func lines(of record: InspectedRecord, _ printer: CommandPrinter?, isJSON: Bool) -> [String] {
        let content = record.header.content
        guard record.isWhole, content.isConsistent else { return [] }
        guard content.isCompressed else { return lines(of: content, record.payload, printer, isJSON: isJSON) }
        let room = UnsafeMutableRawPointer.allocate(byteCount: CompressedPayload.roomBytes, alignment: 16)
        defer { room.deallocate() }
        guard let payload = record.payload.baseAddress,
            let original = CompressedPayload.expand(content, payload: payload, into: room)
        else { return isJSON ? [] : ["  the batch does not expand, so no replica executes its commands"] }
        return lines(
            of: original, UnsafeRawBufferPointer(start: room, count: Int(original.payloadBytes)), printer,
            isJSON: isJSON)
    }
    /// The bytes that a compressed batch had before.
    static func uncompressedBytes(of record: InspectedRecord) -> UInt32? {
        guard record.isWhole, let payload = record.payload.baseAddress else { return nil }
        return CompressedPayload.original(of: record.header.content, payload: payload)?.payloadBytes
    }
    private static func lines(
        of content: BatchDescriptor, _ whole: UnsafeRawBufferPointer, _ printer: CommandPrinter?, isJSON: Bool
    ) -> [String] {
        guard content.form != .note else { return [] }
        guard content.form != .piece else { return lines(ofPiece: whole, isJSON: isJSON) }
        var (payload, envelopes) = (whole, [Envelope]())
        if content.form == .enveloped {
            guard var table = RunTable(payload) else { return [] }
            payload = table.commands
            while var run = table.next(), envelopes.count < content.count {
                for _ in 0..<run.count {
                    envelopes.append(run.envelope)
                    run.envelope.number += 1
                }
            }
        }
        guard content.commandStride == 0 || content.commandStride * Int(content.count) == payload.count else {
            return []
        }
        let batch = CommandBatch(
            payload: payload, count: Int(content.count), stride: content.commandStride, slot: 0, timestamp: 0,
            isOwn: false)
        var all: [[UInt8]] = []
        var commands = batch.commands
        while let command = commands.next() { all.append(command.withUnsafeBytes { Array($0) }) }
        return all.enumerated().flatMap { number, bytes -> [String] in
            let facts = number < envelopes.count ? facts(of: envelopes[number]) : []
            let title = "command \(number), \(bytes.count) bytes" + facts.map { ", \($0.name) \($0.value)" }.joined()
            let value = number < envelopes.count && envelopes[number].isControl ? nil : printer?.json(bytes)
            return lines(
                bytes, title: title, facts: [("command", UInt64(number))] + facts, value: value, isJSON: isJSON)
        }
    }
    private static func facts(of envelope: Envelope) -> [(name: String, value: UInt64)] {
        let number = envelope.isControl ? [("control", 1)] : envelope.session == 0 ? [] : [("number", envelope.number)]
        return [("session", envelope.session), ("deadline", envelope.deadline)].filter { $0.1 != 0 } + number
    }
    private static func lines(ofPiece payload: UnsafeRawBufferPointer, isJSON: Bool) -> [String] {
        let (total, offset) = payload.loadUnaligned(as: (UInt32, UInt32).self)
        let bytes = Array(payload[BatchForm.pieceHeaderBytes...])
        return lines(
            bytes, title: "piece of a large command, \(bytes.count) bytes at offset \(offset) of \(total)",
            facts: [("offset", UInt64(offset)), ("totalBytes", UInt64(total))], isJSON: isJSON)
    }
    private static func lines(
        _ bytes: [UInt8], title: String, facts: [(name: String, value: UInt64)], value: JSON? = nil, isJSON: Bool
    )
        -> [String]
    {
        guard !isJSON else {
            let members =
                facts.map { JSON.Member(name: $0.name, value: .unsigned($0.value)) }
                + (value.map { [JSON.Member(name: "value", value: $0)] } ?? [])
            return [JSON.object(members + [.init(name: "hex", value: .string(hex(bytes[...]).joined()))]).line]
        }
        return ["  " + title] + (value.map { ["    " + $0.line.printable] } ?? [])
            + stride(from: 0, to: bytes.count, by: rowBytes).map { row(bytes[$0...].prefix(rowBytes)) }
    }

    private static func hex(_ bytes: ArraySlice<UInt8>) -> [String] {
        bytes.map { $0.hex() }
    }
    private static func row(_ bytes: ArraySlice<UInt8>) -> String {
        let digits = hex(bytes).joined(separator: " ") + String(repeating: "   ", count: rowBytes - bytes.count)
        return "    \(digits)  " + String(decoding: bytes.map { (32..<127).contains($0) ? $0 : 46 }, as: UTF8.self)
    }
}
