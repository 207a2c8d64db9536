// Finds a shard's ranges and votes in the payload of its backup (docs/internals/disk-format.md#payload). It keeps none of the service's state.
import Trireme
import TriremeCore
import TriremeKeyValue

package struct FactsReader {
    private enum Stage {
        case sessions, feedsLength, feedsHeader, machine
        case prefix(format: UInt32)
        case valueLength, afterService, done
    }
    /// A typed state begins with this and the version of its format.
    private static var typedMark: [UInt8] { Array("WIRE".utf8) }

    private var stage: Stage
    private let hasFeeds: Bool
    /// It passes over so many bytes, and then gathers so many.
    private var skipped: UInt64 = 0
    private var wanted: UInt64 = 0
    private var bytes: [UInt8] = []
    /// Any other state machine has neither transactions nor moves.
    private var found: CopyFacts? = CopyFacts()

    package init(level: UInt8) {
        (stage, hasFeeds) = (.sessions, level >= Versions.feedLevel)
        if level >= Versions.envelopeLevel { wanted = 8 } else { expect(.machine, 16) }
    }

    /// Returns whether it needs more.
    package mutating func take(_ piece: UnsafeRawBufferPointer) -> Bool {
        var rest = piece[...]
        while !rest.isEmpty, wanted > 0 {
            let passed = min(rest.count, Int(clamping: skipped))
            let taken = rest.dropFirst(passed).prefix(Int(clamping: wanted) - bytes.count)
            (skipped, rest) = (skipped - UInt64(passed), rest.dropFirst(passed + taken.count))
            bytes += UnsafeRawBufferPointer(rebasing: taken)
            if bytes.count == wanted { advance() }
        }
        return wanted > 0
    }

    /// `nil` where they do not decode.
    package var facts: CopyFacts? {
        if case .afterService = stage { try? CopyFacts(afterService: bytes) } else { found }
    }

    private mutating func expect(_ next: Stage, _ count: UInt64, after passed: UInt64 = 0) {
        (stage, wanted, skipped, bytes) = (next, count, passed, [])
    }
    private func number(at offset: Int) -> UInt64 {
        bytes.withUnsafeBytes { UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt64.self)) }
    }

    private mutating func advance() {
        switch stage {
        case .sessions: expect(hasFeeds ? .feedsLength : .machine, hasFeeds ? 8 : 16, after: number(at: 0))
        // The header ends with a position and a length for each of the two feeds.
        case .feedsLength: expect(.feedsHeader, 48, after: max(48, number(at: 0)) - 48)
        case .feedsHeader: expect(.machine, 16, after: number(at: 16) &+ number(at: 40))
        case .machine where bytes.starts(with: Self.typedMark): expect(.valueLength, 8, after: number(at: 8))
        case .machine:
            let (format, length, first) = (UInt32(truncatingIfNeeded: number(at: 0)), number(at: 4), bytes[12...])
            guard KeyValueShard.hasPrefix(format: format), (5...1 << 30).contains(length) else {
                return expect(.done, 0)
            }
            expect(.prefix(format: format), length)
            bytes += first
        case .prefix(let format):
            found = try? KeyValueShard.facts(format: format, bytes)
            expect(.done, 0)
        case .valueLength: expect(.afterService, 1 << 32, after: number(at: 0))
        case .afterService, .done: expect(.done, 0)
        }
    }
}
