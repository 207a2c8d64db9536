// The messages by which a replica copies kept entries from another member (PROTOCOL §17).
import TriremeConfiguration
import TriremeCore
import TriremeStorage

/// Asks for pieces of the first block that the donor has of a gap. The pieces are of the block's header and entries.
struct FeedPull: Equatable {
    static var piecesMaximum: Int { 32 }

    let gap: FeedGap
    let offset: Int
    let pieces: Int

    var bytes: [UInt8] { body(encode) }
    private func encode(into writer: inout WireWriter) {
        writer.put(UInt8(gap.kind.number))
        writer.put(gap.span.after)
        writer.put(gap.span.last)
        writer.put(UInt64(gap.bytes))
        writer.put(UInt64(offset))
        writer.put(UInt8(pieces))
    }

    static func decode(_ bytes: UnsafeRawBufferPointer) -> Self? {
        var reader = WireReader(bytes)
        let (kind, span) = (reader.take(UInt8.self), FeedSpan(after: reader.take(), last: reader.take()))
        let (most, offset, pieces) = (reader.take(Int.self), reader.take(Int.self), Int(reader.take(UInt8.self)))
        guard reader.isComplete, kind < 2, most > 0, (0..<1 << 41).contains(offset), pieces <= piecesMaximum else {
            return nil
        }
        return Self(
            gap: FeedGap(kind: kind == 0 ? .events : .commands, span: span, bytes: most), offset: offset, pieces: pieces
        )
    }
}

/// Answers a pull. The piece's bytes follow it.
struct FeedPiece: Equatable {
    enum Answer: UInt8 { case bytes, nothing }

    static var headerBytes: Int { 46 }
    static var bytesMaximum: Int { 1_200 }

    let feed: UInt8
    /// As in the pull.
    let span: FeedSpan
    let answer: Answer
    /// The checksum of the block's header, since the donor may answer a repeated pull with another block.
    var tag: UInt32 = 0
    var offset: Int = 0

    var bytes: [UInt8] { body(encode) }
    private func encode(into writer: inout WireWriter) {
        writer.put(feed)
        writer.put(span.after)
        writer.put(span.last)
        writer.put(answer.rawValue)
        writer.put(tag)
        writer.put(UInt64(offset))
    }

    static func decode(_ bytes: UnsafeRawBufferPointer) -> Self? {
        var reader = WireReader(bytes)
        let (feed, span) = (reader.take(UInt8.self), FeedSpan(after: reader.take(), last: reader.take()))
        guard let answer = Answer(rawValue: reader.take()) else { return nil }
        let piece = Self(feed: feed, span: span, answer: answer, tag: reader.take(), offset: reader.take())
        return reader.failed || !(0..<1 << 41).contains(piece.offset) ? nil : piece
    }
}

private func body(_ fill: (inout WireWriter) -> Void) -> [UInt8] {
    Array(unsafeUninitializedCapacity: Limits.controlBodyBytes) { memory, count in
        var writer = WireWriter(UnsafeMutableRawBufferPointer(memory))
        fill(&writer)
        count = writer.count
    }
}
