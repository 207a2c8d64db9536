// Lets the simulator write down what the core does, so that a checker can hold it against the specification (Tests/Proof).
import TriremeCore

/// The engine calls it on its own thread. Only simulated replicas have one.
package protocol CoreObserver: AnyObject {
    /// The core has taken an event, or has ended its turn if there is none. The effects from `first` on are new.
    func stepped(_ event: Event?, effects: borrowing Effects, from first: Int, core: borrowing ReplicaCore)
    /// The log has got a good copy of a batch that the disk had damaged.
    func repaired(_ batch: BatchDescriptor, core: borrowing ReplicaCore)
    /// The engine calls this even in a cluster of one, where no message leaves.
    func sent(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer)
    func executes(_ step: ExecutionStep)
    func reviewed(_ rounds: ReadRounds, core: borrowing ReplicaCore)
}
