// Where a typed replica's clients and listeners find the schema in force. The reactor writes it, and any thread reads it.
// The metrics read the service's figures here too.
import Synchronization
import TriremeSchema

package final class SchemaBoard: Sendable {
    package let types: ServiceTypes
    package let check: CommandCheck = CommandCheck()
    private let partitions: [ServiceFigures.Board]
    private let inForce: Mutex<SchemaEdition?> = Mutex(nil)
    private let keys: Mutex<KeyOwner?> = Mutex(nil)
    private let unchecked: Atomic<Int> = Atomic(0)

    /// `nil` unless it is a typed service.
    package init?(of state: StateMachines) {
        guard let types = state.types else { return nil }
        (self.types, partitions) = (types, state.followers.map(\.figures))
    }

    /// Of all partitions, about a second old.
    package var figures: ServiceFigures { partitions.reduce(into: ServiceFigures()) { $0.add($1.figures) } }

    /// The newest one that this replica knows of, also while it replays older ones.
    package var edition: SchemaEdition? { inForce.withLock { $0 } }

    /// The host of a shard sets it before any client can reach the replica.
    package var owner: KeyOwner? {
        get { keys.withLock { $0 } }
        set { keys.withLock { $0 = newValue } }
    }

    func post(_ edition: SchemaEdition) {
        inForce.withLock { $0 = edition }
        check.follow(edition.schema, own: types.schema)
    }

    var uncheckedClients: Int { unchecked.load(ordering: .relaxed) }
    /// Listeners count the clients that have not compared their types.
    package func count(uncheckedClients change: Int) { unchecked.add(change, ordering: .relaxed) }
}
