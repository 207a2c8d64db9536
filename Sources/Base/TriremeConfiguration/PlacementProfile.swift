// The part of a tuning profile that says where a replica runs, and how it idles.

/// How a replica uses processors.
package struct PlacementProfile: Sendable, Equatable {
    package enum Processor: Sendable, Equatable {
        /// The kernel moves the reactor's thread as it likes.
        case any
        /// The reactor keeps the CPU that the planner chooses, however few there are.
        case own
        /// This one.
        case number(Int)
    }
    package enum Idle: String, Sendable, CaseIterable {
        /// Sleeps at once: no processor time while nothing happens, a wake-up for what does.
        case block
        /// Polls for `spinMicroseconds`, then sleeps.
        case adaptive
        /// Never sleeps: its processor is always busy.
        case spin
    }
    package var processor: Processor
    /// Whether the buffers are put on the NUMA node of that processor in so many words.
    package var isOnNode: Bool
    package var idle: Idle
    /// Of `adaptive`: how long it polls, in microseconds.
    package var spinMicroseconds: Int
    /// `nil`: as the cluster's file says.
    package var execution: Configuration.Execution?
    /// Holds unless the cluster's file has this setting.
    package var busyPollMicroseconds: Int?

    package init(
        _ processor: Processor, isOnNode: Bool = false, idle: Idle, spinMicroseconds: Int = 50,
        busyPollMicroseconds: Int? = nil
    ) {
        self.busyPollMicroseconds = busyPollMicroseconds
        self.processor = processor
        self.isOnNode = isOnNode
        self.idle = idle
        self.spinMicroseconds = spinMicroseconds
    }
}

extension Configuration {
    /// The profile's `execution` overrides the cluster file's, and the cluster file's `busyPollMicroseconds` overrides the profile's.
    package mutating func adopt(profile: PlacementProfile?) {
        self.profile = profile
        busyPollMicroseconds = busyPollMicroseconds ?? profile?.busyPollMicroseconds
        execution = profile?.execution ?? execution
    }
}
