// The sockets that send to one member each. The reactor's thread.
import CTrireme
import Glibc
import TriremeCore

/// Linux queues datagrams for an address that does not answer ARP, and charges them to the sending socket. With one socket for all, a few
/// hosts that are switched off fill it. So each member has two of its own, for control messages and for batches, and a send never waits for
/// them. Batches for members that are known to be reached share one socket all the same: its buffer keeps the interface's queue from
/// overflowing.
struct PeerSockets: ~Copyable {
    enum Use: Int, CaseIterable {
        case control = 0
        case batches = 1
    }
    static let files = UInt32(Use.allCases.count * Limits.members)
    /// A member is reached while it speaks, and has lately confirmed a probe by unicast. Heartbeats and probes stream at any distance, and
    /// Linux needs longer than the second limit to give up an address.
    private static let silenceNanoseconds: UInt64 = 25_000_000
    private static let confirmationNanoseconds: UInt64 = 3 * ProbeState.slowNanoseconds

    private var descriptors = InlineArray<30, Int32>(repeating: -1)
    private var heardAt = InlineArray<16, UInt64>(repeating: 0)
    private var confirmed = InlineArray<16, (number: UInt64, at: UInt64)>(repeating: (0, 0))
    private let firstFile: UInt32
    /// The members for which the shared socket's port has lost packets.
    private var unshared: MemberSet = MemberSet()

    /// - Parameter firstFile: of ``files`` places in the ring's registered files.
    init(
        _ options: UDPNetworkOptions, interface: trm_interface, plan: FragmentPlan, ring: OpaquePointer,
        firstFile: UInt32
    ) throws(TransportError) {
        self.firstFile = firstFile
        for member in options.members where member.id != options.origin.me {
            try open(to: member.id, options, interface: interface, plan: plan, ring: ring)
        }
    }

    /// Opens a member's sockets, unless it has them.
    mutating func open(
        to member: ReplicaID, _ options: UDPNetworkOptions, interface: trm_interface, plan: FragmentPlan,
        ring: OpaquePointer
    ) throws(TransportError) {
        for use in Use.allCases where descriptors[Self.place(member.index, use)] < 0 {
            try renew(use, to: member, options, interface: interface, plan: plan, ring: ring)
        }
    }
    /// Opens one socket, with another source port than the one that it replaces.
    mutating func renew(
        _ use: Use, to member: ReplicaID, _ options: UDPNetworkOptions, interface: trm_interface, plan: FragmentPlan,
        ring: OpaquePointer
    ) throws(TransportError) {
        let place = Self.place(member.index, use)
        let socket =
            use == .batches
            ? Sockets.batchOptions(options, interface: interface, plan: plan)
            : Sockets.sendOptions(options, interface: interface)
        if use == .batches, descriptors[place] >= 0 { unshared.insert(member) }
        try Sockets.replace(&descriptors[place], by: socket, at: firstFile + UInt32(place), with: ring)
    }

    deinit {
        for place in descriptors.indices where descriptors[place] >= 0 { close(descriptors[place]) }
    }

    private static func place(_ member: Int, _ use: Use) -> Int { 2 * member + use.rawValue }

    /// The registered file that sends to a member.
    func file(to member: Int, _ use: Use) -> UInt32? {
        descriptors[Self.place(member, use)] < 0 ? nil : firstFile + UInt32(Self.place(member, use))
    }
    static let flags = UInt32(MSG_DONTWAIT)

    /// The registered file for a member's batches; `nil`: the shared one.
    func fileForBatches(to member: Int, now: UInt64) -> UInt32? {
        isReached(member, now: now) && !unshared.contains(ReplicaID(member)) ? nil : file(to: member, .batches)
    }
    private func isReached(_ member: Int, now: UInt64) -> Bool {
        now <= heardAt[member] + Self.silenceNanoseconds && now <= confirmed[member].at + Self.confirmationNanoseconds
    }
    mutating func heard(_ member: ReplicaID, now: UInt64) { heardAt[member.index] = now }
    /// A member's reply names the last probe that it got by unicast.
    mutating func noteReply(of member: ReplicaID, unicastProbe number: UInt64, now: UInt64) {
        if number > confirmed[member.index].number { confirmed[member.index] = (number, now) }
    }

    /// From now on the kernel cuts batches into segments of this size; 0: not at all.
    func cut(segmentBytes: UInt16) {
        for member in 0..<Limits.members where descriptors[Self.place(member, .batches)] >= 0 {
            _ = trm_udp_cut(descriptors[Self.place(member, .batches)], segmentBytes)
        }
    }
}
