// What a network has done and refused, counted. Owned by the reactor's thread; plain words, so that a counters page may copy it.

/// Why a datagram was dropped, (ARCHITECTURE, datagrams).
public enum Refusal: Int, CaseIterable, Sendable {
    /// Shorter than its header, longer than its buffer, or not of the length that it says.
    case length
    case magic
    case version
    case cluster
    case group
    /// Not a member of the configuration, or this replica itself.
    case sender
    /// From an address that is not the one of the member that it names: another cluster, or a copy of that member.
    case address
    case headerChecksum
    case payloadChecksum
    /// A kind that this version does not know.
    case kind
    /// Fields that no sender writes: a lane out of range, sequence 0, commands longer than the payload.
    case malformed
    /// Right, but no buffer was free to keep it in.
    case noBuffer
    /// Not encrypted, and this replica requires that.
    case plaintext
    /// Encrypted with a secret whose number this replica does not have.
    case unknownKey
    /// Encrypted for other members.
    case recipient
    /// Its sender's process has not proven to this one that it runs now.
    case unknownStart
    /// Accepted before, or too old to tell.
    case replay
    /// Forged, changed, or encrypted with another secret of the same number.
    case authentication
    /// Of another founding under the same clusterID.
    case history

    /// What a counter of such datagrams says.
    public var sentence: String {
        switch self {
        case .length: "Datagrams refused: too short, too long, or not of the length that they say."
        case .magic: "Datagrams refused: not Trireme's."
        case .version: "Datagrams refused: of another version of the protocol."
        case .cluster: "Datagrams refused: of another cluster."
        case .group: "Datagrams refused: of another replication group."
        case .sender: "Datagrams refused: from nobody in the configuration, or from this replica itself."
        case .address: "Datagrams refused: they name a member and do not come from its address."
        case .headerChecksum: "Datagrams refused: the header was changed on the way."
        case .payloadChecksum: "Datagrams refused: the payload was changed on the way."
        case .kind: "Datagrams refused: of a kind that this version does not know."
        case .malformed: "Datagrams refused: with fields that no sender writes."
        case .noBuffer: "Datagrams dropped: right, but no buffer was free."
        case .plaintext: "Datagrams refused: not encrypted, and this replica requires encryption."
        case .unknownKey:
            "Datagrams refused: encrypted with a secret that this replica lacks. It also rises while keys are rotated."
        case .recipient: "Datagrams refused: encrypted for another member."
        case .unknownStart:
            "Datagrams refused: of a process that has not proven that it runs now. A few are normal after each start."
        case .replay:
            "Datagrams refused: accepted before, or too old. A network that duplicates datagrams raises it, too."
        case .authentication: "Datagrams refused: forged, changed, or encrypted with a wrong key."
        case .history: "Datagrams refused: of another history, which was founded with the same clusterID."
        }
    }
}

/// Counters since start. Datagrams are what the wire carried: a batch in 44 fragments counts 44.
public struct TransportCounters: Sendable {
    public var batchDatagramsSent: UInt64 = 0
    public var batchBytesSent: UInt64 = 0
    /// Datagrams of batches, each counted once for every member that it was sent to.
    public var batchDeliveriesMeant: UInt64 = 0
    public var controlDatagramsSent: UInt64 = 0
    public var controlBytesSent: UInt64 = 0
    public var batchDatagramsReceived: UInt64 = 0
    public var batchBytesReceived: UInt64 = 0
    public var controlDatagramsReceived: UInt64 = 0
    public var controlBytesReceived: UInt64 = 0
    public var unicastDatagramsReceived: UInt64 = 0
    /// Datagrams, times the members that each was meant for: what the others together should receive. Without probes.
    public var copiesSent: UInt64 = 0
    public var probesReceived: UInt64 = 0
    public var fragmentsSent: UInt64 = 0
    public var fragmentsReceived: UInt64 = 0
    public var duplicateFragments: UInt64 = 0
    /// Fragments that contradict others of the same batch, or that no sender cuts so.
    public var contradictingFragments: UInt64 = 0
    public var batchesAssembled: UInt64 = 0
    /// Unfinished assemblies given up for newer ones.
    public var assembliesAbandoned: UInt64 = 0
    /// Batches that were copied once on the way in (assembled, or by unicast); all others were handed up in place.
    public var batchesCopied: UInt64 = 0
    /// Multishot receives that ended because no buffer was provided.
    public var receiveBuffersExhausted: UInt64 = 0
    public var receiveErrors: UInt64 = 0
    /// Multishot receives that were started again.
    public var receivesRearmed: UInt64 = 0
    public var sendErrors: UInt64 = 0
    /// Errno of the last of them.
    public var lastSendError: UInt64 = 0
    /// 1 if the kernel refused to cut frames into fragments (GSO) and they are cut here.
    public var segmentationOffloadsRefused: UInt64 = 0
    /// Messages not sent because all slots were in use.
    public var controlSendsDropped: UInt64 = 0
    public var batchSendsDropped: UInt64 = 0
    /// Datagrams that the kernel dropped because a socket's buffer was full.
    public var kernelDrops: UInt64 = 0
    /// Those of them at the socket of control messages.
    public var controlKernelDrops: UInt64 = 0
    /// Packets that were sent again, their bytes, and the packets that were declared lost and had only been late.
    public var packetsRepeated: UInt64 = 0
    public var bytesRepeated: UInt64 = 0
    public var needlessRepeats: UInt64 = 0
    public var receiptsSent: UInt64 = 0
    /// Sockets that got another source port, since their packets were lost.
    public var sourcePortChanges: UInt64 = 0
    public var probesSent: UInt64 = 0
    public var probeRepliesSent: UInt64 = 0
    /// Times that a member stopped to hear this replica's multicast and was sent its own copies instead.
    public var multicastLosses: UInt64 = 0
    /// Times that groups were joined anew, since members were heard by unicast only.
    public var groupsRejoined: UInt64 = 0
    public var refusals: InlineArray<19, UInt64> = InlineArray(repeating: 0)

    public init() {}

    @inlinable public subscript(reason: Refusal) -> UInt64 {
        get { refusals[reason.rawValue] }
        set { refusals[reason.rawValue] = newValue }
    }
    public var refused: UInt64 {
        var sum: UInt64 = 0
        for index in refusals.indices { sum &+= refusals[index] }
        return sum
    }
}
