// What this replica holds of every lane: per generation, how far without a gap, how far durable, how far others reach
// (PROTOCOL §3, §4 possession). Bookkeeping per batch; no payload.

public struct Lanes: ~Copyable {
    private let pinned = Pinned()
    /// Sequences of one track that lie above the committed cut: the most that a lane may be undecided.
    public static let span: UInt64 = 4_096
    /// Places for generations. There are more where a start finds more of them above its snapshot, or where other members report more.
    private var tracksPerLane = Limits.generationsPerLane
    private var laneCapacity: Int
    private var tracks: UnsafeMutablePointer<LaneTrack>
    /// The memory of all rings.
    private var rings: [UnsafeMutablePointer<UInt64>] = []
    private var count: Int { laneCapacity * tracksPerLane }
    /// Per lane, how far execution has come: lower generations are of no more use.
    private var executed = InlineArray<16, Position>(repeating: .empty)
    /// What tracks that were given up had reached: a reported position never falls.
    private var receivedFloor = InlineArray<16, Position>(repeating: .empty)
    private var durableFloor = InlineArray<16, Position>(repeating: .empty)
    /// Per lane, how many places from the first one on may be in use: usually one. Every turn looks through them, and most replicas share
    /// their processor's cache.
    private var placesInUse = InlineArray<16, Int>(repeating: 0)
    /// Per lane, what the durable snapshot reaches.
    private var covered = InlineArray<16, Position>(repeating: .empty)
    /// Every lane that lacks something is among these. There is usually none, so a turn need not look through the lanes.
    public private(set) var mayLack = MemberSet()

    init(laneCapacity: Int) {
        self.laneCapacity = laneCapacity
        tracks = .allocate(capacity: laneCapacity * tracksPerLane)
        let rings = Self.makeRings(count)
        for i in 0..<count { (tracks + i).initialize(to: Self.track(i, in: rings)) }
        self.rings = [rings]
    }
    deinit {
        tracks.deallocate()
        for ring in rings { ring.deallocate() }
    }

    /// Memory for the two rings of so many tracks. Cells are read only where an append has written them, so that tracks without
    /// use take no memory.
    private static func makeRings(_ count: Int) -> UnsafeMutablePointer<UInt64> {
        .allocate(capacity: 2 * count * Int(span))
    }
    private static func track(_ i: Int, in rings: UnsafeMutablePointer<UInt64>) -> LaneTrack {
        let first = rings + 2 * i * Int(span)
        return LaneTrack(digests: first, indexes: first + Int(span))
    }

    private func slots(_ lane: ReplicaID) -> Range<Int> {
        let first = lane.index * tracksPerLane
        return first..<first + tracksPerLane
    }
    /// The places among which are all open tracks of a lane.
    @inline(__always)
    private func inUse(_ lane: ReplicaID) -> Range<Int> {
        let first = lane.index &* tracksPerLane
        return Range(uncheckedBounds: (first, first &+ placesInUse[lane.index]))
    }
    /// Adds places to every lane.
    private mutating func grow() {
        let added = Limits.generationsPerLane
        let larger = UnsafeMutablePointer<LaneTrack>.allocate(capacity: laneCapacity * (tracksPerLane + added))
        let rings = Self.makeRings(laneCapacity * added)
        for lane in 0..<laneCapacity {
            let new = larger + lane * (tracksPerLane + added)
            new.initialize(from: tracks + lane * tracksPerLane, count: tracksPerLane)
            for i in 0..<added { (new + tracksPerLane + i).initialize(to: Self.track(lane * added + i, in: rings)) }
        }
        tracks.deallocate()
        tracks = larger
        tracksPerLane += added
        self.rings.append(rings)
    }
    /// Adds lanes.
    mutating func widen(to lanes: Int) {
        let added = (lanes - laneCapacity) * tracksPerLane
        let larger = UnsafeMutablePointer<LaneTrack>.allocate(capacity: count + added)
        let rings = Self.makeRings(added)
        larger.initialize(from: tracks, count: count)
        for i in 0..<added { (larger + count + i).initialize(to: Self.track(i, in: rings)) }
        tracks.deallocate()
        tracks = larger
        laneCapacity = lanes
        self.rings.append(rings)
    }

