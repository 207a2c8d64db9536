// A typed service with every kind of type, for the clients that know only its schema.
import FoundationEssentials
import TriremeShards

struct Everything {
    var small: Int8, large: UInt64, huge: Int128, ratio: Double, flag: Bool
    var text: String, bytes: [UInt8], numbers: [Int32], tags: Set<String>
    var byName: [String: Int], byNumber: [Int: String], byBytes: [[UInt8]: Bool]
    var maybe: Int?, pair: (Int, String), id: UUID, price: Decimal, due: Date
}

/// What Python encodes without the library.
struct Usual {
    struct Flat { var low: Int16, high: UInt8, flag: Bool }
    var id: UInt64, flat: Flat, pair: (Int, Int32), ratio: Double, text: String, bytes: [UInt8], items: [Flat],
        maybe: Int?
}

struct Tallies: MovableService {
    enum Command: Evolving {
        case add(key: String, amount: Int, note: String?)
        case echo(Everything)
        case store(Usual)
        case nothing

        static var edits: [TypeEdit] { [.added("add.note")] }
    }
    enum Reply {
        case total(Int)
        case echoed(Everything)
        case nothing
    }
    struct Event: Evolving {
        var key: String, total: Int, note: String?

        static var edits: [TypeEdit] { [.addedAsZero("note")] }
    }
    var totals: [String: Int] = [:]

    static func key(of command: Command) -> ShardKey {
        if case .add(let key, _, _) = command { ShardKey(text: key) } else { "" }
    }
    static func key(ofQuery key: String) -> ShardKey { ShardKey(text: key) }

    mutating func execute(_ command: Command, in context: inout Context) -> Reply {
        switch command {
        case .add(let key, let amount, let note):
            totals[key, default: 0] &+= amount
            context.emit(Event(key: key, total: answer(key), note: note))
            return .total(answer(key))
        case .echo(let value): return .echoed(value)
        case .store, .nothing: return .nothing
        }
    }
    func answer(_ key: String) -> Int { totals[key] ?? 0 }

    func prepare(_ command: Command, in context: borrowing Context) -> Vote { .yes(.nothing) }
    mutating func commit(_ command: Command, replies: [Reply], in context: inout Context) {
        _ = execute(command, in: &context)
    }

    func contents(of ranges: KeyRanges, in context: borrowing Context) -> [String: Int] {
        totals.filter { ranges.contains(ShardKey(text: $0.key)) }
    }
    mutating func remove(_ ranges: KeyRanges) { totals = totals.filter { !ranges.contains(ShardKey(text: $0.key)) } }
    mutating func insert(_ contents: [String: Int]) { totals.merge(contents) { _, new in new } }
}
