// What an engine needs of a network. Two kinds exist: UDP over io_uring, and the simulator's.
import TriremeCore

/// What a network hands up. Pointers are valid until the next call of ``Network/next()``.
public enum Arrival {
    /// A control message whose header was verified; `body` follows the common header.
    case control(DatagramKind, from: ReplicaID, body: UnsafeRawBufferPointer)
    /// A whole batch in one of the buffers that were provided: 128 bytes of header (to be overwritten), then the payload,
    /// checksum verified. The buffer belongs to the engine from here on.
    case batch(BatchDescriptor, from: ReplicaID, buffer: UInt32, frame: UnsafeMutableRawPointer)
    /// Everything that was to be sent from the payload given with this token has left.
    case sent(token: UInt32)
}

/// Datagrams between the members of one group. Loss, duplication and reordering are allowed; what arrives is whole,
/// of this cluster, from the member it names, and carries a correct checksum.
public protocol Network: ~Copyable {
    /// Gives an empty, page-aligned buffer to receive into: `address` is where the frame header of a batch shall land,
    /// and a page (4,096 bytes) before it belongs to the network too.
    mutating func provide(buffer: UInt32, at address: UnsafeMutableRawPointer)
    /// Takes an empty buffer back, for a batch that has come as a control message.
    mutating func takeBuffer() -> UInt32?
    /// The history that datagrams name, and have to name (PROTOCOL §9, founding). While it is `nil`, those of every history arrive.
    var history: UInt64? { get set }
    /// While ``history`` is `nil`: the history that the last control message has named.
    var lastHistory: UInt64 { get }
    /// Whether batches are about to be lost for want of provided buffers: the engine then gives up what it only keeps.
    var wantsBuffers: Bool { get }
    /// Whether a batch that is sealed now would wait here: a link is full. The engine then lets it grow instead, and does not
    /// announce what others would miss, and ask for, before it was sent.
    var isBackedUp: Bool { get }
    /// What the fullest link on the way was found to carry, in bytes a second; 0 while none is full.
    var linkBytesPerSecond: UInt64 { get }
    /// Members that are sent copies of their own, since multicast does not reach them: one bit each.
    var unicastMembers: UInt16 { get }
    /// Copies `body` (at most ``Limits/controlBodyBytes``) and multicasts it to all other members.
    mutating func multicast(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer)
    /// Copies `body` and sends it to one member.
    mutating func send(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, to: ReplicaID)
    /// Multicasts a batch to all other members. `payload` stays untouched until ``Arrival/sent(token:)``.
    mutating func multicast(_ batch: BatchDescriptor, payload: UnsafeRawPointer, token: UInt32)
    /// Sends a batch to one member (repair). `payload` stays untouched until ``Arrival/sent(token:)``.
    mutating func send(_ batch: BatchDescriptor, payload: UnsafeRawPointer, to: ReplicaID, token: UInt32)
    /// The others' datagrams come from this address from now on, and go to it.
    mutating func move(_ member: ReplicaID, to address: IPAddress)
    /// These are the members from now on. A machine in another of the first `seats` seats is still heard, so that it can be told that it has left.
    mutating func follow(members: MemberSet, seats: Int)

    /// Tells the machine that the cluster file has as member 0 who the members are, if that member is elsewhere now.
    mutating func callFormerFounder(_ body: UnsafeRawBufferPointer)
    /// Says whose links may slow this replica's batches down.
    mutating func pace(by terms: PacingTerms)
    /// Set while this network repairs and paces single packets: between hosts.
    var packets: PacketTransport? { get }
    /// The most bytes of a frame that leave in one system call.
    var sendBytes: Int { get }
    /// Sends a batch to the next member of a ring. Unlike a repair, it does not give way to other batches.
    mutating func pass(_ batch: BatchDescriptor, payload: UnsafeRawPointer, to: ReplicaID, token: UInt32)
    /// The turn has sent its batches and its status. Receipts join that status, and catch-up gets what is free.
    mutating func endSending()
    /// Lets everything leave that was sent since the last call, and log writes with it where they share a ring. Else that happens at the end
    /// of a turn.
    mutating func flush()
    /// The next thing that has arrived, if any. Never waits.
    mutating func next() -> Arrival?
}

extension Network where Self: ~Copyable {
    public var isBackedUp: Bool { false }
    public var linkBytesPerSecond: UInt64 { 0 }
    public var unicastMembers: UInt16 { 0 }
    public mutating func flush() {}
    public mutating func pace(by terms: PacingTerms) {}
    public var packets: PacketTransport? { nil }
    public var sendBytes: Int { .max }
    public mutating func pass(_ batch: BatchDescriptor, payload: UnsafeRawPointer, to: ReplicaID, token: UInt32) {
        send(batch, payload: payload, to: to, token: token)
    }
    public mutating func endSending() {}
    public mutating func callFormerFounder(_ body: UnsafeRawBufferPointer) {}
    public mutating func move(_ member: ReplicaID, to address: IPAddress) {}
    public mutating func follow(members: MemberSet, seats: Int) {}

    /// Sends a control message to one member. `fill` writes its body.
    public mutating func send(_ kind: DatagramKind, to member: ReplicaID, _ fill: (inout WireWriter) -> Void) {
        // On the stack: a temporary allocation of this size would come from the heap.
        var body = InlineArray<160, UInt64>(repeating: 0)
        withUnsafeMutableBytes(of: &body) { memory in
            assert(memory.count == Limits.controlBodyBytes)
            var writer = WireWriter(memory)
            fill(&writer)
            send(kind, writer.bytes, to: member)
        }
    }
}
