// What a state machine may know of one command beside its bytes.

/// A command's position and session. Both are the same at every replica.
public struct CommandContext: Sendable, Equatable {
    /// Where the command stands in the order. No other command of the cluster has the same one.
    public let position: OrderPosition
    /// The session that sent it, as ``StateMachine/sessionEnded(_:reason:at:)`` names it; `nil` for a command without one.
    public let session: UInt64?

    @inlinable init(position: OrderPosition, session: UInt64?) {
        self.position = position
        self.session = session
    }
}

/// Where the commands that a state machine gets stood in the batch that was ordered. A partition gets only some of them, and nobody gets
/// retries.
@usableFromInline package struct CommandOrigins {
    /// The index in its slot of the ordered batch's first command.
    @usableFromInline package var firstIndex: UInt32
    /// For each command, its number in the ordered batch; `nil` where that is its own.
    @usableFromInline package var numbers: UnsafePointer<UInt16>?
    /// For each command of the ordered batch, its session or 0; `nil` where none has one.
    @usableFromInline package var sessions: UnsafePointer<UInt64>?
    /// For each command of the ordered batch, its user; `nil` where none has one.
    @usableFromInline package var users: UnsafePointer<UserMark?>?

    @inlinable package init(firstIndex: UInt32 = 0) { self.firstIndex = firstIndex }

    @inlinable package func number(of command: Int) -> Int { numbers.map { Int($0[command]) } ?? command }
    @inlinable package func user(of command: Int) -> UserMark? { users?[number(of: command)] }

    /// A command's index in its slot.
    @inlinable package func index(of command: Int) -> UInt32 {
        firstIndex &+ UInt32(truncatingIfNeeded: number(of: command))
    }

    /// The origins of the commands after the first `count`.
    package func dropFirst(_ count: Int) -> CommandOrigins {
        var rest = self
        if let numbers {
            rest.numbers = numbers + count
        } else {
            rest.firstIndex &+= UInt32(count)
            rest.sessions = sessions.map { $0 + count }
            rest.users = users.map { $0 + count }
        }
        return rest
    }
}

extension CommandBatch {
    /// The position and the session of command number `index`. Traps when `index` is not in `0 ..< count`.
    ///
    /// A read has no position of its own: ignore that of a query.
    @inlinable @inline(__always)
    public func context(of index: Int) -> CommandContext {
        precondition(index >= 0 && index < count, "no such command in the batch")
        let session = origins.sessions?[origins.number(of: index)] ?? 0
        return CommandContext(
            position: OrderPosition(slot: slot, index: origins.index(of: index)),
            session: session == 0 ? nil : session)
    }

    /// The authenticated user whose remote client sent command number `index`. It is the same at every replica.
    ///
    /// It is `nil` for a local client, without a users file, below cluster version 19, and for queries. So grant `nil` no rights.
    public func user(of index: Int) -> String? {
        precondition(index >= 0 && index < count, "no such command in the batch")
        return origins.user(of: index)?.text
    }

    /// As ``forEach(replies:_:)``, and with each command's position and session.
    @inlinable @inline(__always)
    public func forEachWithContext(
        replies: inout ReplyWriter,
        _ body: (_ command: RawSpan, _ context: CommandContext, _ reply: inout Reply) -> Void
    ) {
        var index = 0
        forEach(replies: &replies) { command, reply in
            guard index < count else { return }
            body(command, context(of: index), &reply)
            index &+= 1
        }
    }
}
