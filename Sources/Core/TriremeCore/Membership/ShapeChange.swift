// One step from a shape to the next: a member comes, goes or gets another role, or the quorums change (PROTOCOL §10, roles).

/// What an operator asks for, or what a sequencer does by itself to finish that.
public struct ShapeChange: Equatable, Sendable {
    public enum Action: UInt8, Sendable {
        /// The member takes a vacant seat, as a learner. The sequencer promotes it later, unless its role is to be learner.
        case add
        /// The member gets a role. An acceptor whose seat is to be vacant becomes a learner first ◆.
        case assign
        /// No member changes.
        case keep
    }

    /// Why a change does not fit a shape.
    public enum Refusal: Error, Equatable, Sendable {
        /// The acceptors are not those for which the change was made.
        case overtaken
        case seatTaken
        case noMember
        case isLeaving
        /// Only an empty directory makes a member with a state of one without, or the reverse ◆.
        case otherKind
        /// No acceptor with a state would be left.
        case lastVoter
        /// The acceptors change, and their quorums are not majorities.
        case needsQuorums
    }

    public internal(set) var action: Action
    public internal(set) var member: ReplicaID
    public internal(set) var role: SeatRole
    /// Where the member is reached; 0: where it was so far. A vacant seat keeps it, so that the removed machine can be told.
    public internal(set) var address: IPAddress
    /// Of the acceptors after the change. `nil`: the present ones, or majorities where the acceptors change.
    public internal(set) var quorums: QuorumCode?
    /// The acceptors before the change. It was checked for them, and its rules number them.
    public internal(set) var acceptors: MemberSet

    public static func add(_ member: ReplicaID, as role: SeatRole, at address: IPAddress, to shape: Shape) -> Self {
        Self(action: .add, member: member, role: role, address: address, quorums: nil, acceptors: shape.acceptors)
    }
    public static func assign(
        _ role: SeatRole, to member: ReplicaID, at address: IPAddress = 0, quorums: QuorumCode? = nil, in shape: Shape
    ) -> Self {
        Self(
            action: .assign, member: member, role: role, address: address, quorums: quorums, acceptors: shape.acceptors)
    }
    public static func quorums(_ quorums: QuorumCode, of shape: Shape) -> Self {
        Self(
            action: .keep, member: ReplicaID(0), role: .vacant, address: 0, quorums: quorums, acceptors: shape.acceptors
        )
    }

    /// What is left to do of earlier changes: a seat to vacate, or else a learner to promote.
    ///
    /// - Parameter ready: learners that are whole and close behind.
    static func pending(in shape: Shape, ready: MemberSet) -> Self? {
        if let member = shape.leaving.first(where: { _ in true }) { return .assign(.vacant, to: member, in: shape) }
        return shape.joining.first(where: ready.contains).map {
            .assign(shape.stateless.contains($0) ? .witness : .voter, to: $0, in: shape)
        }
    }

    /// Whether a shape has taken this step. The sequencer may have more to do by itself.
    public func holds(in shape: Shape) -> Bool {
        guard quorums == nil || quorums == shape.quorums else { return false }
        switch action {
        case .keep: return shape.acceptors == acceptors
        case .add: return shape.members.contains(member)
        case .assign where shape.leaving.contains(member): return role == .vacant
        case .assign: return shape.role(of: member) == role && !shape.joining.contains(member)
        }
    }

    /// The next shape. Its quorums still need ``Shape/checkedQuorums(founding:)``.
    ///
    /// - Parameter present: the quorums of `shape`.
    public func applied(to shape: Shape, quorums present: Quorums) throws(Refusal) -> Shape {
        guard shape.acceptors == acceptors || action == .add else { throw .overtaken }
        var next = shape
        switch action {
        case .add: try seat(in: &next)
        case .assign: try assign(in: &next)
        case .keep: break
        }
        guard !next.acceptors.isSubset(of: next.stateless) else { throw .lastVoter }
        if let quorums {
            next.quorums = quorums
        } else if next.acceptors != shape.acceptors {
            guard present.areMajorities, let code = try? QuorumCode(.majorities(of: next.acceptors.count)) else {
                throw .needsQuorums
            }
            next.quorums = code
        }
        return next
    }

    private func seat(in shape: inout Shape) throws(Refusal) {
        guard member.index < Limits.members, role != .vacant else { throw .noMember }
        guard !shape.members.contains(member) else { throw .seatTaken }
        shape.learners.insert(member)
        if role == .witness { shape.stateless.insert(member) }
        if role != .learner { shape.joining.insert(member) }
    }

    private func assign(in shape: inout Shape) throws(Refusal) {
        guard shape.members.contains(member) else { throw .noMember }
        guard role == .vacant || !shape.leaving.contains(member) else { throw .isLeaving }
        guard role == .vacant || (role == .witness) == shape.stateless.contains(member) else { throw .otherKind }
        let wasAcceptor = shape.acceptors.contains(member)
        shape.acceptors.remove(member)
        shape.learners.remove(member)
        shape.joining.remove(member)
        shape.leaving.remove(member)
        switch role {
        case .voter, .witness: shape.acceptors.insert(member)
        case .learner: shape.learners.insert(member)
        // It gives batches and snapshots until a Q2 of the others has decided something, and so holds everything ◆.
        case .vacant where wasAcceptor:
            shape.learners.insert(member)
            shape.leaving.insert(member)
        case .vacant: shape.stateless.remove(member)
        }
    }
}

extension StateWalk {
    mutating func visit(_ value: inout ShapeChange) {
        visit(&value.action)
        visit(&value.member)
        visit(&value.role)
        visit(&value.address)
        visit(&value.quorums, or: .founding) { $0.visit(&$1) }
        visit(&value.acceptors)
    }

    mutating func visit(_ value: inout Shape) {
        for place in 0..<Shape.setCount { visit(&value[set: place]) }
        visit(&value.quorums)
    }

    mutating func visit(_ value: inout QuorumCode) {
        var count = (value.count + 7) / 8
        visit(&count)
        if isReading { value = .founding }
        for word in 0..<count { visit(&value.words[word]) }
    }
}
