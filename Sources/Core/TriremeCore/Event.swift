// What the core is told (ARCHITECTURE, principle 1). Time and bytes come in as values.

/// Kinds of datagram, one byte of the common header. Numbers are for ever; 1 to 15 belong to the transport.
public enum DatagramKind: UInt8, Sendable, CaseIterable {
    case batch = 1
    case fragment = 2
    case probe = 3
    case probeReply = 4
    // Release 0.9.0 knows a kind 5, so that number stays unused.
    /// Whether so long a datagram arrives, and the answer.
    case pathQuestion = 6
    case pathAnswer = 7
    /// The sender's host name and admin address, as text (PROTOCOL §10, addresses).
    case introduction = 8
    /// Proves that its sender holds a secret, and that it runs now. It is always encrypted.
    case greeting = 9
    /// Which of a sender's packets have arrived.
    case receipt = 10
    /// The members that the sender has taken out of its multicast, since their links are too slow.
    case slowLinks = 11
    case status = 16
    case propose = 17
    case prepare = 18
    case promise = 19
    case reject = 20
    /// Asks for batches; the engine answers it, not the core.
    case repair = 21
    case entryRequest = 22
    case entries = 23
    case handOver = 24
    /// Catching up by a snapshot; the engine answers these, not the core.
    case snapshotRequest = 25
    case snapshotOffer = 26
    case snapshotPull = 27
    /// A sequencer asks for vows not to vote in half 0 of slots (PROTOCOL §7).
    case close = 28
    /// A start asks what others remember of it, and their answer.
    case recall = 30
    case memory = 31
    /// A forgetful replica asks what binds it, and the answer (PROTOCOL §9).
    case readmit = 32
    case readmitAnswer = 33
    /// Who the members are, since when (PROTOCOL §10).
    case members = 34
    /// Round trips and slow members, as the sender has measured them (PROTOCOL §4, placement).
    case measurements = 35
    /// The sender's wall clock (PROTOCOL §5, time).
    case clock = 36
    /// The digests of the sender's state; the engine compares them, not the core.
    case digests = 37
    /// A learner passes an operator's request on (PROTOCOL §10, roles).
    case memberRequest = 38
    /// Copying kept events and commands; the application answers these (PROTOCOL §17).
    case feedPull = 39
    case feedPiece = 40
    /// How long batches take to reach the sender, and who proposes which slots (PROTOCOL §7).
    case transits = 41
    case turnOrder = 42
    /// A small batch as a control message, which the engine takes, and the votes for such batches (PROTOCOL §4, lone batches).
    case loneBatch = 43
    case shortVote = 44
    /// A member that catches up reports to its donor, and the donor paces the origins. The engine takes both (PROTOCOL §8).
    case catchUpPull = 45
    case catchUpPace = 46
    /// A replica without a history asks for one, and the answer. The engine takes both (PROTOCOL §9, founding).
    case founding = 47

    /// Whether replicas of different histories accept it from each other. Such a message changes nothing in the core.
    public var crossesHistories: Bool {
        switch self {
        case .founding, .greeting, .probe, .probeReply, .pathQuestion, .pathAnswer: true
        default: false
        }
    }
}

/// Made for each datagram, so the rare large ones lie elsewhere.
public enum Event {
    /// Time has passed. `now` in nanoseconds of a monotonic clock, `wallClock` in microseconds since 1970.
    case tick(now: UInt64, wallClock: UInt64)
    /// This batch was appended to the log; it was ``Arriving/next``.
    case appended(BatchDescriptor)
    /// The same for a batch that travels as a ``LoneBatch``.
    case appendedLone(BatchDescriptor, isInMemory: Bool)
    /// A verified control message.
    case message(DatagramKind, from: ReplicaID, body: UnsafeRawBufferPointer)
    /// The log is durable up to this index.
    case durable(LogIndex)
    /// A decision takes longer than usual, so its cut or a vote may be lost.
    case decisionOverdue
    /// A snapshot of this slot, whose `C(slot)` is `cut`, is durable and named by the superblock.
    indirect case snapshotDurable(slot: UInt64, cut: Cut)
    /// The same of one that came from another replica: whatever lies up to its slot counts as known and executed.
    indirect case snapshotInstalled(slot: UInt64, cut: Cut, members: Membership? = nil)
    /// Segments of the log are about to go: the promise is appended again (PROTOCOL §8 ◆).
    case carryPromise
    /// The same for what is to survive of a slot above the snapshot.
    case carry(slot: UInt64)
    /// The operator asks this sequencer to let go in favour of a successor.
    case handOver(to: ReplicaID)
    /// The operator asks any member that this one takes over. It is told once.
    case nominate(ReplicaID)
    /// This replica will end soon: it hands over if it orders, and avoids the next term.
    case retire
    /// This replica ends now. Its last status says so, and nobody waits for it any more.
    case end
    /// The operator asks for a change of the members.
    case change(SeatChange)
    /// The operator asks for other roles or quorums.
    indirect case reshape(ShapeChange)
    /// The operator takes that back. What was proposed already may still be decided.
    case withdrawChange
    /// ``Readmission/Step/recorded``, and the superblock says durably that this replica is whole.
    case readmitted
}
