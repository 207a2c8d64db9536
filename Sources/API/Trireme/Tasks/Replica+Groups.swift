// Many commands in one await.

extension Replica {
    /// Submits many commands in one await, and returns when each has its outcome. The task wakes up once for all of them.
    ///
    /// They are executed in their order. They are no transaction: others may come between them, and one that fails does not stop the next.
    /// After a timeout or a cancellation, those in flight have `outcomeUnknown`, and the rest `notSubmitted`.
    public func submit(
        contentsOf commands: [[UInt8]], deadline: Deadline? = nil, durability: ReplyDurability = .quorum,
        timeout: Duration? = nil
    ) async -> CommandOutcomes<ArraySlice<UInt8>> {
        await outcomes(of: ByteList(commands), deadline: deadline, durability: durability, timeout: timeout).raw
    }

    /// The same for commands of one length that follow each other, which need no array each.
    ///
    /// - Throws: `invalidArgument` when the bytes are no whole commands. None is submitted then.
    public func submit(
        contentsOf commands: [UInt8], each length: Int, deadline: Deadline? = nil,
        durability: ReplyDurability = .quorum, timeout: Duration? = nil
    ) async throws(TriremeError) -> CommandOutcomes<ArraySlice<UInt8>> {
        await outcomes(
            of: try ByteList(commands, each: length), deadline: deadline, durability: durability, timeout: timeout
        ).raw
    }

    @usableFromInline func outcomes(
        of commands: ByteList, admittedBy owner: KeyOwner? = nil, deadline: Deadline?, durability: ReplyDurability,
        timeout: Duration?
    ) async -> GroupOutcomes {
        defer { extendLifetime(self) }
        return await CommandGroup(commands, deadline: deadline).outcomes(timeout: timeout) { group in
            do throws(TriremeError) {
                for index in 0..<(owner == nil ? 0 : commands.count) {
                    try owner?.admit(commands.bytes[commands.range(of: index)])
                }
                try submitters.forCommands(durability).take(group)
            } catch { group.refuse(error) }
        }
    }
}

extension ServiceReplica {
    /// Submits many commands in one await, and returns when each has its outcome. The task wakes up once for all of them.
    ///
    /// They are executed in their order. They are no transaction: others may come between them, and one that fails does not stop the next.
    /// After a timeout or a cancellation, those in flight have `outcomeUnknown`, and the rest `notSubmitted`.
    @inlinable public func submit(
        contentsOf commands: some Sequence<Service.Command>, deadline: Deadline? = nil,
        durability: ReplyDurability = .quorum, timeout: Duration? = nil
    ) async -> CommandOutcomes<Service.Reply> {
        let list = coder.encode(commands)
        return coder.decode(
            await raw.outcomes(
                of: list, admittedBy: coder.owner, deadline: deadline, durability: durability, timeout: timeout),
            of: list)
    }
}
