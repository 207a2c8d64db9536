// Which ranges have come to one shard or left it, and which are on their way (PROTOCOL §20). Replicated state, and pure.
import TriremeConfiguration

struct RangeTable {
    /// What a range still allows. A later case allows less.
    enum Gate: UInt8, Comparable {
        case open
        /// It waits for its locks to go, and takes no new ones.
        case closing
        case frozen
        /// The shard has voted for its hand-over, as the source or as the target.
        case prepared
        case gone

        static func < (a: Gate, b: Gate) -> Bool { a.rawValue < b.rawValue }
    }
    struct Departure {
        let request: RangeMove.Request
        /// `nil` until the ranges are frozen.
        var move: RangeMove?
        /// They are taken at the freeze, so every replica gives the same pieces at any time.
        var contents: [UInt8] = []
        var steps: UInt64 = 0
        var isPrepared: Bool = false
    }
    struct Arrival {
        let move: RangeMove
        var pieces: [Int: [UInt8]] = [:]
        var steps: UInt64 = 0
        var isPrepared: Bool = false

        /// `nil` while a piece is missing.
        var contents: [UInt8]? {
            guard pieces.count == move.pieceCount else { return nil }
            var all: [UInt8] = []
            all.reserveCapacity(move.bytes)
            for index in 0..<move.pieceCount { all += pieces[index] ?? [] }
            return all
        }
    }
    struct Stored {
        /// The shard's number, from its first vote on a move.
        var own: Int?
        var places: RangePlaces = RangePlaces()
        var freezes: UInt64 = 0
        var departure: Departure?
        /// By source.
        var arrivals: [Int: Arrival] = [:]
        /// Of added shards: its own, and in the first shard those of all. The shard's fence has the number -1.
        var names: [Int: TransactionHeader.ID] = [:]
    }

    private(set) var stored: Stored
    /// One for each range, or none while all are open.
    private var gates: [Gate] = []
    /// It rises whenever a gate may have changed. It is not replicated.
    private(set) var changes: Int = 0

    init(_ stored: Stored = Stored()) {
        self.stored = stored
        setGates()
    }

    var isUnused: Bool {
        stored.own == nil && stored.freezes == 0 && stored.departure == nil && stored.arrivals.isEmpty
            && stored.names.isEmpty
    }
    var isAllOpen: Bool { gates.isEmpty }
    var isFrozen: Bool { stored.departure?.move != nil }
    var hasPreparedArrival: Bool { stored.arrivals.values.contains(where: \.isPrepared) }
    subscript(range: Int) -> Gate { gates.isEmpty ? .open : gates[range] }

    private mutating func setGates() {
        changes += 1
        let gone = stored.places.runs.filter { $0.shard != stored.own }
        guard !gone.isEmpty || stored.departure != nil || hasPreparedArrival else {
            gates = []
            return
        }
        gates = [Gate](repeating: .open, count: KeyRange.count)
        for run in gone { for range in run.ranges { gates[range] = .gone } }
        for arrival in stored.arrivals.values where arrival.isPrepared {
            for range in arrival.move.request.ranges.all { gates[range] = .prepared }
        }
        guard let departure = stored.departure else { return }
        let gate: Gate = departure.isPrepared ? .prepared : departure.move == nil ? .closing : .frozen
        for range in departure.request.ranges.all { gates[range] = gate }
    }

    /// Where those of the ranges are that have left; `nil` if none has.
    func refusal(ofDeparted ranges: some Sequence<Int>) -> TransactionRefusal? {
        let runs = Set(ranges.filter { self[$0] == .gone }.compactMap { stored.places[$0] })
        return runs.isEmpty ? nil : .moved(runs.sorted { $0.first < $1.first })
    }

    var traces: [MoveTrace] {
        let departure = stored.departure.flatMap { $0.isPrepared ? nil : MoveTrace(id: $0.request.id, steps: $0.steps) }
        let arrivals = stored.arrivals.sorted { $0.key < $1.key }.map(\.value).filter { !$0.isPrepared }
        return (departure.map { [$0] } ?? []) + arrivals.map { MoveTrace(id: $0.move.request.id, steps: $0.steps) }
    }

    // MARK: Before the vote

