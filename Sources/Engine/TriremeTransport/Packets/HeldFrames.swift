// The batches that wait to be sent, or whose packets may still have to be repeated. Their memory stays the engine's.
import TriremeCore

/// Who gets a batch, and how urgently.
public enum Route: Equatable, Sendable {
    case group
    /// The next hop of a ring.
    case hop(ReplicaID)
    /// A requested batch or a piece of a snapshot. It takes what the other routes leave of the link.
    case catchUp(ReplicaID)

    public var member: ReplicaID? {
        switch self {
        case .group: nil
        case .hop(let member), .catchUp(let member): member
        }
    }
    fileprivate var isCatchUp: Bool { if case .catchUp = self { true } else { false } }

    fileprivate var queue: Int {
        switch self {
        case .group: Limits.members
        case .hop(let member): member.index
        case .catchUp(let member): Limits.members + 1 + member.index
        }
    }
}

/// Names a frame. The name stays valid after the frame has ended, and then finds nothing.
public struct FrameName: Equatable, Sendable {
    fileprivate var serial: UInt32 = 0
    fileprivate var queue: UInt8 = 0
}

struct HeldFrame {
    let batch: BatchDescriptor
    let payload: UnsafeRawPointer
    let token: UInt32
    fileprivate(set) var sentBytes: Int = 0
    /// The members whose receipts the frame waits for, and the bytes that each has confirmed.
    fileprivate(set) var awaited: MemberSet = MemberSet()
    fileprivate var confirmedBytes: InlineArray<15, UInt16> = InlineArray(repeating: 0)
    /// Runs that the kernel may still read.
    fileprivate var runs: Int = 0

    init(_ batch: BatchDescriptor, payload: UnsafeRawPointer, token: UInt32) {
        (self.batch, self.payload, self.token) = (batch, payload, token)
    }
    var bytes: Int { Limits.headerBytes + Int(batch.payloadBytes) }
}

/// One queue for each route. A frame ends, and its token comes back, once it is sent, confirmed, and out of the kernel's hands.
struct HeldFrames {
    /// A route keeps at most so many frames after sending them. A member that still lacks an older one has to request it, so that a distant
    /// or paused member never uses up the sender's buffers. The engine itself bounds the frames of a catch-up.
    static var keptMaximum: Int { 64 }
    private static var capacity: Int { 256 }

    private struct Queue {
        /// Empty until the route's member is known.
        var frames: [HeldFrame?] = []
        var oldest: UInt32 = 0
        var unsent: UInt32 = 0
        var end: UInt32 = 0

        subscript(serial: UInt32) -> HeldFrame? {
            _read { yield frames[Int(serial) % HeldFrames.capacity] }
            _modify { yield &frames[Int(serial) % HeldFrames.capacity] }
        }
        func holds(_ serial: UInt32) -> Bool { serial &- oldest < end &- oldest && self[serial] != nil }
    }

    private var queues: [Queue] = Array(repeating: Queue(), count: 2 * Limits.members + 1)
    /// One bit for each queue that has something to send.
    private var waiting: UInt32 = 0
    private var endedTokens: [UInt32] = []

    init() {
        endedTokens.reserveCapacity(4 * Self.capacity)
        open(.group)
    }
    mutating func open(_ route: Route) {
        if queues[route.queue].frames.isEmpty {
            queues[route.queue].frames = Array(repeating: nil, count: Self.capacity)
        }
    }

    var isAnyWaiting: Bool { waiting != 0 }
    var isGroupWaiting: Bool { waiting >> Limits.members & 1 != 0 }
    var waitingHops: MemberSet { MemberSet(bits: UInt16(waiting & 0x7FFF)) }
    var waitingCatchUps: MemberSet { MemberSet(bits: UInt16(waiting >> 16)) }
    func count(_ route: Route) -> Int { Int(queues[route.queue].end &- queues[route.queue].oldest) }
    func unsent(_ route: Route) -> Int { Int(queues[route.queue].end &- queues[route.queue].unsent) }

