// Where the shards of this process run. A shard that is added later must not get their cores. Any thread.
import Synchronization
import TriremeRuntime

package enum RunningShards {
    private static let placements: Mutex<[String: Placement]> = Mutex([:])

    package static subscript(directory: String) -> Placement? {
        get { placements.withLock { $0[directory] } }
        set { placements.withLock { $0[directory] = newValue } }
    }
}