    mutating func name(_ shard: Int, _ proposal: TransactionHeader.ID) throws(TransactionRefusal)
        -> TransactionHeader.ID
    {
        guard Configuration.Shard.ids.contains(shard) else { throw .malformed }
        let name = stored.names[shard] ?? proposal
        stored.names[shard] = name
        return name
    }

    private var fence: ShardFence? { stored.names[-1].map(ShardFence.init) }

    /// Returns the fence that holds.
    mutating func set(_ next: ShardFence) -> ShardFence {
        if let fence, fence.cluster == next.cluster, fence.version >= next.version { return fence }
        stored.names[-1] = next.name
        return next
    }

    /// Returns false for a late copy, which must not touch ranges that have moved since ◆.
    mutating func settle(_ ranges: KeyRanges, owner: Int, epoch: UInt32, at own: Int) throws(TransactionRefusal) -> Bool
    {
        guard ranges.isWellFormed, stored.own ?? own == own, Configuration.Shard.ids.contains(owner) else {
            throw .malformed
        }
        guard owner != own || fence?.isClosed != true else { throw .fenced }
        guard ranges.all.allSatisfy({ stored.places[$0]?.epoch ?? 0 < epoch }) else { return false }
        stored.own = own
        stored.places.merge(ranges.spans.map { .init($0, shard: owner, epoch: epoch) })
        setGates()
        return true
    }

    /// Closes the ranges to new transactions. A shard gives up the ranges of one request at a time.
    mutating func close(_ request: RangeMove.Request) throws(TransactionRefusal) {
        guard stored.departure?.request != request else { return keep(request.id) }
        try checkCanLeave(request)
        stored.departure = Departure(request: request)
        setGates()
    }

    func checkCanLeave(_ request: RangeMove.Request) throws(TransactionRefusal) {
        guard request.isWellFormed, stored.own ?? request.source == request.source else { throw .malformed }
        if let refusal = refusal(ofDeparted: request.ranges.all) { throw refusal }
        guard stored.departure == nil, request.ranges.all.allSatisfy({ self[$0] == .open }) else { throw .locked }
    }

    func checkCanArrive(_ request: RangeMove.Request) throws(TransactionRefusal) {
        guard stored.own ?? request.target == request.target else { throw .malformed }
        guard fence?.isClosed != true else { throw .fenced }
        // The shard may not have finished the move by which the ranges left it.
        guard request.ranges.all.allSatisfy({ self[$0] == .gone || self[$0] == .open && stored.places[$0] == nil })
        else { throw .locked }
    }

    /// ◆ If the ranges do not come after all, commands that are on their way here must not take the shard for the owner.
    mutating func noteOwner(before request: RangeMove.Request) {
        stored.own = request.target
        stored.places.merge(request.ranges.spans.map { .init($0, shard: request.source, epoch: 0) })
        setGates()
    }

    /// For a freeze or a stream.
    mutating func nextNumber() -> UInt64 {
        stored.freezes += 1
        return stored.freezes
    }

    func isPrepared(_ id: TransactionHeader.ID) -> Bool {
        stored.departure.map { $0.isPrepared && $0.request.id == id } == true
            || stored.arrivals.values.contains { $0.isPrepared && $0.move.request.id == id }
    }

    /// Call it after ``close(_:)``, once no key of the ranges is locked.
    mutating func freeze(_ request: RangeMove.Request, contents: [UInt8], at now: UInt64, version: Int) -> RangeMove {
        let epoch = request.ranges.all.reduce(0) { max($0, stored.places[$1]?.epoch ?? 0) } &+ 1
        let move = RangeMove(
            request: request, number: nextNumber(), epoch: epoch, bytes: contents.count, frozenAt: now,
            version: version)
        stored.departure?.move = move
        stored.departure?.contents = contents
        setGates()
        return move
    }

    mutating func keep(_ id: TransactionHeader.ID) {
        if stored.departure?.request.id == id { stored.departure?.steps += 1 }
        for (source, arrival) in stored.arrivals where arrival.move.request.id == id {
            stored.arrivals[source]?.steps += 1
        }
    }

    func piece(_ index: Int, of move: RangeMove) -> [UInt8]? {
        guard let departure = stored.departure, departure.move == move else { return nil }
        return move.place(ofPiece: index).map { Array(departure.contents[$0]) }
    }