    /// What the durable snapshot reaches of a lane: nobody here needs what lies in lower generations any more.
    public func covered(_ lane: ReplicaID) -> Position { covered[lane.index] }
    @inline(__always) private func find(_ lane: ReplicaID, _ generation: Generation) -> Int? {
        for i in inUse(lane) where tracks[i].isLive && tracks[i].generation == generation { return i }
        return nil
    }
    /// The track of a generation, if it is open.
    public func track(_ lane: ReplicaID, _ generation: Generation) -> LaneTrack? {
        find(lane, generation).map { tracks[$0] }
    }
    /// Calls `body` with every open track of a lane.
    public func forEach(_ lane: ReplicaID, _ body: (LaneTrack) -> Void) {
        for i in inUse(lane) where tracks[i].isLive { body(tracks[i]) }
    }
    /// Whether any open track of a lane lacks something.
    public func isMissingSome(_ lane: ReplicaID) -> Bool { inUse(lane).contains { tracks[$0].isMissing } }
    /// The open track of the highest generation of which anything is held.
    private func newest(_ lane: ReplicaID) -> Int? {
        var best: Int?
        for i in inUse(lane) where tracks[i].isLive && tracks[i].held > 0 {
            if best == nil || tracks[best!].generation < tracks[i].generation { best = i }
        }
        return best
    }
    private static func ring(_ sequence: UInt64) -> Int { Int(sequence & (span - 1)) }

    private func digest(_ i: Int, at sequence: UInt64) -> UInt64 { tracks[i].digests[Self.ring(sequence)] }
    /// What a status says of a sequence that may lie a lap below the last one.
    private func reported(_ i: Int, at sequence: UInt64) -> Position {
        let isKnown = tracks[i].appended - min(sequence, tracks[i].appended) < Self.span
        return Position(tracks[i].generation, sequence, digest: isKnown ? digest(i, at: sequence) : 0)
    }

    /// The highest contiguous position received, as the status reports it (PROTOCOL §3.3).
    public func received(_ lane: ReplicaID) -> Position {
        guard let i = newest(lane) else { return receivedFloor[lane.index] }
        return max(position(lastOf: i), receivedFloor[lane.index])
    }
    private func position(lastOf i: Int) -> Position {
        reported(i, at: tracks[i].held)
    }
    private func position(durableOf i: Int) -> Position {
        reported(i, at: tracks[i].heldDurably)
    }
    @inline(__always) public func durable(_ lane: ReplicaID) -> Position {
        var best = durableFloor[lane.index]
        for i in inUse(lane) where tracks[i].isLive && tracks[i].heldDurably > 0 {
            best = max(best, position(durableOf: i))
        }
        return best
    }
    /// The position (generation, sequence) with its digest, if it is held and not so old that the digest is forgotten.
    public func position(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64) -> Position? {
        guard let i = find(lane, generation), sequence > 0, sequence <= tracks[i].appended,
            sequence >= tracks[i].base, tracks[i].appended - sequence < Self.span
        else { return nil }
        return Position(generation, sequence, digest: digest(i, at: sequence))
    }
    /// The lowest open generation of the lane that is above `generation` and of which something is held.
    public func generationHeld(_ lane: ReplicaID, above generation: Generation) -> Generation? {
        var best: Generation?
        for i in inUse(lane) where tracks[i].isLive && tracks[i].held > 0 && generation < tracks[i].generation {
            if best == nil || tracks[i].generation < best! { best = tracks[i].generation }
        }
        return best
    }

    /// The highest position of a lane that is held above `known`; what is held of one generation goes before a later one opens.
    func held(_ lane: ReplicaID, above known: Position) -> Position {
        if !known.isEmpty, let track = track(lane, known.generation), track.held > known.sequence {
            return position(lane, known.generation, track.held) ?? known
        }
        guard let generation = generationHeld(lane, above: known.generation), let track = track(lane, generation)
        else { return known }
        return position(lane, generation, track.held) ?? known
    }

    /// Execution has reached `cut`: what it passed of earlier generations is abandoned for good (PROTOCOL §5). What is only
    /// decided still has to be executed, so its generations stay open.
    mutating func executed(_ cut: @_addressable Cut) {
        for lane in 0..<laneCapacity { executed[lane] = cut[lane] }
    }

    /// Whether a lane takes no more generations from its owner: so many are held that execution has not passed.
    private func isFull(_ lane: ReplicaID) -> Bool {
        inUse(lane).count {
            tracks[$0].isLive && tracks[$0].appended > 0 && tracks[$0].generation >= executed[lane.index].generation
        } >= Limits.generationsPerLane
    }

