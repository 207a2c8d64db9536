// Reads that have met a lock at this replica. They are not in the log, so they are not replicated. The thread that executes.
import Trireme

final class KeyValueWaitingReads {
    private static var bytesMaximum: Int { 16 << 20 }

    private let late: LateReplies?
    private var reads: [(ticket: UInt64, query: [UInt8])] = []
    private var bytes: Int = 0
    private var lastTicket: UInt64 = KeyValueRefusal.readTicketsAfter

    init(_ late: LateReplies?) { self.late = late }

    private var hasRoom: Bool { reads.count < LockQueue.waitersMaximum && bytes < Self.bytesMaximum }

    /// Returns the read's ticket; `nil` where it cannot wait.
    func keep(_ query: UnsafeRawBufferPointer) -> UInt64? {
        guard let late, hasRoom else { return nil }
        lastTicket += 1
        reads.append((lastTicket, Array(query)))
        bytes += query.count
        late.expect(lastTicket, isKept: false)
        return lastTicket
    }

    /// - Parameter answer: returns `nil` for a read that has to go on waiting.
    func review(_ answer: ([UInt8]) -> [UInt8]?) {
        guard let late else { return }
        reads.removeAll { ticket, query in
            if late.isExpected(ticket) {
                guard let reply = answer(query) else { return false }
                late.deliver(reply, to: ticket)
            }
            bytes -= query.count
            return true
        }
    }

    func removeAll() { (reads, bytes) = ([], 0) }
}
