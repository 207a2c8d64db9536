// The states that a trireme_machine has created, one for each partition.
import CCallbackGate
import CTriremeAPI
import Trireme
import TriremeExecution

final class CallbackStates {
    private let callbacks: trireme_machine
    private let user: UnsafeMutableRawPointer?
    private(set) var partitions: [CallbackMachine] = []

    /// - Parameter shard: a cluster without shards counts as shard 0.
    init(_ callbacks: trireme_machine, user: UnsafeMutableRawPointer?, partitions: Int, shard: Int = 0)
        throws(TriremeError)
    {
        try Self.check(callbacks, partitions: partitions)
        self.callbacks = callbacks
        self.user = user
        for partition in 0..<partitions {
            let latch = FailureLatch()
            let made = latch.during {
                if let create = callbacks.create_in_shard {
                    create(user, UInt32(shard), UInt32(partition))
                } else {
                    callbacks.create(user, UInt32(partition))
                }
            }
            if let made { self.partitions.append(CallbackMachine(callbacks, state: made)) }
            guard made != nil, !latch.isSet else {
                destroy()
                throw TriremeError(
                    .stateMachine,
                    latch.failure.map { "create has failed for partition \(partition): \($0.reason.printable)" }
                        ?? "create has returned NULL for partition \(partition); a state is needed")
            }
        }
    }
    /// No thread may use the states any more.
    func destroy() {
        // A replica may end within a snapshot.
        for machine in partitions { machine.endSnapshot() }
        for machine in exchange(&partitions, with: []) { callbacks.destroy?(machine.state) }
    }
    /// Other threads may still refer to the states, but reach no callback. If a callback has called `exit`, its state may be half changed.
    func destroyAtExit() {
        guard !Callback.isRunning, trm_callback_is_held_here() else { return }
        for machine in partitions { callbacks.destroy?(machine.state) }
    }

    var machines: StateMachines {
        callbacks.route == nil
            ? StateMachines(partitions[0])
            : StateMachines(
                partitions.map { AnyStateMachine.make($0) },
                routing: CallbackRouting(callbacks, user: user, states: partitions.map(\.state)))
    }

    private static func check(_ callbacks: trireme_machine, partitions: Int) throws(TriremeError) {
        let rules: [(name: String, isMissing: Bool, reason: String)] = [
            ("create", callbacks.create == nil && callbacks.create_in_shard == nil, ""),
            ("apply", callbacks.apply == nil, ""),
            ("snapshot", callbacks.snapshot == nil, ""), ("digest", callbacks.digest == nil, ""),
            ("restore", callbacks.restore == nil && callbacks.restore_piece == nil, " without restore_piece"),
            ("fire", callbacks.fire == nil && callbacks.next_timer != nil, " with next_timer"),
            ("next_timer", callbacks.next_timer == nil && callbacks.fire != nil, " with fire"),
            ("open_files", callbacks.open_files == nil && callbacks.save_files != nil, " with save_files"),
            ("save_files", callbacks.save_files == nil && callbacks.open_files != nil, " with open_files"),
            ("route", callbacks.route == nil && partitions > 1, " for the cluster file's \(partitions) partitions"),
        ]
        if let rule = rules.first(where: \.isMissing) {
            throw .argument("the machine's callback \(rule.name) is NULL; it is required\(rule.reason)")
        }
    }
}
