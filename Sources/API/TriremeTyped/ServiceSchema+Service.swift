// From a service's Swift types to its schema.
import TriremeConfiguration
import TriremeWire

extension ServiceSchema {
    /// Describes a service's types.
    ///
    /// - Throws: `invalidArgument` when one of them has no encoding.
    public init<Service: ReplicatedService>(_ service: Service.Type) throws(TriremeError) {
        do { self = try ServiceWires<Service>().schema } catch {
            throw TriremeError(.invalidArgument, error.description, cause: error)
        }
    }

    init<Service: ReplicatedService>(_ service: Service.Type, types: TypeLayout) {
        self.init(
            types, version: Service.newestVersion,
            transactionsVersion: (service as? any TransactionalService.Type)?.transactionsVersion,
            movesVersion: (service as? any MovableService.Type)?.movesVersion,
            streamsVersion: (service as? any StreamableService.Type)?.streamsVersion)
    }
}

/// One type that contains all types of a service, so that they share one table.
struct AllTypes<Service: ReplicatedService, Move> {
    var command: Service.Command
    var reply: Service.Reply
    var query: Service.Query
    var answer: Service.Answer
    var event: Service.Event
    var move: Move
    var state: Service
}