    mutating func store(piece index: Int, _ bytes: [UInt8], of move: RangeMove) throws(TransactionRefusal) {
        guard move.isWellFormed, move.place(ofPiece: index)?.count == bytes.count else { throw .malformed }
        try expect(move)
        stored.arrivals[move.request.source]?.pieces[index] = bytes
        stored.arrivals[move.request.source]?.steps += 1
    }

    private mutating func expect(_ move: RangeMove) throws(TransactionRefusal) {
        if let present = stored.arrivals[move.request.source] {
            guard present.move != move else { return }
            // ◆ A target that has voted yes takes no pieces of another move.
            guard !present.isPrepared else { throw .locked }
            guard present.move.number <= move.number else { throw .locked }
        }
        stored.arrivals[move.request.source] = Arrival(move: move)
    }

    mutating func abandon(_ id: TransactionHeader.ID) {
        stored.arrivals = stored.arrivals.filter { $0.value.move.request.id != id || $0.value.isPrepared }
        // ◆ A prepared range cannot be thawed.
        guard let departure = stored.departure, departure.request.id == id, !departure.isPrepared else { return }
        stored.departure = nil
        setGates()
    }

    // MARK: The hand-over

    /// The source votes yes only if it is still frozen for this very move ◆.
    mutating func prepareDeparture(_ move: RangeMove) throws(TransactionRefusal) {
        guard let departure = stored.departure, departure.move == move else { throw .abandoned }
        guard !departure.isPrepared else { throw .locked }
        stored.departure?.isPrepared = true
        stored.own = move.request.source
        setGates()
    }

    /// ◆ After a repair that the source has missed, the move would not count here, and its keys would be lost.
    func checkIsNews(_ move: RangeMove) throws(TransactionRefusal) {
        let later = Set(move.request.ranges.all.compactMap { stored.places[$0] }.filter { $0.epoch >= move.epoch })
        guard later.isEmpty else { throw .moved(later.sorted { $0.first < $1.first }) }
    }

    /// The target votes yes only with all pieces ◆.
    mutating func prepareArrival(_ move: RangeMove, accepts: ([UInt8]) -> Bool) throws(TransactionRefusal) {
        let request = move.request
        guard stored.own ?? request.target == request.target else { throw .malformed }
        if move.pieceCount == 0 { try expect(move) }
        guard let arrival = stored.arrivals[request.source], arrival.move == move, let contents = arrival.contents
        else { throw .abandoned }
        guard !arrival.isPrepared else { throw .locked }
        try checkCanArrive(request)
        guard accepts(contents) else { throw .unfitContents }
        stored.arrivals[request.source]?.isPrepared = true
        noteOwner(before: request)
    }

    /// Returns the contents that have left or come.
    mutating func commit(_ move: RangeMove) -> [UInt8] {
        let contents =
            isSource(of: move)
            ? stored.departure.take()?.contents : stored.arrivals.removeValue(forKey: move.request.source)?.contents
        stored.places.merge(move.runs)
        setGates()
        return contents ?? []
    }

    /// The ranges stay frozen, so the mover may try again.
    mutating func abort(_ move: RangeMove) {
        if isSource(of: move) {
            stored.departure?.isPrepared = false
        } else {
            stored.arrivals[move.request.source]?.isPrepared = false
        }
        setGates()
    }

    func isSource(of move: RangeMove) -> Bool { stored.own == move.request.source }

    var undecided: KeyRanges { KeyRanges(gates.indices.filter { gates[$0] == .prepared }) }

    var view: RangeView {
        let arriving = stored.arrivals.values.filter(\.isPrepared).flatMap(\.move.request.ranges.all)
        return RangeView(places: stored.places, arriving: KeyRanges(arriving))
    }
}

/// What one replica knows of its shard's ranges.
package struct RangeView: Sendable, Equatable {
    package var places: RangePlaces = RangePlaces()
    /// The shard has voted to take them.
    package var arriving: KeyRanges = KeyRanges([])
    /// A stream brings them.
    package var expected: KeyRanges = KeyRanges([])
    /// They are being copied, or are frozen.
    package var leaving: KeyRanges = KeyRanges([])

    package init() {}
    init(places: RangePlaces, arriving: KeyRanges) { (self.places, self.arriving) = (places, arriving) }
}
