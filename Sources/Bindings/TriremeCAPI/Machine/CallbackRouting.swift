// The callbacks of a trireme_machine that concern all its partitions.
import CTriremeAPI
import Trireme
import TriremeExecution

final class CallbackRouting: PartitionRouting {
    private let callbacks: trireme_machine
    private let user: UnsafeMutableRawPointer?
    private let states: [UnsafeMutableRawPointer?]
    /// For commands of all partitions, which one thread executes while the others wait.
    @exclusivity(unchecked) private var caller: BatchCaller = BatchCaller()

    init(_ callbacks: trireme_machine, user: UnsafeMutableRawPointer?, states: [UnsafeMutableRawPointer?]) {
        (self.callbacks, self.user, self.states) = (callbacks, user, states)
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
                    Callback.run {
                        callbacks.route(user, commands.baseAddress, UInt32(found), areQueries ? 1 : 0, keys.baseAddress)
                    }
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
