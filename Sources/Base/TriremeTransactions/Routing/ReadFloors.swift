// How fresh a read of a moved key has to be. Any thread.
import Synchronization
import TriremeRequests

/// A replica that lags may not have heard of a range's arrival, and would answer that its keys do not exist ◆.
package final class ReadFloors: Sendable {
    /// For each shard: a position at which it had every move that the atlas knew at that revision.
    private let floors: Mutex<[Int: (revision: Int, position: CommandPosition)]> = Mutex([:])

    package func strength(_ asked: ReadStrength, at shard: Int, revision: Int) -> ReadStrength {
        guard asked != .linearizable, let floor = floors.withLock({ $0[shard] }), floor.revision >= revision else {
            return .linearizable
        }
        guard let position = asked.position else { return .atLeast(floor.position) }
        return position.cluster == floor.position.cluster ? .atLeast(max(position, floor.position)) : .linearizable
    }

    /// - Parameter position: of a linearizable read.
    package func note(_ position: CommandPosition, at shard: Int, revision: Int) {
        floors.withLock { $0[shard] = (revision, position) }
    }
}
