// The bytes that the two processes exchange. Both run the same executable, so the format is free to change.
import Trireme

extension SecondProcess.Order {
    func encode() throws -> [UInt8] {
        var writer = SnapshotWriter()
        for number in [lastCall, second, versions.lowerBound, versions.upperBound] { try writer.write(number) }
        try writer.put([site] + failedSites) { try $1.put(Array($0.utf8)) }
        try writer.put(expected)
        try writer.put(steps) { step, writer in
            let (kind, number, bytes): (UInt8, UInt64, [UInt8]) =
                switch step {
                case .command(let bytes, let session): (0, session ?? 0, bytes)
                case .wait(let duration): (1, duration.microseconds, [])
                case .endSession(let session, let reason): (reason == .closed ? 2 : 3, session, [])
                }
            try writer.write(kind)
            try writer.write(number)
            try writer.put(bytes)
        }
        return writer.bytes
    }

    init(_ bytes: [UInt8]) throws {
        var reader = SnapshotReader(bytes)
        (lastCall, second) = (try reader.read(), try reader.read())
        versions = try reader.read(Int.self)...reader.read(Int.self)
        let sites = try reader.take { String(decoding: try $0.takeBytes(), as: UTF8.self) }
        (site, failedSites) = (sites[0], Array(sites.dropFirst()))
        expected = try reader.takeBytes()
        steps = try reader.take { reader in
            let (kind, number, bytes) = (
                try reader.read(UInt8.self), try reader.read(UInt64.self), try reader.takeBytes()
            )
            return switch kind {
            case 0: .command(bytes, session: number == 0 ? nil : number)
            case 1: .wait(.microseconds(number))
            default: .endSession(number, reason: kind == 2 ? .closed : .expired)
            }
        }
    }
}

/// What the second process has found at one call.
struct Answer {
    static var ownHashSeed: Int { 0.hashValue }

    var hashSeed: Int
    /// Of the plain execution, under each version.
    var results: [[StepResult]]

    static func encode(_ results: [[StepResult]]) throws -> [UInt8] {
        var writer = SnapshotWriter()
        try writer.put(results) { results, writer in
            try writer.put(results) { result, writer in
                try writer.put(result.reply.map { [$0] } ?? []) { try $1.put($0) }
                try writer.put(result.events) { try $1.put($0) }
                try writer.write(result.state?.digest ?? 0)
                try writer.write(result.state?.nextTimer ?? 0)
            }
        }
        return writer.bytes
    }
    /// Puts this process's hash seed before encoded results.
    static func record(_ results: [UInt8]) throws -> [UInt8] {
        var writer = SnapshotWriter()
        try writer.write(ownHashSeed)
        return writer.bytes + results
    }

    static func decodeAll(_ records: [UInt8]) throws -> [Answer] {
        var reader = SnapshotReader(records)
        var answers: [Answer] = []
        while reader.leftBytes > 0 {
            let hashSeed = try reader.read(Int.self)
            let results = try reader.take { reader in
                try reader.take { reader in
                    StepResult(
                        reply: try reader.take { try $0.takeBytes() }.first,
                        events: try reader.take { try $0.takeBytes() },
                        state: StepResult.State(digest: try reader.read(), nextTimer: try reader.read()))
                }
            }
            answers.append(Answer(hashSeed: hashSeed, results: results))
        }
        return answers
    }
}

extension SnapshotWriter {
    fileprivate mutating func put(_ bytes: [UInt8]) throws {
        try write(bytes.count)
        try bytes.withUnsafeBytes { try write($0) }
    }
    fileprivate mutating func put<Element>(_ elements: [Element], _ put: (Element, inout Self) throws -> Void) throws {
        try write(elements.count)
        for element in elements { try put(element, &self) }
    }
}

extension SnapshotReader {
    fileprivate mutating func takeBytes() throws -> [UInt8] { try readBytes().withUnsafeBytes { Array($0) } }
    fileprivate mutating func take<Element>(_ take: (inout Self) throws -> Element) throws -> [Element] {
        try (0..<read(Int.self)).map { _ in try take(&self) }
    }
}
