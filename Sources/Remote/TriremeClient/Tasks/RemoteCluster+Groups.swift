// Many commands in one await.

extension RemoteCluster {
    /// Submits many commands in one await, and returns when each has its outcome. The task wakes up once for all of them.
    ///
    /// They are executed in their order, unless a replica fails. They are no transaction: others may come between them, and one that fails does not stop the next.
    /// After a timeout or a cancellation, those in flight have `outcomeUnknown`, and the rest `notSubmitted`.
    public func submit(contentsOf commands: [[UInt8]], deadline: Deadline? = nil, timeout: Duration? = nil) async
        -> CommandOutcomes<ArraySlice<UInt8>>
    {
        await outcomes(of: ByteList(commands), deadline: deadline, timeout: timeout).raw
    }

    /// The same for commands of one length that follow each other, which need no array each.
    ///
    /// - Throws: `invalidArgument` when the bytes are no whole commands. None is submitted then.
    public func submit(
        contentsOf commands: [UInt8], each length: Int, deadline: Deadline? = nil, timeout: Duration? = nil
    ) async throws(TriremeError) -> CommandOutcomes<ArraySlice<UInt8>> {
        await outcomes(of: try ByteList(commands, each: length), deadline: deadline, timeout: timeout).raw
    }

    @usableFromInline func outcomes(of commands: ByteList, deadline: Deadline?, timeout: Duration?) async
        -> GroupOutcomes
    {
        defer { extendLifetime(self) }
        let group = CommandGroup(commands, deadline: deadline)
        let outcomes: GroupOutcomes = await group.outcomes(timeout: timeout) { thread.post(.group($0)) }
        if outcomes.failures.contains(where: { $0.error.code == .sessionEnded }) { thread.post(.sawSessionEnd) }
        return outcomes
    }
}

extension RemoteService {
    /// Submits many commands in one await, and returns when each has its outcome. The task wakes up once for all of them.
    ///
    /// They are executed in their order, unless a replica fails. They are no transaction: others may come between them, and one that fails does not stop the next.
    /// After a timeout or a cancellation, those in flight have `outcomeUnknown`, and the rest `notSubmitted`.
    @inlinable public func submit(
        contentsOf commands: some Sequence<Service.Command>, deadline: Deadline? = nil, timeout: Duration? = nil
    ) async -> CommandOutcomes<Service.Reply> {
        let list = coder.encode(commands)
        return coder.decode(
            await raw.outcomes(of: list, deadline: deadline, timeout: timeout), of: list)
    }
}
