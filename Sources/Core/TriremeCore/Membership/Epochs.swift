// Which epoch a replica is in, and what changes of the members it knows of (PROTOCOL §10, members).

/// What an operator asks for.
public struct SeatChange: Equatable, Sendable {
    public var member: ReplicaID
    /// Where the others reach it from now on; 0: where they do so far.
    public var address: IPAddress
    /// Whether its data directory goes on: the member moves, and is not replaced.
    public var keepsData: Bool
    public init(_ member: ReplicaID, address: IPAddress = 0, keepsData: Bool = false) {
        self.member = member
        self.address = address
        self.keepsData = keepsData
    }
}

public struct Epochs {
    /// Whose ballots, votes and promises count here.
    public internal(set) var current: Membership
    /// What follows from ``current`` and ``newest``.
    public internal(set) var active: ActiveMembership
    /// See ``Fact/logIsAlone(_:)``.
    var isLogAlone = false
    /// Whether this replica holds everything up to the slot with which the epoch began. It takes no part in it before ◆.
    var isEntered = true
    /// The last members that the order decided, and the last that another replica told: one that installs a snapshot learns them no other way.
    var decided: Membership
    var told: Membership
    var toldAt: UInt64 = 0
    var calledAt: UInt64 = 0
    /// The record that notes ``current``.
    var noteIndex: LogIndex = 0
    /// Whether this replica was the sequencer when the last epoch ended: it stands at once.
    var opens = false

    /// What the operator has asked for here, and since when.
    var wish: MemberRequest?
    var wishedAt: UInt64 = 0
    /// Whether it comes from a learner. That one repeats it in each epoch, and cannot withdraw it.
    var isWishPassedOn: Bool = false
    /// Whether it has taken a ballot for it.
    var hasStood = false
    /// Whether this sequencer proposes these members next.
    var proposes = false
    var proposal: Membership
    /// How often this incarnation has proposed members while an operator's wish was open, or has passed a wish on.
    public internal(set) var wishProposals: UInt64 = 0

    init(founding configuration: CoreConfiguration) {
        current = Membership(epoch: configuration.epoch)
        active = ActiveMembership(founding: configuration.quorums, me: configuration.me)
        decided = current
        told = current
        proposal = current
    }

    mutating func take(_ request: MemberRequest, isPassedOn: Bool = false, now: UInt64) {
        (wish, wishedAt, hasStood, isWishPassedOn) = (request, now, false, isPassedOn)
    }

    /// The newest that is known, in force here or not yet.
    public var newest: Membership { told.epoch > current.epoch ? told : current }
    /// Its epoch, for a look in every turn.
    public var newestEpoch: UInt32 { max(told.epoch, current.epoch) }
}

extension Epochs {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&current)
        w.visit(&isEntered)
        w.visit(&decided)
        w.visit(&told)
        w.leaveOut(time: &toldAt)
        w.leaveOut(time: &calledAt)
        // Only the engine waits for it.
        w.leaveOut(&noteIndex, as: 0)
        w.visit(&opens)
        w.visit(&isLogAlone)
        w.visit(&wish, or: .seat(SeatChange(ReplicaID(0)))) { $0.visit(&$1) }
        w.leaveOut(time: &wishedAt)
        w.visit(&isWishPassedOn)
        w.visit(&hasStood)
        // The next tick works them out anew.
        w.leaveOut(&proposes, as: false)
        w.leaveOut(&proposal, as: current)
        w.leaveOut(&wishProposals, as: 0)
    }
}

extension StateWalk {
    mutating func visit(_ value: inout Membership) {
        visit(&value.epoch)
        visit(&value.slot)
        for member in 0..<members {
            visit(&value.seats[member].since)
            visit(&value.seats[member].address)
            visit(&value.seats[member].arrival.rawValue)
        }
        visit(&value.shape, or: Shape(founders: 0)) { $0.visit(&$1) }
    }

    fileprivate mutating func visit(_ value: inout MemberRequest) {
        var (seat, shape) = (SeatChange(ReplicaID(0)), ShapeChange?.none)
        switch value {
        case .seat(let change): seat = change
        case .shape(let change): shape = change
        }
        visit(&shape, or: .quorums(.founding, of: Shape(founders: 0))) { $0.visit(&$1) }
        if let shape {
            value = .shape(shape)
            return
        }
        visit(&seat.member)
        visit(&seat.address)
        visit(&seat.keepsData)
        value = .seat(seat)
    }
}
