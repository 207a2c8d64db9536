// Single commands at one member and at a fixed rate, however late their answers are. It runs the world, and measures what it sees.
import TriremeCore

struct LastingLoad {
    private let world: World
    private let intervalNanoseconds: UInt64
    /// How long the order was at each command.
    private var lengths: [(batches: Int, slots: UInt64)] = []

    init(_ world: World, intervalNanoseconds: UInt64) {
        (self.world, self.intervalNanoseconds) = (world, intervalNanoseconds)
    }

    /// Submits one command if the origin runs, and lets one interval pass.
    ///
    /// - Parameter roundTrip: to the farthest member that a command has to wait for.
    mutating func step(at origin: Node, roundTrip: UInt64) {
        lengths.append((world.ledger.items.count, world.entries.highest))
        world.offerCommand(at: origin.replica.index, bytesMaximum: commandBytesMaximum(roundTrip: roundTrip))
        world.run(until: world.now + intervalNanoseconds)
    }

    /// A simulated lane has only four small windows in flight. The load of a decision's two round trips takes at most half of them.
    private func commandBytesMaximum(roundTrip: UInt64) -> Int {
        let inFlightBytes = 4 * world.scenario.windowBatches * world.scenario.batchBytes
        return max(CommandBook.minimumBytes, inFlightBytes / 2 / Int(1 + 2 * roundTrip / intervalNanoseconds))
    }

    /// Whether a member has executed all that any member had so long ago, or when the load began. A witness only learns the slots.
    func hasReached(_ node: Node, within nanoseconds: UInt64) -> Bool {
        precondition(!lengths.isEmpty, "the load has not begun")
        guard let recording = node.recording else { return false }
        let then = lengths[max(0, lengths.count - 1 - Int(nanoseconds / intervalNanoseconds))]
        return node.isWitness ? node.commitIndex >= then.slots : recording.count >= then.batches
    }

    /// The 90th percentile of the answers in the last so many nanoseconds; `nil` if they are fewer than half of the commands.
    func latency(over nanoseconds: UInt64) -> UInt64? {
        let latencies = world.book.replies.reversed().prefix { $0.time + nanoseconds > world.now }
            .map { $0.time - world.book.commands[$0.command].submittedAt }.sorted()
        return latencies.count > nanoseconds / intervalNanoseconds / 2 ? latencies[latencies.count * 9 / 10] : nil
    }
}
