// Lets the simulator write down what the core does, so that a checker can hold it against the specification (Tests/Proof).
import TriremeCore

/// It is called on the engine's thread, right after the deed. A replica that serves has none.
package protocol CoreObserver: AnyObject {
    /// The core has taken an event, or has ended its turn if there is none. The effects from `first` on are new.
    func stepped(_ event: Event?, effects: borrowing Effects, from first: Int, core: borrowing ReplicaCore)
    /// Also where there is nobody to send it to.
    func sent(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer)
    func executes(_ step: ExecutionStep)
    func reviewed(_ rounds: ReadRounds, core: borrowing ReplicaCore)
}