    /// A place for one more generation. When all are taken, one that execution has passed goes; else one of an earlier generation of
    /// which nothing is held and nothing decided, whose batches may be nowhere any more.
    private func place(_ lane: ReplicaID, _ generation: Generation, committed: Position) -> Int? {
        var passed: Int?
        var empty: Int?
        for i in slots(lane) {
            let track = tracks[i]
            if !track.isLive { return i }
            if track.generation < executed[lane.index].generation { passed = i }
            if track.appended == 0, track.generation > committed.generation, track.generation < generation { empty = i }
        }
        return passed ?? empty
    }

    private mutating func giveUp(_ i: Int, _ lane: ReplicaID) {
        if tracks[i].isLive, tracks[i].held > 0 {
            receivedFloor[lane.index] = max(receivedFloor[lane.index], position(lastOf: i))
        }
        if tracks[i].isLive, tracks[i].heldDurably > 0 {
            durableFloor[lane.index] = max(durableFloor[lane.index], position(durableOf: i))
        }
        tracks[i].isLive = false
    }

    /// The track of a generation, which is opened where it is not; nil once execution has passed the generation. Whatever asks for one
    /// gets it: what the log holds is executed again, what is decided is executed next, and members can only agree on a generation that
    /// they all take. Where an owner starts again and again while nothing is decided, each member holds other ones.
    ///
    /// - Parameter most: places are added only while there are fewer.
    @discardableResult
    mutating func open(
        _ lane: ReplicaID, _ generation: Generation, committed: Position, withPlacesBelow most: Int = .max
    ) -> Int? {
        if let i = find(lane, generation) { return i }
        guard generation >= executed[lane.index].generation else { return nil }
        if place(lane, generation, committed: committed) == nil, tracksPerLane < most { grow() }
        guard let i = place(lane, generation, committed: committed) else { return nil }
        begin(i, lane, generation)
        return i
    }
    private mutating func begin(_ i: Int, _ lane: ReplicaID, _ generation: Generation) {
        giveUp(i, lane)
        placesInUse[lane.index] = max(placesInUse[lane.index], i - slots(lane).lowerBound + 1)
        tracks[i].generation = generation
        tracks[i].isLive = true
        tracks[i].base = 0
        tracks[i].appended = 0
        tracks[i].durable = 0
        tracks[i].wanted = 0
        tracks[i].lost = .max
        tracks[i].digests[0] = 0
    }

    public func arriving(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64, committed: Position)
        -> Arriving
    {
        guard generation >= executed[lane.index].generation, sequence > 0 else { return .duplicate }
        guard let i = find(lane, generation) else {
            guard !isFull(lane), sequence < Self.span else { return .refused }
            return sequence == 1 ? .next : .early
        }
        if sequence <= tracks[i].appended { return .duplicate }
        var floor = tracks[i].base
        if generation == committed.generation { floor = max(floor, committed.sequence) }
        if generation == executed[lane.index].generation { floor = max(floor, executed[lane.index].sequence) }
        if sequence > floor, sequence - floor >= Self.span { return .refused }
        return sequence == tracks[i].appended + 1 ? .next : .early
    }

    /// Notes a batch that was appended to this replica's log. It must be the next of its generation.
    mutating func append(_ batch: BatchDescriptor, index: LogIndex, committed: Position) {
        guard let i = open(batch.lane, batch.generation, committed: committed) else {
            preconditionFailure("a batch was appended to a generation that is not open")
        }
        precondition(batch.sequence == tracks[i].appended + 1, "a batch was appended out of order")
        tracks[i].appended = batch.sequence
        tracks[i].wanted = max(tracks[i].wanted, batch.sequence)
        tracks[i].digests[Self.ring(batch.sequence)] = batch.digest
        tracks[i].indexes[Self.ring(batch.sequence)] = index
        if mayLack.contains(batch.lane), !isMissingSome(batch.lane) { mayLack.remove(batch.lane) }
    }

    /// Batches of a lane, of all its generations, that are known to be somewhere and are not decided (PROTOCOL §3.5).
    public func undecided(_ lane: ReplicaID, committed: Position) -> UInt64 {
        var total: UInt64 = 0
        for i in inUse(lane) where tracks[i].isLive && tracks[i].generation >= committed.generation {
            let decided = tracks[i].generation == committed.generation ? committed.sequence : 0
            let known = max(tracks[i].appended, tracks[i].wanted)
            // Others say what is known: anything.
            let (sum, isTooMuch) = total.addingReportingOverflow(known - min(known, decided))
            total = isTooMuch ? .max : sum
        }
        return total
    }

