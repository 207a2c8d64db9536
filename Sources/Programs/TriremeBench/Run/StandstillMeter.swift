// How long the machine itself stood still while it was measured: latencies that it has added are not the engine's.
import CTrireme
import FoundationEssentials
import Glibc
import TriremeTerminal

/// What a measurement has to bear, whatever runs in it.
package struct MachineStandstill: Codable, Sendable, Equatable {
    /// Time in which a thread that had slept enough was not woken, in stretches of at least ``StandstillMeter/leastNanoseconds``.
    package var nanoseconds: UInt64 = 0
    package var longestNanoseconds: UInt64 = 0
    /// How long the kernel held back the control group, since it had used up its processor time.
    package var throttledNanoseconds: UInt64 = 0

    package init(nanoseconds: UInt64 = 0, longestNanoseconds: UInt64 = 0, throttledNanoseconds: UInt64 = 0) {
        self.nanoseconds = nanoseconds
        self.longestNanoseconds = longestNanoseconds
        self.throttledNanoseconds = throttledNanoseconds
    }

    /// One sentence; `nil` where the machine did not disturb.
    package func line(seconds: Double) -> String? {
        guard seconds > 0 else { return nil }
        let share = Double(nanoseconds) / seconds / 1e7
        var parts: [String] = []
        if share >= 0.5 {
            parts.append(
                "the machine stalled for \(Format.fixed(share, 0)) % of the time, "
                    + "\(Format.duration(microseconds: Double(longestNanoseconds) / 1e3)) at most")
        }
        if throttledNanoseconds > 0 {
            let throttled = Format.duration(microseconds: Double(throttledNanoseconds) / 1e3)
            parts.append("its control group was throttled for \(throttled)")
        }
        return parts.isEmpty ? nil : parts.joined(separator: "; ")
    }
}

/// A thread that sleeps half a millisecond at a time, and notes when it slept for longer.
final class StandstillMeter: Sendable {
    private static let sleepNanoseconds: UInt64 = 500_000
    /// Shorter delays are what a busy processor makes.
    static let leastNanoseconds: UInt64 = 3_000_000

    private let isOver = WorkerFlag()
    private let worker: Workers.Worker<MachineStandstill>
    private let throttledBefore = throttledNanoseconds()

    /// `nil` where no thread can be started.
    init?() {
        worker = Workers.Worker("trireme-still") { [isOver] in Self.watch { isOver.isSet } }
        guard worker.start() == 0 else { return nil }
    }
    func end() -> MachineStandstill {
        isOver.set()
        var found = worker.join()
        found.throttledNanoseconds = Self.throttledNanoseconds() &- throttledBefore
        return found
    }

    private static func watch(until isOver: () -> Bool) -> MachineStandstill {
        var found = MachineStandstill()
        var before = trm_monotonic_nanoseconds()
        while !isOver() {
            usleep(UInt32(sleepNanoseconds / 1_000))
            let now = trm_monotonic_nanoseconds()
            let late = now - before - min(now - before, sleepNanoseconds)
            if late >= leastNanoseconds {
                found.nanoseconds += late
                found.longestNanoseconds = max(found.longestNanoseconds, late)
            }
            before = now
        }
        return found
    }

    /// Of this process's control group or one above it, whichever was held back for longest.
    private static func throttledNanoseconds() -> UInt64 {
        guard let groups = try? String(contentsOfFile: "/proc/self/cgroup", encoding: .utf8),
            let line = groups.split(separator: "\n").first(where: { $0.hasPrefix("0::") })
        else { return 0 }
        var names = line.dropFirst(3).split(separator: "/")
        var longest: UInt64 = 0
        while true {
            let path = "/sys/fs/cgroup/" + names.map { $0 + "/" }.joined() + "cpu.stat"
            let text = (try? String(contentsOfFile: path, encoding: .utf8)) ?? ""
            for line in text.split(separator: "\n") where line.hasPrefix("throttled_usec ") {
                longest = max(longest, (UInt64(line.dropFirst(15)) ?? 0) * 1_000)
            }
            guard names.popLast() != nil else { return longest }
        }
    }
}
