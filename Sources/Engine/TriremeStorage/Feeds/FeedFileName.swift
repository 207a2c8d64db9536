// The name of a feed's file says what the file holds, so a start reads no file, and a rename commits an append.
import TriremeCore

struct FeedFileName: Equatable, CustomStringConvertible {
    private static var feeds: [Substring] { ["events", "commands"] }

    let feed: Int
    var span: FeedSpan
    /// Of the entries.
    var bytes: Int

    init(feed: Int, span: FeedSpan, bytes: Int) { (self.feed, self.span, self.bytes) = (feed, span, bytes) }

    /// Returns `nil` for a name that no replica gives.
    init?(_ text: String) {
        let parts = text.split(separator: "-")
        guard parts.count == 4, let feed = Self.feeds.firstIndex(of: parts[0]),
            let after = UInt128(parts[1], radix: 16), let last = UInt128(parts[2], radix: 16),
            let bytes = Int(parts[3]), bytes < 1 << 48
        else { return nil }
        self.init(feed: feed, span: FeedSpan(after: after, last: last), bytes: bytes)
        guard description == text else { return nil }
    }

    var description: String {
        "\(Self.feeds[feed])-\(span.after.hex())-\(span.last.hex())-\(bytes)"
    }
}
