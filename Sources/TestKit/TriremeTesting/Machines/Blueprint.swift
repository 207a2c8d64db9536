// The user's state machine without its type: how to make it, how to route its commands, and how to show its bytes.
import Trireme
import TriremeCore
import TriremeExecution

struct Blueprint {
    /// What only a partitioned state machine has.
    struct Routing {
        /// Each command's partition; `nil` for one that touches several.
        let route: (borrowing CommandBatch) -> [Int?]
        let applyToSeveral: (borrowing CommandBatch, [AnyStateMachine], inout ReplyWriter) -> Void
    }
    let partitions: Int
    let routing: Routing?
    var wording = Wording()
    /// By session, for steps without a cluster.
    var users: [UInt64: UserMark] = [:]
    let folders: SavedFolders = SavedFolders()
    private let create: () throws -> [AnyStateMachine]
    /// Wraps the partitions for a host, so that a recorder sees what they do.
    let observe: ([AnyStateMachine], Recorder) -> StateMachines

    init<Machine: StateMachine & ~Copyable>(_ make: @escaping () -> Machine) {
        partitions = 1
        routing = nil
        create = { [AnyStateMachine.make(make())] }
        observe = { StateMachines(Observed<Machine>($0[0], place: 0, recorder: $1)) }
    }
    init<Machine: PartitionedStateMachine & ~Copyable>(partitions: Int, _ make: @escaping (Int) -> Machine) throws {
        try Self.check(partitions: partitions)
        self.partitions = partitions
        routing = Routing(
            route: { batch in
                var routes = [UInt8](repeating: 0, count: batch.count)
                _ = Machine.route(batch, among: partitions, into: &routes)
                return routes.map { $0 == .max ? nil : Int($0) }
            }, applyToSeveral: { Machine.apply($0, to: Partitions($1), replies: &$2) })
        create = { (0..<partitions).map { AnyStateMachine.make(make($0)) } }
        observe = { machines, recorder in
            StateMachines(partitions: partitions) { Observed<Machine>(machines[$0], place: $0, recorder: recorder) }
        }
    }

    init(_ foreign: ForeignMachine) throws {
        try Self.check(partitions: foreign.partitions)
        _ = try foreign.make()
        partitions = foreign.partitions
        create = foreign.make
        routing = foreign.routing([]).map { routing in
            Routing(
                route: { batch in
                    var routes = [UInt8](repeating: 0, count: batch.count)
                    _ = routing.route(batch, areQueries: false, among: foreign.partitions, into: &routes)
                    return routes.map { $0 == .max ? nil : Int($0) }
                }, applyToSeveral: { foreign.routing($1)?.apply($0, replies: &$2) })
        }
        observe = { machines, recorder in
            let observed = machines.indices.map {
                Observed<NoStateMachine>(machines[$0], place: $0, recorder: recorder)
            }
            guard let routing = foreign.routing(machines) else { return StateMachines(observed[0]) }
            return StateMachines(
                observed.map { AnyStateMachine.make($0) },
                routing: ObservedRouting(base: routing, partitions: machines.count, recorder: recorder))
        }
    }

    /// All partitions in their initial state.
    func make() throws -> [AnyStateMachine] {
        try FailureLatch.failingTest {
            let partitions = try create()
            try folders.open(partitions)
            return partitions
        }
    }

    private static func check(partitions: Int) throws {
        guard (1...64).contains(partitions) else {
            throw TriremeError(.invalidArgument, "partitions is \(partitions); a number from 1 to 64 is needed")
        }
    }
}

/// Turns bytes into the text of a failure.
struct Wording {
    var command: ([UInt8]) -> String = Self.bytes
    var reply: ([UInt8]) -> String = Self.bytes
    var event: ([UInt8]) -> String = Self.bytes

    /// Text as text, and anything else in hexadecimal.
    static func bytes(_ bytes: [UInt8]) -> String {
        let shown = bytes.prefix(64)
        let rest = bytes.count > shown.count ? "… (\(bytes.count) bytes)" : ""
        if bytes.allSatisfy({ (32..<127).contains($0) }) {
            return "\"\(String(decoding: shown, as: UTF8.self))\"" + rest
        }
        return "[" + shown.map { $0.hex() }.joined(separator: " ") + "]" + rest
    }
    func events(_ events: [[UInt8]]) -> String { "[" + events.map(event).joined(separator: ", ") + "]" }
}

extension UserMark {
    init(checking name: String) throws {
        guard let mark = Self.named(name) else {
            throw TriremeError(
                .invalidArgument,
                "the user's name has \(name.utf8.count) bytes; 1 to \(Self.nameBytesMaximum) are needed")
        }
        self = mark
    }
}

extension [AnyStateMachine] {
    /// As a replica sums it up.
    var digest: UInt64 { reduce(0) { $0 &+ $1.digest } }
    /// The earliest of all partitions; `UInt64.max` for none.
    var nextTimer: UInt64 { reduce(.max) { Swift.min($0, $1.nextTimer) } }
}

extension Duration {
    /// At least 0, and at most 100 years, so that no sum overflows.
    var microseconds: UInt64 { UInt64(Swift.min(Swift.max(0, attoseconds / 1_000_000_000_000), 3_153_600_000_000_000)) }
}

/// The agreed time at which every test begins, in microseconds since 1970: January 2027.
let startTime: UInt64 = 1_800_000_000_000_000
