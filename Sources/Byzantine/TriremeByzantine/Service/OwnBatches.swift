// Seals the waiting requests into batches, and remembers who waits for each. The reactor's thread.
import TriremeByzantineCore

struct OwnBatches {
    /// With fewer batches undecided, the next one leaves at once. Otherwise it grows, since each batch costs every member a signature.
    private static let eagerBatches: Int = 2

    private let inbox: Inbox
    private var sealed: [(position: LanePosition, requests: ArraySlice<Request>)] = []

    init(_ inbox: Inbox) { self.inbox = inbox }

    /// Returns whether it has sealed anything.
    mutating func seal(into core: ByzantineCore) -> Bool {
        let before = sealed.count
        while core.maySeal, case let taken = inbox.takeBatch(onlyFull: core.undecidedOwnBatches >= Self.eagerBatches),
            !taken.isEmpty
        {
            var (payload, asksForSnapshot) = ([UInt8](), false)
            let requests = taken.filter { $0.markSealed() }
            for request in requests {
                if case .commands(let bytes, _) = request.work { payload += bytes }
                if case .snapshot = request.work { asksForSnapshot = true }
            }
            sealed.append((core.seal(payload, asksForSnapshot: asksForSnapshot), requests[...]))
        }
        return sealed.count > before
    }

    /// Those who wait for this batch, if this start has sealed it.
    mutating func takeRequests(of position: LanePosition) -> ArraySlice<Request> {
        sealed.firstIndex { $0.position == position }.map { sealed.remove(at: $0).requests } ?? []
    }

    /// Execution is past this place of the own lane. Batches before it were skipped by a snapshot, or ended with their generation.
    mutating func pass(_ mark: LaneMark) {
        while let first = sealed.first, first.position.mark <= mark {
            let reason = TriremeError(.unavailable, "this member has caught up without executing it")
            for request in sealed.removeFirst().requests {
                // A read and a request for a snapshot can simply wait for the next batch.
                if case .commands = request.work { request.giveUp(reason) } else { inbox.add(request) }
            }
        }
    }
}
