// How a command that touches several partitions of a typed service reaches them.
import TriremeStateMachine

/// All partitions of a service, while they wait for a command that touches several.
public struct ServicePartitions<Service: PartitionedService>: ~Copyable {
    private let machines: Partitions<ServiceMachine<Service>>
    /// In place of the machines, where the replica has one service and no partitions.
    private let only: UnsafeMutablePointer<Service>?
    private var context: ServiceContext<Service>
    private var isChanged = false

    private init(
        _ machines: [AnyStateMachine], only: UnsafeMutablePointer<Service>?,
        _ context: borrowing ServiceContext<Service>
    ) {
        self.machines = Partitions(machines)
        self.only = only
        self.context = ServiceContext(
            position: context.position, now: context.now, session: context.session, version: context.version,
            runtime: context.runtime.takeUnretainedValue(), events: context.events, cause: context.cause)
        self.context.userMark = context.userMark
    }

    /// How many partitions there are. The numbers from 0 to below this name each one once.
    public var count: Int { only == nil ? machines.count : 1 }

    /// The partition of the commands for which ``PartitionedService/partition(of:)`` gives this number, to look at.
    public subscript(number: Int) -> Service { only?.pointee ?? machines[for: number].service }

    /// Changes that partition. The context is the command's, with that partition's timers.
    public mutating func update<Result>(
        _ number: Int, _ body: (inout Service, inout ServiceContext<Service>) -> Result
    ) -> Result {
        isChanged = true
        if let only { return body(&only.pointee, &context) }
        context.runtime = .passUnretained(machines[for: number].runtime)
        // Built for the thread sanitizer, a change through `self.machines` counts as an access to all of `self`.
        func lend(_ machines: borrowing Partitions<ServiceMachine<Service>>, _ context: inout ServiceContext<Service>)
            -> Result
        {
            body(&machines[for: number].service, &context)
        }
        return lend(machines, &context)
    }

    static func execute(
        _ command: Service.Command, across machines: borrowing Partitions<ServiceMachine<Service>>,
        _ context: borrowing ServiceContext<Service>
    ) -> ServiceRuntime<Service>.Outcome {
        var all = Self(machines.machines, only: nil, context)
        return all.execute(command)
    }
    @usableFromInline static func execute(
        _ command: Service.Command, inOnly service: UnsafeMutablePointer<Service>,
        _ context: borrowing ServiceContext<Service>
    ) -> ServiceRuntime<Service>.Outcome {
        var all = Self([], only: service, context)
        return all.execute(command)
    }
    private mutating func execute(_ command: Service.Command) -> ServiceRuntime<Service>.Outcome {
        if let reply = Service.execute(command, across: &self) { return .executed(reply) }
        return isChanged ? .unanswered : .refused
    }
}
