// The encodings of one service's types, found and checked once.
import TriremeStateMachine
import TriremeWire

@usableFromInline package struct ServiceWires<Service: ReplicatedService>: Sendable {
    @usableFromInline package let command: Wire<Service.Command>
    @usableFromInline package let reply: Wire<Service.Reply>
    @usableFromInline package let query: Wire<Service.Query>
    @usableFromInline package let answer: Wire<Service.Answer>
    @usableFromInline package let event: Wire<Service.Event>
    package let state: Wire<Service>

    /// - Throws: for the first type that has no encoding.
    package init() throws(WireError) {
        command = try Wire()
        reply = try Wire()
        query = try Wire()
        answer = try Wire()
        event = try Wire()
        state = try Wire()
        _ = try (Service.self as? any MovableService.Type)?.contentsLayout()
        _ = try Self.allTypes()
    }

    private static func allTypes() throws(WireError) -> TypeLayout {
        if let movable = Service.self as? any MovableService.Type { return try movable.allTypes() }
        return try Wire<AllTypes<Service, Never>>().typeLayout
    }
    package var schema: ServiceSchema {
        guard let types = try? Self.allTypes() else {
            preconditionFailure("a service's types have lost their encoding")
        }
        return ServiceSchema(Service.self, types: types).with(
            migratedVersions: (Service.self as? any MigratingService.Type)?.migratedVersions ?? []
        ).with(acceptedPaths: Service.acceptedChanges)
    }

    package var types: ServiceTypes {
        var range: @Sendable (UnsafeRawBufferPointer, Bool) -> Int? = { _, _ in nil }
        if let sharded = Service.self as? any ShardedService.Type { range = sharded.rangeReader() }
        return ServiceTypes(
            schema: schema, notice: { [reply, answer] in $1 ? answer.notice(in: $0) : reply.notice(in: $0) },
            range: range,
            brokenLimit: { [command, query] in $1 ? query.brokenLimit(in: $0) : command.brokenLimit(in: $0) },
            blank: { AnyStateMachine.make(BlankMachine(self)) })
    }

    package var steps: TransactionCoding.Encoder { .init(commands: command, queries: query) }
}
