// How far this replica holds one generation of one lane, and how far others reach (PROTOCOL §3, §4 possession).

/// One generation of one lane. A plain value; its rings belong to ``Lanes``.
public struct LaneTrack {
    public internal(set) var generation = Generation.zero
    /// Whether this track is in use.
    public internal(set) var isLive = false
    /// Sequences up to here count as held because the durable snapshot reaches them.
    public internal(set) var base: UInt64 = 0
    /// Every sequence up to here is in this replica's log (or at or below `base`).
    public internal(set) var appended: UInt64 = 0
    public internal(set) var durable: UInt64 = 0
    /// The lowest sequence whose content this replica's disk has lost; its name and digest are known. `.max`: none.
    public internal(set) var lost = UInt64.max
    /// The highest sequence that anybody was heard to have.
    public internal(set) var wanted: UInt64 = 0
    let digests: UnsafeMutablePointer<UInt64>
    let indexes: UnsafeMutablePointer<LogIndex>
    public var isMissing: Bool { isLive && wanted > appended }
    /// Every sequence up to here is in this replica's log with its content: what possession means (PROTOCOL §4 ◆).
    public var held: UInt64 { lost > appended ? appended : max(lost - 1, base) }
    public var heldDurably: UInt64 { min(durable, held) }
}

extension LaneTrack {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&generation)
        w.visit(&base)
        w.visit(&appended)
        w.visit(&durable)
        w.visit(&lost)
        w.visit(&wanted)
        let first = max(base, appended - min(appended, Lanes.span - 1))
        for sequence in first...appended {
            w.visit(&digests[Int(sequence & (Lanes.span - 1))])
            if sequence > base { w.visit(index: &indexes[Int(sequence & (Lanes.span - 1))]) }
        }
    }
}
