// What a ``StateMachineHost`` is told once, and what it shows to a simulation.
import CTrireme
import TriremeCore
import TriremeRuntime
import TriremeStateMachine
import TriremeWire

/// How a host may use threads.
package struct ExecutionSettings {
    package var choice: ExecutionChoice
    /// Processors to pin them to.
    package var cpus: [Int] = []
    package var idle = ExecutionIdle()
    /// How the threads' names begin.
    package var threadPrefix: String = "trireme"
    /// Wakes the reactor.
    package var wake: @Sendable () -> Void = {}
    /// No thread is started: whoever owns the host has the workers take steps (``StateMachineHost/step(worker:)``), as a simulation does.
    package var isDriven = false
    /// In nanoseconds, for any thread. Every time that decides something comes from it, so a simulation replays exactly.
    package var clock: () -> UInt64 = { trm_monotonic_nanoseconds() }
    /// For the checkers of a simulation.
    package var observe: ((HostStep) -> Void)?
    /// Whether other threads may write and digest copies of a large state.
    package var worksBeside = false
    package var replies = ReplyRules()
    package var calls = CallNotes()
    package var feeds = FeedSettings()
    package var schemas = SchemaSettings()
    /// Whoever owns the host binds it to each thread that calls the host, and to that of `files`.
    package var failure: FailureLatch = FailureLatch()
    /// Where the state machine's ``StateFiles`` go.
    package var files: SnapshotFiles?
    /// The host sets it.
    var textKeys: TextKeyRule = TextKeyRule { _ in }
    package init(_ choice: ExecutionChoice) { self.choice = choice }
}

/// What the engine has a host do. The host shows each step on the reactor's thread, in the order of the calls.
package enum HostStep {
    /// A batch is about to be executed, or handed to the workers. Its first command has this place.
    case batch(
        BatchDescriptor, payload: UnsafeRawBufferPointer, at: OrderPosition, timestamp: UInt64, isOwn: Bool)
    /// That has happened.
    case batchTaken
    /// The host is about to take back what the workers have done, and then it has.
    case collecting, collected
    /// These are about to be answered.
    case reads(ReadBatch)
    /// The oldest of those have their answers, which hold until this time.
    case answered(expiresAt: UInt64)
    /// The engine wants the digest of the state after all batches so far, and later gets the oldest that it has asked for.
    case digestAsked
    case digestGiven(UInt64)
    /// The engine says that this version of the state machine is in force.
    case version(Int)
    /// A snapshot is about to begin.
    case snapshot
    case snapshotFailed(any Error)
    /// The workers are idle, and a snapshot of this slot is about to replace the state.
    case restore(slot: UInt64)
    /// A piece of it was restored.
    case restored(isWhole: Bool)
}
