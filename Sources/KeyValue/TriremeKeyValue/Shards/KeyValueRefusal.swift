// What a shard replies in place of executing a command now. The front end puts it into words, since only that knows addresses.
import Trireme

package enum KeyValueRefusal: Equatable {
    case locked
    case moved(range: Int, shard: Int)
    /// A move has put its keys into different shards.
    case split
    /// No refusal: the command waits for a lock, and ``LateReplies`` gets its reply under this ticket.
    case waiting(ticket: UInt64)
    /// The command has waited in vain, or could not wait. Later ones of its connection may still be executed.
    case overdue
    /// The front end's own: this replica does not learn the reply to a waiting command, or has forgotten it.
    case lost, forgotten
    /// Of ``KeyValueSessions``: the session is unknown here, its number is too old, or its reply was too long to keep.
    case stranger, retired, dropped
    /// A session's command has come without its number.
    case unnumbered

    /// Later tickets are those of reads outside of the log.
    package static var readTicketsAfter: UInt64 { 1 << 62 }
    private static let plain: [Substring: Self] = [
        "split": .split, "overdue": .overdue, "lost": .lost, "forgotten": .forgotten, "stranger": .stranger,
        "retired": .retired, "dropped": .dropped, "unnumbered": .unnumbered,
    ]

    /// No other reply begins so, and it is too long to be the fingerprints of a WATCH by chance.
    private static let mark: [UInt8] = Array("-TRYAGAIN trireme-shard ".utf8)
    /// A client without the front end sees these bytes. `TRYAGAIN` would tell it that a waiting command has no effect.
    private static let waitingMark: [UInt8] = Array("-UNKNOWN trireme-shard ".utf8)

    init?(_ notice: ShardNotice?, range: Int) {
        switch notice {
        case .locked: self = .locked
        case .moved(let run): self = .moved(range: range, shard: run.shard)
        case nil: return nil
        }
    }

    @inline(__always)
    package init?(reply: UnsafeRawBufferPointer) {
        guard reply.first == UInt8(ascii: "-"), reply.starts(with: Self.mark) || reply.starts(with: Self.waitingMark)
        else { return nil }
        let words = String(decoding: reply, as: UTF8.self).split(whereSeparator: \.isWhitespace).dropFirst(2)
        let numbers = words.compactMap { Int($0) }
        self =
            switch numbers.count {
            case 2: .moved(range: numbers[0], shard: numbers[1])
            case 1: .waiting(ticket: UInt64(clamping: numbers[0]))
            default: words.first.flatMap { Self.plain[$0] } ?? .locked
            }
    }

    /// Why a command or a read cannot be executed now ◆; `nil` where it can.
    ///
    /// - Parameter isLogged: it is in the log, so it stays behind the commands that wait for its keys.
    init?(_ command: KeyValueCommand, at participant: Participant, isLogged: Bool) {
        var refusal: Self? = command.removesAll && (participant.holdsKeys || participant.expectsKeys) ? .locked : nil
        var isFirst = refusal == nil
        command.visitKeys { bytes in
            let (key, writes) = (ShardKey(bytes), !command.operation.isRead)
            var found = Self(participant.obstacle(to: key, writes: writes), range: key.range)
            if found == nil, isLogged, participant.followsWaiter(KeyLock(key.lock, isShared: !writes)) {
                found = .locked
            }
            refusal = exchange(&isFirst, with: false) ? found : Self.joining(refusal, found)
        }
        guard let refusal else { return nil }
        self = refusal
    }

    /// What holds for a command whose keys have these two.
    static func joining(_ first: Self?, _ second: Self?) -> Self? {
        first == .split || first?.shard != second?.shard ? .split : first ?? second
    }

    private var shard: Int? { if case .moved(_, let shard) = self { shard } else { nil } }

    package var reply: [UInt8] {
        if case .waiting(let ticket) = self { return Self.waitingMark + "waiting \(ticket)\r\n".utf8 }
        let words =
            switch self {
            case .moved(let range, let shard): "\(range) \(shard)"
            default: String(Self.plain.first { $0.value == self }?.key ?? "locked")
            }
        return Self.mark + "\(words)\r\n".utf8
    }
}
