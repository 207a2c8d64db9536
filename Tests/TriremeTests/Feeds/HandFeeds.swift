// Reads the journals of replicas without engines.
import Trireme
import TriremeExecution
import TriremeRuntime

extension FeedSettings {
    init(events: Int = 1 << 20, commands: Int = 0, cluster: UInt64 = 1) {
        var limits = Configuration.Feeds()
        (limits.eventBytes, limits.commandBytes) = (events, commands)
        self.init(limits, cluster: ClusterID(high: 0, low: cluster))
    }
}
extension FeedPlace {
    init(_ slot: UInt64, _ index: UInt32, _ number: UInt32 = 0) { self.init(slot: slot, index: index, number: number) }
}

/// A copy of an entry.
struct Kept: Equatable {
    var place: FeedPlace
    var value: [UInt8]
    var session: UInt64 = 0
    var timestamp: UInt64 = 1_000
}
enum FeedEnd: Equatable {
    case atEnd, keepsNothing, loading, unreadable
    case trimmed(FeedPlace)
}

extension JournalReader {
    /// Copies of the next entries, and what has stopped the reader; `nil` where `limit` has.
    func take(limit: Int = .max) -> (entries: [Kept], end: FeedEnd?) {
        var all: [Kept] = []
        while all.count < limit {
            switch next() {
            case .entry(let entry, let value):
                all.append(
                    Kept(place: entry.place, value: Array(value), session: entry.session, timestamp: entry.timestamp))
            case .atEnd: return (all, .atEnd)
            case .keepsNothing: return (all, .keepsNothing)
            case .loading, .withheld: return (all, .loading)
            case .unreadable: return (all, .unreadable)
            case .trimmed(let oldest): return (all, .trimmed(oldest))
            }
        }
        return (all, nil)
    }
}

extension HandReplica {
    func reader(of kind: FeedKind = .events, after place: FeedPlace = .start) -> JournalReader {
        host.feedBoard.reader(of: kind, after: place)
    }
    func read(_ kind: FeedKind = .events, after place: FeedPlace = .start) -> (entries: [Kept], end: FeedEnd?) {
        reader(of: kind, after: place).take()
    }
    func oldest(_ kind: FeedKind = .events) -> FeedPlace? { host.feedBoard.bounds(of: kind)?.oldest }
}

extension HandCluster {
    @discardableResult func hold(
        _ operation: HoldControl.Operation, _ name: String = "a", _ kind: FeedKind = .events,
        at place: FeedPlace = .start, bound: Int = 1 << 20
    ) -> HoldControl.Reply? {
        let control = HoldControl(operation, Hold(name: Array(name.utf8), kind: kind, place: place, boundBytes: bound))
        return ask(control.bytes, Envelope(isControl: true))?.reply.flatMap(HoldControl.Reply.init)
    }
    /// So many slots, each with 100 events of 48 bytes.
    func fill(slots: Int) { for _ in 0..<slots { ask(Scribe.command(1, reply: 100)) } }
}
