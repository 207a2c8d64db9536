// One client of a simulated replica. It submits through the production ``PortClient``, and reports each outcome to the checkers.
// The simulator's thread, between two turns of the replica.
import TriremeCore
import TriremeRuntime

final class SimulatedClient {
    /// What a client asks for. Its tag comes back with the outcome.
    enum Operation {
        /// By its number in the ``CommandBook``.
        case command(Int)

        init(tag: UInt64) { self = .command(Int(tag)) }
        var tag: UInt64 {
            switch self {
            case .command(let id): UInt64(id)
            }
        }
    }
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
    /// Operations that the port has not taken yet, or has refused.
    private var waiting: ArraySlice<Operation> = []
    /// The ledger's item that was answered last.
    private var answeredItem: Int?
    private(set) var answeredBatches = 0

    /// - Parameter isImpatient: the gateway is not told of `copies`.
    init(
        _ gateway: ClientGateway, of replica: ReplicaID, copies: Int, isImpatient: Bool, ledger: Ledger,
        referee: Referee
    ) {
        self.replica = replica
        self.copies = copies
        self.ledger = ledger
        self.referee = referee
        guard
            let port = gateway.makePort(
                capacity: Self.capacity, copies: isImpatient ? 0 : copies, replyBytes: Self.replyBytes)
        else { preconditionFailure("more simulated clients than ports") }
        self.port = PortClient(port: port, capacity: Self.capacity)
    }
    deinit { port.leave() }

    /// Operations that have no final outcome yet.
    var unfinished: Int { waiting.count + port.outstanding }

    func add(_ operation: Operation) { waiting.append(operation) }

    /// Submits what waits, until the port refuses.
    func submit() {
        while let operation = waiting.first, submit(operation) { waiting.removeFirst() }
    }
    private func submit(_ operation: Operation) -> Bool {
        switch operation {
        case .command(let id):
            guard book.withBytes(of: id, { port.submit($0, tag: operation.tag) }) == nil else { return false }
            book.submitted(id)
            return true
        }
    }

    /// Takes the outcomes that have arrived.
    func collect() {
        guard port.port.hasReplies else { return }
        port.collect { tag, outcome in
            switch Operation(tag: tag) {
            case .command(let id): take(outcome, ofCommand: id)
            }
        }
    }
    private func take(_ outcome: CommandOutcome, ofCommand id: Int) {
        switch outcome {
        case .executed(let bytes):
            guard let reply = CommandReply(bytes), ledger.items.indices.contains(reply.item) else {
                return referee.report("replica \(replica) answers command \(id) with bytes that are not a reply")
            }
            let item = ledger.items[reply.item]
            if reply.item != answeredItem {
                answeredItem = reply.item
                answeredBatches += 1
                ledger.images?.answered(item.batch, slot: item.slot, copies: copies, by: replica)
            }
            book.acknowledge(id, reply, by: replica, referee: referee)
        case .refused:
            book.refuse(id, by: replica, referee: referee)
            add(.command(id))
        case .unknown: book.noteUnknown()
        }
    }
}
