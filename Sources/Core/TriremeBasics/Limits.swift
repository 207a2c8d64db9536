// Every bound of the engine, with its unit and its reason (ARCHITECTURE, principle 7).

/// Bounds that hold in every configuration. What a configuration may choose is checked against them when it is loaded.
public enum Limits {
    /// Most members of a configuration. One lane index each; a member set is a 16-bit map.
    @inlinable public static var members: Int { 15 }
    /// The lane in whose frames pieces of snapshots travel: no member has it.
    @inlinable public static var snapshotLane: Int { 15 }
    /// Bytes of a batch's frame header and of a log record's header. They are equal, so that a received frame becomes a
    /// record in place (ARCHITECTURE, principle 6).
    @inlinable public static var headerBytes: Int { 128 }
    /// Unit of log writes: the alignment that O_DIRECT needs on every disk in use.
    @inlinable public static var pageBytes: Int { 4096 }
    /// Bytes of every datagram's common prefix.
    @inlinable public static var datagramHeaderBytes: Int { 40 }
    /// Most bytes of one batch on the wire, header included: fifteen pages, the largest whole number of pages that
    /// fits into one UDP datagram of 65,507 bytes.
    @inlinable public static var batchBytesMaximum: Int { 15 * pageBytes }
    /// Most bytes of a command that travels in pieces. Each lane may hold one in memory and in a snapshot until its last piece comes.
    @inlinable public static var commandBytesMaximum: Int { 64 << 20 }
    /// Most sessions. A session's number has 20 bits for its place among them.
    @inlinable public static var sessions: Int { 1 << 20 }
    /// Most numbers of a session from its oldest unanswered one to its newest. A run has 16 bits for that distance.
    @inlinable public static var sessionWindow: Int { 1 << 16 }
    /// Least bytes of one batch: one page.
    @inlinable public static var batchBytesMinimum: Int { pageBytes }
    /// Bytes of a control message's body that fit one datagram on any usual path, tunnels included (MTU 1,400 − 28 − 40 and
    /// some room for a seal), and hold the largest status (1,234 at fifteen members, marks aside).
    @inlinable public static var controlBodyBytes: Int { 1_280 }
    /// Slots that a sequencer may have proposed and not seen decided. 32 cuts cover what is under way on the wire and in
    /// two log writes; a cut covers any number of batches, so more only makes phase 1 longer.
    @inlinable public static var undecidedSlots: Int { 32 }
    /// Slots for which an acceptor keeps proposals and votes: ``votesAheadSlots`` above its commit index and, below it,
    /// those that are not yet noted in the log as decided (half of this at most). A power of two.
    @inlinable public static var votingWindowSlots: Int { 1_024 }
    /// Slots above its own commit index that an acceptor votes for: four pipelines, so that it need not wait for news of
    /// decisions; few enough that the votes of a promise fit into 255 datagrams at fifteen members.
    @inlinable public static var votesAheadSlots: Int { 128 }
    /// Slots above its own commit index that a proposer of a rotating round proposes: its lead comes on top of the votes.
    @inlinable public static var turnsAheadSlots: Int { 256 }
    /// No slot is higher: sums of slots never overflow, whatever a message says.
    @inlinable public static var slotMaximum: UInt64 { 1 << 62 }
    /// Slots above its commit index for which a replica keeps proposals of half 0: two pipelines. A power of two.
    @inlinable public static var fastWindowSlots: Int { 64 }
    /// Generations of one lane that a replica takes from its owner before one of them is executed. An owner that restarts more often
    /// meanwhile waits. Others are held too: those above the last snapshot, since a start reads and executes them again, and those that
    /// other members hold.
    @inlinable public static var generationsPerLane: Int { 16 }
    /// The indexes of slots and of batches grow with a large state, to so many times their first size at most.
    @inlinable public static var indexGrowthMaximum: Int { 32 }
    /// So many places a lane may get because other members report generations: more than anybody starts without a decision.
    @inlinable package static var reportedGenerationsPerLane: Int { 1_024 }
    /// A replica that has gone through so many generations since its last snapshot takes a new one.
    @inlinable public static var generationsBeforeSnapshot: Int { 4 }
    /// How deep the rules of a quorum may be nested, and of how many parts they may consist: what a person can read, and a load
    /// that takes seconds at most (each part is looked at for each of 2¹⁵ sets).
    @inlinable public static var quorumRuleDepth: Int { 8 }
    @inlinable public static var quorumRuleParts: Int { 4_096 }
    /// Most weight of one member: sums stay far from overflow.
    @inlinable public static var quorumWeight: Int { 1_000_000 }
}
