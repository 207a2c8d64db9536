// One client of a simulated replica. It submits through the production ``PortClient``, and reports each outcome to the checkers.
// The simulator's thread, between two turns of the replica.
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

final class SimulatedClient {
    /// A tag is a number in the ``CommandBook``, or with this bit one in the ``ReadBook``.
    private static let readBit: UInt64 = 1 << 63
    static let capacity = 2_048
    /// Small, so that the replies to a full batch overflow the ring.
    private static let replyBytes = 4_096

    private let replica: ReplicaID
    /// Members that must hold a batch before it is answered; 0: a quorum.
    private let copies: Int
    private let ledger: Ledger
    private let referee: Referee
    private var book: CommandBook { ledger.commands }
    private var port: PortClient
    /// Commands that the port has not taken yet, or has refused.
    private var waiting: ArraySlice<Int> = []
    private let reads: ReadBook
    private var order: ClientOrder
    /// Of its replica, after the last turn.
    private var standing = ReadBook.Standing()
    private var lastRead: Int?
    private(set) var hasReadLast = false
    /// The ledger's item that was answered last.
    private var answeredItem: Int?
    private(set) var answeredBatches = 0

    /// - Parameter isImpatient: the gateway is not told of `copies`.
    init(
        _ gateway: ClientGateway, of replica: ReplicaID, copies: Int, isImpatient: Bool, ledger: Ledger,
        reads: ReadBook, referee: Referee
    ) {
        self.reads = reads
        order = ClientOrder(referee: referee)
        self.replica = replica
        self.copies = copies
        self.ledger = ledger
        self.referee = referee
        guard
            let port = gateway.makePort(
                capacity: Self.capacity, copies: isImpatient ? 0 : copies, replyBytes: Self.replyBytes,
                readsPrecede: .ownCommands)
        else { preconditionFailure("more simulated clients than ports") }
        self.port = PortClient(port: port, capacity: Self.capacity)
    }
    deinit { port.leave() }

    /// Commands and reads that have no final outcome yet.
    var unfinished: Int { waiting.count + port.outstanding }
    var outstandingReads: Int { order.outstandingReads }

    var mayHaveCommandOutcomes: Bool { port.hasOutstandingCommands && port.port.hasReplies }

    func add(command id: Int) { waiting.append(id) }

    /// Submits the commands that wait, until the port refuses.
    func submit() {
        while let id = waiting.first, book.withBytes(of: id, { port.submit($0, tag: UInt64(id)) }) == nil {
            book.submitted(id)
            order.submitted(command: id)
            waiting.removeFirst()
        }
    }

    /// Submits a read as `Client.submitRead` does. A read that is not taken, or is refused, is not repeated.
    func read(_ strength: ReadBook.Strength, leaseMicroseconds: UInt64) {
        let query = ReadQuery(id: reads.count, leaseMicroseconds: leaseMicroseconds)
        var mode = strength.mode
        mode.followsCommands = port.hasOutstandingCommands
        guard query.withBytes({ port.read($0, mode: mode, tag: UInt64(query.id) | Self.readBit) }) == nil else {
            return
        }
        reads.begin(strength, at: replica, standing)
        order.submitted(read: query.id, followsCommands: mode.followsCommands)
    }
    /// Submits a read that shows whether reads are served after healing.
    func readLast() {
        lastRead = reads.count
        read(.linearizable, leaseMicroseconds: 0)
    }

    /// Takes the outcomes that have arrived.
    func collect(_ standing: ReadBook.Standing, steps: ProcessSteps?) {
        self.standing = standing
        guard port.port.hasReplies else { return }
        port.collect { tag, outcome, place in
            if tag & Self.readBit == 0 {
                take(outcome, at: place, ofCommand: Int(tag), steps: steps)
            } else {
                take(outcome, at: place, ofRead: Int(tag & ~Self.readBit))
            }
        }
    }
    private func take(_ outcome: CommandOutcome, at place: OrderPosition, ofRead id: Int) {
        var seen: Int?
        switch outcome {
        case .executed(let bytes):
            guard let answer = ReadAnswer(bytes) else {
                return referee.report("replica \(replica) answers read \(id) with bytes that are not an answer")
            }
            reads.answer(id, answer, slot: place.slot, standing)
            seen = answer.commands
            if id == lastRead { hasReadLast = true }
        case .refused(let refusal): reads.refuse(id, refusal, standing)
        case .unknown: referee.report("replica \(replica) gives read \(id) an unknown outcome")
        }
        order.finished(read: id, seen: seen) { book.commands[$0].number }
    }
    private func take(_ outcome: CommandOutcome, at place: OrderPosition, ofCommand id: Int, steps: ProcessSteps?) {
        switch outcome {
        case .executed(let bytes):
            guard let reply = CommandReply(bytes), reply.command == id, let number = book.commands[id].number else {
                return referee.report("replica \(replica) answers command \(id) with bytes that are not its reply")
            }
            let item = ledger.items[book.commands[id].item]
            steps?.replied(inSlot: place.slot, batch: item.batch)
            if exchange(&answeredItem, with: book.commands[id].item) != answeredItem {
                answeredBatches += 1
                ledger.images?.answered(item.batch, slot: item.slot, copies: copies, by: replica)
            }
            book.acknowledge(id, reply, number: number, by: replica, referee: referee)
            book.check(place, of: id, by: replica, referee: referee)
            reads.show(ReadBook.Sighting(slot: place.slot, commands: number + 1), timestamp: item.timestamp)
        case .refused:
            book.refuse(id, by: replica, referee: referee)
            order.failed(command: id)
            add(command: id)
        case .unknown:
            book.noteUnknown()
            order.failed(command: id)
        }
    }
}
