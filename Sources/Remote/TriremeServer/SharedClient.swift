// One of the replica's clients, which all connections share for one kind of request. The listener's thread.
import DequeModule
import Trireme
import TriremeClientProtocol

/// Its outcomes come in the order of the requests, so a queue of tickets says whose they are.
final class SharedClient {
    private struct Ticket {
        let connection: Connection
        let queue: RequestQueue
        var count: Int
    }

    @exclusivity(unchecked) var client: Client
    @exclusivity(unchecked) private var tickets: Deque<Ticket> = Deque()
    private var wantsBuffers: Bool = false

    init(_ replica: Replica, _ mailbox: Mailbox) throws(TriremeError) {
        client = try replica.host.client(outstanding: CommandID.window, senders: .connections) {
            mailbox.noteOutcomes()
        }
        client.subscribe(toBuffers: false)
    }

    /// The client has taken so many requests of a connection.
    func note(_ count: Int, of connection: Connection, in queue: RequestQueue) {
        connection.inFlight[queue.index] += count
        if case let last = tickets.count - 1, last >= 0, tickets[last].connection === connection,
            tickets[last].queue == queue
        {
            tickets[last].count += count
        } else {
            tickets.append(Ticket(connection: connection, queue: queue, count: count))
        }
    }

    /// Keeps the replica from beginning the reads that no connection waits for. This client has only reads.
    func withdrawOrphans() {
        var (places, next) = ([Range<Int>](), 0)
        for index in 0..<tickets.count {
            let ticket = tickets[index]
            if !ticket.connection.answers(ticket.queue) { places.append(next..<next + ticket.count) }
            next += ticket.count
        }
        precondition(next == client.outstanding, "a read has no ticket")
        client.withdrawReads(at: places)
    }

    /// A buffer comes free with every batch, so the reactor reports that only while somebody waits. Returns whether that has changed.
    func want(buffers: Bool) -> Bool {
        guard exchange(&wantsBuffers, with: buffers) != buffers else { return false }
        client.subscribe(toBuffers: buffers)
        return true
    }

    /// Writes the outcomes that have arrived to their connections, and calls `body` with each of those.
    func deliver(_ body: (Connection) -> Void) {
        while !tickets.isEmpty {
            let ticket = tickets[0]
            let count = ticket.connection.takeOutcomes(of: ticket.queue, from: &client, limit: ticket.count)
            if count == ticket.count { _ = tickets.popFirst() } else { tickets[0].count -= count }
            if count > 0 { body(ticket.connection) }
            if count < ticket.count { return }
        }
    }
}
