// Every command of a run: who submitted it, whether it was executed, whether its client was answered.
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

package final class CommandBook {
    struct Command {
        var origin: ReplicaID
        var incarnation: UInt16
        var length: UInt16
        /// Its place among all executed commands.
        var number: Int?
        /// Its batch's place in the ``Ledger``, and the position that its client has to be told.
        var item: Int = 0
        var position: OrderPosition = .none
        var isExecuted: Bool { number != nil }
        var isAcknowledged = false
        /// It was refused, and is not submitted again yet.
        var isRefused = false
        /// When its client submitted it.
        var submittedAt: UInt64 = 0
    }
    /// What a client was told: when, the output, and the place in the order that the reply names.
    struct Reply {
        var command: Int
        var time: UInt64
        var output: UInt64
        var slot: UInt64
        var number: Int
    }
    /// Virtual time, if anybody keeps it.
    package var clock: EventQueue?
    /// Whether three commands in four repeat one word, so that their batches shrink.
    var repeats: Bool = false
    /// All executed commands, by their numbers, in the common order; the slot of each.
    private(set) var order: [(command: Int32, slot: UInt64)] = []
    /// All replies, in the order in which they were given.
    private(set) var replies: [Reply] = []
    private(set) var commands: [Command] = []
    package private(set) var executedCount = 0
    package private(set) var acknowledgedCount = 0
    /// Outcomes other than a reply.
    package private(set) var refusedCount = 0
    package private(set) var unknownCount = 0
    package init() {}
    package var count: Int { commands.count }

    /// The answered commands, in the order of their answers.
    package var answers: [(origin: Int, submittedAt: UInt64, answeredAt: UInt64)] {
        replies.map { (commands[$0.command].origin.index, commands[$0.command].submittedAt, $0.time) }
    }

    /// Least bytes of a command: its number and a word that depends on it.
    package static let minimumBytes = 16

    func issue(origin: ReplicaID, incarnation: Int, length: Int) -> Int {
        commands.append(
            Command(
                origin: origin, incarnation: UInt16(truncatingIfNeeded: incarnation), length: UInt16(length),
                submittedAt: clock?.now ?? 0))
        return commands.count - 1
    }
    /// Writes command `id`: its number, then filler that only it has.
    func write(_ id: Int, to: UnsafeMutableRawPointer) {
        let length = Int(commands[id].length)
        to.storeBytes(of: UInt64(id), as: UInt64.self)
        var filler = mixed(0x7472_6972_656D_6521, UInt64(id))
        var at = 8
        while at + 8 <= length {
            to.storeBytes(of: filler, toByteOffset: at, as: UInt64.self)
            if !repeats || id % 4 == 0 { filler = filler &* 6_364_136_223_846_793_005 &+ 1 }
            at += 8
        }
        while at < length {
            to.storeBytes(of: UInt8(truncatingIfNeeded: filler), toByteOffset: at, as: UInt8.self)
            at += 1
        }
    }
    func withBytes<Result>(of id: Int, _ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        withUnsafeTemporaryAllocation(byteCount: Int(commands[id].length), alignment: 8) {
            write(id, to: $0.baseAddress!)
            return body(UnsafeRawBufferPointer($0))
        }
    }
    /// The number of the command in these bytes, if they are one that was submitted.
    func read(_ bytes: UnsafeRawBufferPointer) -> Int? {
        guard bytes.count >= Self.minimumBytes else { return nil }
        let id = bytes.loadUnaligned(as: UInt64.self)
        guard id < UInt64(commands.count), Int(commands[Int(id)].length) == bytes.count else { return nil }
        return withUnsafeTemporaryAllocation(byteCount: bytes.count, alignment: 8) {
            write(Int(id), to: $0.baseAddress!)
            for i in 0..<bytes.count where $0[i] != bytes[i] { return nil }
            return Int(id)
        }
    }

    /// Calls `body` for each command of a batch, whose commands have one length, or carry each its own and are padded to four bytes.
    static func forEach(
        _ payload: UnsafeRawBufferPointer, count: Int, stride: Int, _ body: (UnsafeRawBufferPointer) -> Void
    ) -> Bool {
        var at = 0
        for _ in 0..<count {
            var length = stride
            if stride == 0 {
                guard at + 4 <= payload.count else { return false }
                length = Int(payload.loadUnaligned(fromByteOffset: at, as: UInt32.self))
                at += 4
            }
            guard length >= 0, at + length <= payload.count else { return false }
            body(UnsafeRawBufferPointer(rebasing: payload[at..<at + length]))
            at += stride == 0 ? (length + 3) & ~3 : length
        }
        return at == payload.count
    }

    /// The batch is new in the common order: each of its commands is executed, for the first time.
    func executed(
        _ payload: UnsafeRawBufferPointer, batch: BatchDescriptor, item: Int, at first: OrderPosition,
        by replica: ReplicaID, referee: Referee
    ) {
        var position: OrderPosition = first
        let whole = Self.forEach(payload, count: Int(batch.count), stride: Int(batch.stride)) { bytes in
            guard let id = read(bytes) else {
                referee.report("replica \(replica) executes in batch \(batch.name) a command that nobody submitted")
                return
            }
            referee.demand(
                !commands[id].isExecuted,
                "replica \(replica) executes command \(id) of batch \(batch.name) a second time")
            referee.demand(
                commands[id].origin == batch.lane,
                "command \(id) of replica \(commands[id].origin) is in lane \(batch.lane)")
            referee.demand(!commands[id].isRefused, "replica \(replica) executes command \(id), which was refused")
            (commands[id].number, commands[id].item, commands[id].position) = (order.count, item, position)
            position = OrderPosition(slot: first.slot, index: position.index + 1)
            order.append((Int32(id), first.slot))
            executedCount += 1
        }
        referee.demand(whole, "replica \(replica) executes batch \(batch.name), whose bytes are not its commands")
    }

    /// `replica` has executed a batch. The engine must call it its own exactly if its clients are those of this incarnation.
    func checkOwner(
        _ payload: UnsafeRawBufferPointer, batch: BatchDescriptor, isOwn: Bool, by replica: ReplicaID, incarnation: Int,
        referee: Referee
    ) {
        guard batch.lane == replica else {
            referee.demand(!isOwn, "replica \(replica) takes batch \(batch.name) for its own")
            return
        }
        _ = Self.forEach(payload, count: Int(batch.count), stride: Int(batch.stride)) { bytes in
            guard bytes.count >= 8 else { return }
            let id = Int(truncatingIfNeeded: bytes.loadUnaligned(as: UInt64.self))
            guard commands.indices.contains(id) else { return }
            let waits = Int(commands[id].incarnation) == incarnation & 0xFFFF
            referee.demand(
                waits == isOwn,
                waits
                    ? "replica \(replica) executes command \(id) of its own client and does not answer"
                    : "replica \(replica) answers command \(id), whose client went with an earlier start")
        }
    }

    // MARK: What clients see

    /// A port has taken the command.
    func submitted(_ id: Int) { commands[id].isRefused = false }
    func acknowledge(_ id: Int, _ reply: CommandReply, number: Int, by replica: ReplicaID, referee: Referee) {
        referee.demand(!commands[id].isAcknowledged, "replica \(replica) answers command \(id) twice")
        commands[id].isAcknowledged = true
        acknowledgedCount += 1
        replies.append(
            Reply(command: id, time: clock?.now ?? 0, output: reply.output, slot: reply.slot, number: number))
    }
    /// A position is a slot, and how many places of that slot came before. So no two commands have the same.
    func check(_ place: OrderPosition, of id: Int, by replica: ReplicaID, referee: Referee) {
        referee.demand(
            commands[id].isExecuted && commands[id].position == place,
            "replica \(replica) gives command \(id) position \(place.slot).\(place.index), which is not its place in the order"
        )
    }
    /// A refusal promises that the command is executed nowhere, unless it is submitted again.
    func refuse(_ id: Int, by replica: ReplicaID, referee: Referee) {
        referee.demand(!commands[id].isExecuted, "replica \(replica) refuses command \(id), which was executed")
        commands[id].isRefused = true
        refusedCount += 1
    }
    /// A client was told that an outcome is unknown, which promises nothing.
    func noteUnknown() { unknownCount += 1 }

    /// For tests of the checkers: one client was told something else; the first command was submitted after all was answered.
    package func forge() { replies[replies.count / 2].output &+= 1 }
    package func pretend(_ place: OrderPosition, of id: Int, referee: Referee) {
        check(place, of: id, by: commands[id].origin, referee: referee)
    }
    package func pretendLate() { commands[0].submittedAt = (replies.last?.time ?? 0) + 1 }
    /// The first acknowledged command that the order lacks.
    package var firstLost: Int? { commands.firstIndex { $0.isAcknowledged && !$0.isExecuted } }
}
