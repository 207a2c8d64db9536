// The clock, the random numbers and the executor of coordinators, movers and finishers. The simulator brings its own, so a seed repeats a run.
import Glibc
import Synchronization

/// What the simulator puts in the place of the process's own.
package protocol TaskWorld: TaskExecutor {
    var now: ContinuousClock.Instant { get }
    /// In microseconds since 1970.
    var wallClock: UInt64 { get }
    func random() -> UInt64
    func sleep(for duration: Duration) async throws
}

package enum Tasks {
    @TaskLocal private static var local: (any TaskWorld)?
    /// Each routed command reads the clock. In a process without a simulator, that need not look for a task-local value.
    private static let hasWorlds: Atomic<Bool> = Atomic(false)
    private static var world: (any TaskWorld)? { hasWorlds.load(ordering: .relaxed) ? local : nil }

    /// Starts a task in a world. All tasks that it starts are in that world too.
    package static func start(in world: any TaskWorld, _ body: @escaping @Sendable () async -> Void) {
        hasWorlds.store(true, ordering: .relaxed)
        Task(executorPreference: world) { await $local.withValue(world, operation: body) }
    }

    @discardableResult
    static func start<Value: Sendable>(_ body: @escaping @Sendable () async -> Value) -> Task<Value, Never> {
        Task(executorPreference: world, operation: body)
    }

    static var now: ContinuousClock.Instant { world?.now ?? .now }

    static var wallClock: UInt64 {
        if let world { return world.wallClock }
        var time: timespec = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return UInt64(truncatingIfNeeded: time.tv_sec &* 1_000_000 &+ time.tv_nsec / 1_000)
    }

    static func sleep(for duration: Duration) async throws {
        if let world { try await world.sleep(for: duration) } else { try await Task.sleep(for: duration) }
    }

    struct Dice: RandomNumberGenerator {
        func next() -> UInt64 { Tasks.world?.random() ?? .random(in: .min ... .max) }
    }
}
