// The streams that leave one shard or enter it, and the keys that it has and does not own (PROTOCOL §20). Replicated state, and pure.
import TriremeConfiguration

struct StreamTable {
    struct Outflow {
        let stream: RangeStream
        var steps: UInt64 = 0
    }
    struct Inflow {
        let stream: RangeStream
        /// How many the service has.
        var pieces: Int = 0
        /// Of the next piece.
        var fragments: [Int: [UInt8]] = [:]
        /// Why it takes no more.
        var refusal: TransactionRefusal?
        var steps: UInt64 = 0
    }
    struct Stored {
        var outflow: Outflow?
        /// By source.
        var inflows: [Int: Inflow] = [:]
        /// Ranges that have left, or have not come after all, and may still have keys here.
        var leftovers: KeyRanges = KeyRanges([])
        /// Where the service goes on removing those, and how many steps it has taken.
        var clearedTo: UInt64 = 0
        var clearSteps: UInt64 = 0
    }

    private(set) var stored: Stored

    init(_ stored: Stored = Stored()) { self.stored = stored }

    var isIdle: Bool { stored.outflow == nil && stored.inflows.isEmpty && stored.leftovers.isEmpty }
    var outflow: RangeStream? { stored.outflow?.stream }
    var inflows: [RangeStream] { stored.inflows.sorted { $0.key < $1.key }.map(\.value.stream) }
    /// The service has keys of these ranges that no client may see.
    var hidden: KeyRanges { KeyRanges(spans: stored.leftovers.spans + inflows.flatMap(\.request.ranges.spans)) }

    func report(of contents: some InquiredContents, isPrepared: (TransactionHeader.ID) -> Bool) -> StreamReport {
        let inflows = stored.inflows.sorted { $0.key < $1.key }.map(\.value).filter {
            !isPrepared($0.stream.request.id)
        }
        let leaving = stored.outflow.map { [MoveTrace(id: $0.stream.request.id, steps: $0.steps)] } ?? []
        return StreamReport(
            canStream: contents.canStream,
            traces: leaving.filter { !isPrepared($0.id) }
                + inflows.map { MoveTrace(id: $0.stream.request.id, steps: $0.steps) },
            awaited: inflows.filter { $0.refusal == nil }.map {
                .init(
                    id: $0.stream.request.id,
                    bytes: max(0, $0.stream.bytes - contents.bytes(of: $0.stream.request.ranges)))
            }, clearing: stored.leftovers.isEmpty ? nil : stored.clearSteps)
    }

    mutating func keep(_ id: TransactionHeader.ID) {
        if outflow?.request.id == id { stored.outflow?.steps += 1 }
        for stream in inflows where stream.request.id == id { stored.inflows[stream.request.source]?.steps += 1 }
    }

    /// What has come for it is cleared.
    mutating func abandon(_ id: TransactionHeader.ID) {
        if outflow?.request.id == id { stored.outflow = nil }
        for stream in inflows where stream.request.id == id {
            stored.inflows[stream.request.source] = nil
            leave(stream.request.ranges)
        }
    }

    // MARK: The source

    mutating func begin(_ stream: RangeStream) { stored.outflow = Outflow(stream: stream) }

    mutating func commitOutflow() { if let outflow = stored.outflow.take() { leave(outflow.stream.request.ranges) } }

    // MARK: The target

    subscript(source source: Int) -> RangeStream? { stored.inflows[source]?.stream }
    mutating func expect(_ stream: RangeStream) { stored.inflows[stream.request.source] = Inflow(stream: stream) }

    /// Returns the piece that this fragment completes. Pieces count only in their order, and once each ◆.
    mutating func add(_ fragment: StreamFragment) throws(TransactionRefusal) -> [UInt8]? {
        guard fragment.count <= StreamFragment.countMaximum, fragment.index >= 0,
            fragment.index < fragment.count
        else { throw .malformed }
        guard self[source: fragment.source]?.number == fragment.stream,
            var inflow = stored.inflows.removeValue(forKey: fragment.source)
        else { throw .abandoned }
        defer { stored.inflows[fragment.source] = inflow }
        if let refusal = inflow.refusal { throw refusal }
        guard fragment.piece >= inflow.pieces else { return nil }
        guard fragment.piece == inflow.pieces else { throw .abandoned }
        (inflow.fragments[fragment.index], inflow.steps) = (fragment.bytes, inflow.steps + 1)
        guard inflow.fragments.count == fragment.count else { return nil }
        let piece = exchange(&inflow.fragments, with: [:]).sorted { $0.key < $1.key }.reduce(into: [UInt8]()) {
            $0 += $1.value
        }
        inflow.pieces += 1
        return piece
    }

    mutating func refuse(source: Int, _ refusal: TransactionRefusal) {
        if stored.inflows[source]?.refusal == nil { stored.inflows[source]?.refusal = refusal }
    }

    /// The target votes yes only with all pieces of this very stream ◆.
    func checkHasAll(_ pieces: Int, of stream: RangeStream) throws(TransactionRefusal) {
        guard let inflow = stored.inflows[stream.request.source], inflow.stream == stream else { throw .abandoned }
        if let refusal = inflow.refusal { throw refusal }
        guard inflow.pieces == pieces else { throw .abandoned }
    }

    mutating func commitInflow(source: Int) { stored.inflows[source] = nil }

    // MARK: Leftovers

    private mutating func leave(_ ranges: KeyRanges) {
        stored.leftovers = stored.leftovers.union(ranges)
    }

    mutating func noteCleared(left: KeyRanges, next: UInt64) {
        (stored.leftovers, stored.clearedTo, stored.clearSteps) =
            left.isEmpty ? (left, 0, 0) : (left, next, stored.clearSteps + 1)
    }
}
