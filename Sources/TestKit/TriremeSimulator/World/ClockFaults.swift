// Jumps and pauses of a machine's monotonic clock and wall clock, at one machine and at all. ``TimeCheck`` holds the order against the true time.
import TriremeCore

/// Which clocks of a machine a fault moves.
package enum MachineClocks: Sendable { case both, monotonic, wall }

extension World {
    /// No datagram is in flight for so long.
    private static var silenceNanoseconds: UInt64 { 3_000_000_000 }

    /// Perhaps carries out one fault in a run of the discordant mix, and returns whether it has. Its draws are no part of the world's stream,
    /// and kept seeds have none, so those stay the runs that they were.
    func disturbClocks() -> Bool {
        guard let wrong = scenario.wrongClock, !scenario.mix.keepsRun(of: scenario.seed) else { return false }
        var random = CoreRandom(seed: mixed(scenario.seed ^ 0xC10C_FA17, queue.now))
        let span: Int64 = random.pick([2_000_000, 40_000_000, 3_600_000_000, 86_400_000_000])
        switch random.below(24) {
        case 0, 1, 2: jumpClocks(.both, of: wrong, by: span)
        case 3: jumpClocks(.monotonic, of: wrong, by: random.pick([span, -span]))
        // A wall clock that is a little behind looks right after a stop of all (PROTOCOL §5, limits). So this one goes back by years.
        case 4:
            jumpClocks(.monotonic, of: wrong, by: -span)
            setClock(of: wrong, offBy: -Self.year)
        case 5: jumpClocks(.monotonic, of: random.between(0, nodes.count - 1), by: -random.pick([1_000, 11_000]))
        case 6 where random.below(2) == 0:
            pauseClocks(random.pick([.both, .monotonic]), of: wrong, for: random.between(100_000_000, 2_000_000_000))
        case 7 where nodes.allSatisfy(\.isUp):
            let isSuspend = random.below(2) == 0
            // A member that hears only a wrong clock after a suspend cannot tell that its own has stepped rightly.
            if isSuspend { setClock(of: wrong, offBy: 0) }
            pauseAll(for: UInt64(span), isSuspend: isSuspend)
        default: return false
        }
        return true
    }

    /// The clocks of one machine jump, and its replica runs on.
    package func jumpClocks(_ clocks: MachineClocks, of replica: Int, by microseconds: Int64) {
        trace.note(queue.now, replica, "has clocks (\(clocks)) that jump by \(microseconds) µs")
        let node = nodes[replica]
        let (kernel, wall) = (node.kernelClock(queue.now), Int64(node.wall(queue.now)))
        if clocks != .wall {
            node.setKernelClock(to: UInt64(max(0, Int64(kernel) + 1_000 * microseconds)), until: queue.now)
            node.clients?.skip(1_000 * UInt64(max(0, microseconds)))
        }
        node.wallOffset += wall + (clocks == .monotonic ? 0 : microseconds) - Int64(node.wall(queue.now))
        wake(node, after: 0)
    }

    /// One machine is paused, and these of its clocks do not count that time.
    package func pauseClocks(_ clocks: MachineClocks, of replica: Int, for nanoseconds: UInt64) {
        trace.note(queue.now, replica, "has clocks (\(clocks)) that stand still")
        let (node, end) = (nodes[replica], queue.now + nanoseconds)
        pauseMachine(replica, for: nanoseconds)
        if clocks != .wall { node.setKernelClock(to: node.kernelClock(queue.now), until: end) }
        if clocks != .both { node.wallOffset += (clocks == .wall ? -1 : 1) * Int64(nanoseconds / 1_000) }
        if clocks != .monotonic { time.allowLag(of: nanoseconds / 1_000) }
        faultsHeldUntil = max(faultsHeldUntil, end)
    }

    /// All machines are paused, as with their host. Their wall clocks are right afterwards.
    ///
    /// - Parameters:
    ///   - microseconds: how much passes beside the three seconds that the run simulates.
    ///   - isSuspend: whether the monotonic clocks stand still meanwhile.
    package func pauseAll(for microseconds: UInt64, isSuspend: Bool) {
        trace.note(queue.now, nil, "all machines are paused, and \(microseconds / 1_000) ms more pass")
        for replica in nodes.indices {
            if !isSuspend {
                pauseMachine(replica, for: Self.silenceNanoseconds)
                jumpClocks(.both, of: replica, by: Int64(microseconds))
            } else {
                pauseClocks(.monotonic, of: replica, for: Self.silenceNanoseconds)
                nodes[replica].wallOffset += Int64(microseconds)
            }
        }
        time.leap(by: microseconds, at: queue.now + 1)
        faultsHeldUntil = max(faultsHeldUntil, queue.now + Self.silenceNanoseconds)
    }
}
