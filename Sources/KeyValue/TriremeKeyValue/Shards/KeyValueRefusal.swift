// What a shard replies in place of executing a command. The front end puts it into words, since only that knows addresses.
import Trireme

package enum KeyValueRefusal: Equatable {
    case locked
    case moved(range: Int, shard: Int)
    /// A move has put its keys into different shards.
    case split

    /// No other reply begins so, and it is too long to be the fingerprints of a WATCH by chance.
    private static let mark: [UInt8] = Array("-TRYAGAIN trireme-shard ".utf8)

    init?(_ notice: ShardNotice?, range: Int) {
        switch notice {
        case .locked: self = .locked
        case .moved(let run): self = .moved(range: range, shard: run.shard)
        case nil: return nil
        }
    }

    @inline(__always)
    package init?(reply: UnsafeRawBufferPointer) {
        guard reply.first == UInt8(ascii: "-"), reply.starts(with: Self.mark) else { return nil }
        let words = String(decoding: reply.dropFirst(Self.mark.count), as: UTF8.self).split(
            whereSeparator: \.isWhitespace)
        let numbers = words.compactMap { Int($0) }
        self = numbers.count == 2 ? .moved(range: numbers[0], shard: numbers[1]) : words == ["split"] ? .split : .locked
    }

    /// What holds for a command whose keys have these two.
    static func joining(_ first: Self?, _ second: Self?) -> Self? {
        first == .split || first?.shard != second?.shard ? .split : first ?? second
    }

    private var shard: Int? { if case .moved(_, let shard) = self { shard } else { nil } }

    func write(to replies: inout ReplyWriter) {
        guard replies.isWanted else { return }
        let words =
            if case .moved(let range, let shard) = self { "\(range) \(shard)" } else {
                self == .split ? "split" : "locked"
            }
        replies.write(Self.mark + "\(words)\r\n".utf8)
    }
}