    /// Returns false if the route is full.
    mutating func add(_ frame: HeldFrame, to route: Route) -> Bool {
        guard count(route) < Self.capacity else { return false }
        let end = queues[route.queue].end
        queues[route.queue][end] = frame
        queues[route.queue].end &+= 1
        waiting |= 1 << route.queue
        return true
    }
    mutating func giveBack(token: UInt32) { endedTokens.append(token) }
    mutating func takeToken() -> UInt32? { endedTokens.popLast() }
    var hasToken: Bool { !endedTokens.isEmpty }

    /// The frame that a route sends next, if it has one.
    func next(of route: Route) -> FrameName { FrameName(serial: queues[route.queue].unsent, queue: UInt8(route.queue)) }
    subscript(name: FrameName) -> HeldFrame? {
        queues[Int(name.queue)].holds(name.serial) ? queues[Int(name.queue)][name.serial] : nil
    }

    /// Whether a batch waits for a member, or for its receipt.
    func holds(_ batch: BatchDescriptor, on route: Route, for member: ReplicaID) -> Bool {
        contains(route, from: queues[route.queue].oldest) {
            $0.batch.sequence == batch.sequence && $0.batch.lane == batch.lane
                && $0.batch.generation == batch.generation && ($0.sentBytes == 0 || $0.awaited.contains(member))
        }
    }
    func hasUnsent(of lane: ReplicaID, on route: Route) -> Bool {
        contains(route, from: queues[route.queue].unsent) { $0.batch.lane == lane }
    }
    private func contains(_ route: Route, from first: UInt32, where isMeant: (HeldFrame) -> Bool) -> Bool {
        (0..<queues[route.queue].end &- first).contains { queues[route.queue][first &+ $0].map(isMeant) ?? false }
    }

    // MARK: Sending

    mutating func beginRun(of name: FrameName) { change(name) { $0.runs += 1 } }
    mutating func endRun(of name: FrameName) { change(name) { $0.runs -= 1 } }

    /// The next bytes of a route have left. A frame waits only for members that were meant to confirm all of it.
    mutating func advance(_ route: Route, bytes: Int, awaiting members: MemberSet) {
        var isSent = false
        change(next(of: route)) {
            $0.awaited = $0.sentBytes == 0 ? members : $0.awaited.intersection(members)
            $0.sentBytes += bytes
            precondition($0.sentBytes <= $0.bytes)
            isSent = $0.sentBytes == $0.bytes
        }
        guard isSent else { return }
        var expired = next(of: route)
        expired.serial &-= UInt32(Self.keptMaximum)
        if !route.isCatchUp { change(expired) { $0.awaited = MemberSet() } }
        queues[route.queue].unsent &+= 1
        if queues[route.queue].unsent == queues[route.queue].end { waiting &= ~(1 << route.queue) }
    }
    /// Ends the frames that a route has not sent.
    mutating func discardUnsent(_ route: Route) {
        while let frame = self[next(of: route)] {
            advance(route, bytes: frame.bytes - frame.sentBytes, awaiting: MemberSet())
        }
    }

    // MARK: Receipts

    mutating func confirm(bytes: Int, of name: FrameName, by member: ReplicaID) {
        guard bytes > 0 else { return }
        change(name) {
            guard $0.awaited.contains(member) else { return }
            $0.confirmedBytes[member.index] += UInt16(bytes)
            precondition($0.confirmedBytes[member.index] <= $0.sentBytes, "bytes were confirmed twice")
            if $0.confirmedBytes[member.index] == $0.bytes { $0.awaited.remove(member) }
        }
    }
    mutating func giveUp(_ name: FrameName, for member: ReplicaID) { change(name) { $0.awaited.remove(member) } }

    @inline(__always)
    private mutating func change(_ name: FrameName, _ body: (inout HeldFrame) -> Void) {
        let index = Int(name.queue)
        guard queues[index].holds(name.serial) else { return }
        body(&queues[index][name.serial]!)
        guard let frame = queues[index][name.serial], frame.awaited.isEmpty, frame.runs == 0,
            frame.sentBytes == frame.bytes
        else { return }
        endedTokens.append(frame.token)
        queues[index][name.serial] = nil
        while queues[index].oldest != queues[index].end, queues[index][queues[index].oldest] == nil {
            queues[index].oldest &+= 1
        }
    }
}