    /// Somebody was heard to have the batches up to `sequence`.
    mutating func want(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64, committed: Position) {
        guard sequence > 0,
            let i = open(lane, generation, committed: committed, withPlacesBelow: Limits.reportedGenerationsPerLane)
        else { return }
        tracks[i].wanted = max(tracks[i].wanted, sequence)
        if sequence > tracks[i].appended { mayLack.insert(lane) }
    }

    /// The log is durable up to `index`. Returns whether any position moved.
    mutating func advanceDurable(_ index: LogIndex) -> Bool {
        var moved = false
        for lane in 0..<laneCapacity {
            for i in inUse(ReplicaID(lane)) where tracks[i].isLive {
                var sequence = tracks[i].durable
                while sequence < tracks[i].appended, tracks[i].indexes[Self.ring(sequence + 1)] <= index {
                    sequence += 1
                }
                moved = moved || sequence != tracks[i].durable
                tracks[i].durable = sequence
            }
        }
        return moved
    }

    /// The durable snapshot reaches `position`: everything up to it counts as held.
    mutating func rebase(_ lane: ReplicaID, to position: Position, committed: Position) {
        guard !position.isEmpty else { return }
        covered[lane.index] = max(covered[lane.index], position)
        guard position.generation >= executed[lane.index].generation else {
            // Execution has passed it while the disk took its time: a track of its own would say that nothing above the snapshot is held.
            receivedFloor[lane.index] = max(receivedFloor[lane.index], position)
            durableFloor[lane.index] = max(durableFloor[lane.index], position)
            return
        }
        guard let i = open(lane, position.generation, committed: committed) else { return }
        tracks[i].base = max(tracks[i].base, position.sequence)
        guard tracks[i].appended < position.sequence else { return }
        tracks[i].appended = position.sequence
        tracks[i].durable = position.sequence
        tracks[i].wanted = max(tracks[i].wanted, position.sequence)
        tracks[i].digests[Self.ring(position.sequence)] = position.digest
    }

    /// Whether any open generation has lost content.
    public private(set) var hasLost = false
    /// The lowest sequence of a generation whose content is lost; nil when all of it is here (again).
    mutating func setLost(_ lane: ReplicaID, _ generation: Generation, from sequence: UInt64?) {
        if let i = find(lane, generation) { tracks[i].lost = sequence ?? .max }
        hasLost = (0..<count).contains { tracks[$0].isLive && tracks[$0].lost < .max }
    }

    public enum Possession: Equatable {
        case held, lacking
        case conflicting(lane: Int)
    }

    /// Whether the log holds every batch that the cut covers (PROTOCOL §4 ◆, judged batch by batch within each
    /// generation). Positions that the durable snapshot reaches or passes count as held; so do those of a generation
    /// that `passed`, a decided cut of a lower slot, has passed, since such a position has no effect.
    public func possesses(_ cut: @_addressable Cut, snapshot: @_addressable Cut, passed: @_addressable Cut)
        -> Possession
    {
        var result = Possession.held
        for lane in 0..<laneCapacity {
            let position = cut[lane]
            // Looked up here: within `||` each would be a copy of the whole cut.
            let (durable, passed) = (snapshot[lane], passed[lane].generation)
            if position.isEmpty || position <= durable || position.generation < passed { continue }
            guard let i = find(ReplicaID(lane), position.generation), tracks[i].held >= position.sequence else {
                result = .lacking
                continue
            }
            if tracks[i].appended - position.sequence < Self.span,
                digest(i, at: position.sequence) != position.digest
            {
                return .conflicting(lane: lane)
            }
        }
        return result
    }
}

extension Lanes {
    /// Open tracks with their places, since a place decides which goes first when all are taken; of their rings what may still be
    /// read.
    mutating func walk(_ w: inout StateWalk) {
        for i in 0..<count {
            w.visit(&tracks[i].isLive)
            if tracks[i].isLive { tracks[i].walk(&w) }
        }
        if w.isReading { for lane in 0..<laneCapacity { placesInUse[lane] = tracksPerLane } }
        if w.isReading { mayLack = .first(laneCapacity) }
        w.visit(&executed)
        w.visit(&receivedFloor)
        w.visit(&durableFloor)
        w.visit(&covered)
        w.visit(&hasLost)
    }
}
