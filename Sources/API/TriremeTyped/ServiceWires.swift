// The encodings of one service's types, found and checked once.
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
    }

    package var steps: TransactionCoding.Encoder { .init(commands: command, queries: query) }
}
