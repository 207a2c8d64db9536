// Notices when the card's receive queues that the reactor polls are gone.
import CTrireme
import Synchronization

/// A link that comes up again gets queues with new numbers. The kernel notes that number only once for a socket that is not connected, so polling
/// would end in silence. The reactor then opens new sockets.
final class PolledQueues: Sendable {
    private let state: Mutex<(present: (UInt32, UInt32, UInt32), renewedFor: Set<UInt32>)> = Mutex(((0, 0, 0), []))

    /// The reactor's thread. 0 stands for a socket that has no queue yet.
    func note(_ queues: (UInt32, UInt32, UInt32)) { state.withLock { $0.present = queues } }
    /// The sockets could not be opened, as while the interface is gone.
    func askAgain() { state.withLock { $0.renewedFor = [] } }

    /// Not on the reactor's thread, since the kernel answers under a lock that a reset of any card may hold for seconds.
    ///
    /// Each queue counts once. One in another network namespace, as below a macvlan, always seems to be gone.
    func needNewSockets() -> Bool {
        let (queues, known) = state.withLock { ($0.present, $0.renewedFor) }
        let gone = Set([queues.0, queues.1, queues.2]).subtracting(known).filter {
            $0 != 0 && trm_card_queue_is_gone($0)
        }
        state.withLock { $0.renewedFor.formUnion(gone) }
        return !gone.isEmpty
    }
}
