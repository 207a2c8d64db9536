// The digests of a member's state after some recent slots (PROTOCOL §5, comparing states).

public struct SlotDigest: Equatable, Sendable {
    /// 0: there is none.
    public var slot: UInt64
    public var value: UInt64
    /// The sum of the hashes of all events since ``Digests/Origin/slot``.
    public var events: UInt64
    public init(slot: UInt64 = 0, value: UInt64 = 0, events: UInt64 = 0) {
        self.events = events
        self.slot = slot
        self.value = value
    }
}

public struct Digests: Sendable {
    /// Where the sender's state comes from.
    public struct Origin: Equatable, Sendable {
        /// The slot of the snapshot that the sender has restored last; 0 if it has executed everything.
        public var slot: UInt64
        /// Whether it comes from another member's snapshot, and no comparison has shown yet that this was right.
        public var isCopy: Bool
        public init(slot: UInt64 = 0, isCopy: Bool = false) { (self.slot, self.isCopy) = (slot, isCopy) }
    }
    /// `nil` below ``Versions/eventDigestLevel``.
    public var origin: Origin?
    /// The sender's incarnation, and how often it has replaced its state since. Digests of an earlier state count no more.
    public var start = Generation.zero
    public var restores: UInt32 = 0
    /// Whether a majority has outvoted the sender's state.
    public var isOutvoted = false
    /// Its last checkpoints, oldest first.
    public var checkpoints = InlineArray<3, SlotDigest>(repeating: SlotDigest())
    /// Its newest digest. Replicas that are idle have it for the same slot.
    public var latest = SlotDigest()

    public init() {}

    public func encode(into w: inout WireWriter) {
        w.put(start.rawValue)
        w.put(restores)
        w.put(UInt8(isOutvoted ? 1 : 0))
        for index in checkpoints.indices {
            w.put(checkpoints[index].slot)
            w.put(checkpoints[index].value)
        }
        w.put(latest.slot)
        w.put(latest.value)
        guard let origin else { return }
        w.put(origin.slot)
        w.put(UInt8(origin.isCopy ? 1 : 0))
        for index in checkpoints.indices { w.put(checkpoints[index].events) }
        w.put(latest.events)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> Digests? {
        var r = WireReader(bytes)
        var digests = Digests()
        digests.start = Generation(rawValue: r.take())
        digests.restores = r.take()
        digests.isOutvoted = r.take(UInt8.self) != 0
        for index in digests.checkpoints.indices {
            digests.checkpoints[index] = SlotDigest(slot: r.take(), value: r.take())
        }
        digests.latest = SlotDigest(slot: r.take(), value: r.take())
        guard !r.isComplete else { return digests }
        digests.origin = Origin(slot: r.take(), isCopy: r.take(UInt8.self) != 0)
        for index in digests.checkpoints.indices { digests.checkpoints[index].events = r.take() }
        digests.latest.events = r.take()
        return r.isComplete ? digests : nil
    }
}
