// The states that a trireme_machine has created, one for each partition, and the routing between them.
import CTriremeAPI
import Trireme
import TriremeExecution

final class CallbackStates: PartitionRouting {
    private let callbacks: trireme_machine
    private let user: UnsafeMutableRawPointer?
    @exclusivity(unchecked) private var states: [UnsafeMutableRawPointer?] = []
    private var partitions: [CallbackMachine] = []
    /// For commands of all partitions, which one thread executes while the others wait.
    @exclusivity(unchecked) private var caller: BatchCaller = BatchCaller()

    /// - Parameter shard: a cluster without shards counts as shard 0.
    init(_ callbacks: trireme_machine, user: UnsafeMutableRawPointer?, partitions: Int, shard: Int = 0)
        throws(TriremeError)
    {
        try Self.check(callbacks, partitions: partitions)
        self.callbacks = callbacks
        self.user = user
        for partition in 0..<partitions {
            let made =
                if let create = callbacks.create_in_shard { create(user, UInt32(shard), UInt32(partition)) } else {
                    callbacks.create(user, UInt32(partition))
                }
            guard let state = made else {
                destroy()
                throw TriremeError(
                    .stateMachine, "create has returned NULL for partition \(partition); a state is needed")
            }
            states.append(state)
            self.partitions.append(CallbackMachine(callbacks, state: state))
        }
    }
    /// No thread may use the states any more.
    func destroy() {
        // A replica may end within a snapshot.
        for machine in exchange(&partitions, with: []) { machine.endSnapshot() }
        for state in exchange(&states, with: []) { callbacks.destroy?(state) }
    }

    var machines: StateMachines {
        callbacks.route == nil
            ? StateMachines(partitions[0]) : StateMachines(partitions.map { AnyStateMachine.make($0) }, routing: self)
    }

    private static func check(_ callbacks: trireme_machine, partitions: Int) throws(TriremeError) {
        let rules: [(name: String, isMissing: Bool, reason: String)] = [
            ("create", callbacks.create == nil && callbacks.create_in_shard == nil, ""),
            ("apply", callbacks.apply == nil, ""),
            ("snapshot", callbacks.snapshot == nil, ""), ("digest", callbacks.digest == nil, ""),
            ("restore", callbacks.restore == nil && callbacks.restore_piece == nil, " without restore_piece"),
            ("fire", callbacks.fire == nil && callbacks.next_timer != nil, " with next_timer"),
            ("next_timer", callbacks.next_timer == nil && callbacks.fire != nil, " with fire"),
            ("route", callbacks.route == nil && partitions > 1, " for the cluster file's \(partitions) partitions"),
        ]
        if let rule = rules.first(where: \.isMissing) {
            throw .argument("the machine's callback \(rule.name) is NULL; it is required\(rule.reason)")
        }
    }

    /// Several threads call it at once, so its memory is on the stack.
    func route(
        _ batch: borrowing CommandBatch, areQueries: Bool, among count: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int {
        let most = 64
        return withUnsafeTemporaryAllocation(of: trireme_bytes.self, capacity: most) { commands in
            withUnsafeTemporaryAllocation(of: UInt64.self, capacity: most) { keys in
                var (routed, rest) = (0, batch.commands)
                while true {
                    var found = 0
                    while found < most, routed + found < batch.count, let command = rest.next() {
                        (commands[found], keys[found]) = (trireme_bytes(command), 0)
                        found += 1
                    }
                    guard found > 0 else { return routed }
                    callbacks.route(user, commands.baseAddress, UInt32(found), areQueries ? 1 : 0, keys.baseAddress)
                    for key in keys[..<found] {
                        routes[routed] =
                            key == .max ? .max : UInt8(partitionPlace(Int(truncatingIfNeeded: key), of: count))
                        routed += 1
                    }
                }
            }
        }
    }

    func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        guard let apply = callbacks.apply_all else { return }
        caller.call(.commands, batch, replies: &replies) { apply(states, UInt32(states.count), $0, $1) }
    }
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        guard let query = callbacks.query_all else {
            return NoStateMachine().answer(queries: queries, replies: &replies)
        }
        states.withUnsafeBufferPointer { states in
            states.withMemoryRebound(to: UnsafeRawPointer?.self) { states in
                caller.call(.queries, queries, replies: &replies) {
                    query(states.baseAddress, UInt32(states.count), $0, $1)
                }
            }
        }
    }
}
