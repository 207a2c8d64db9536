// The check without a cluster, for a raw state machine.
import Trireme

/// Executes the same commands in many ways, and demands the same replies, events and digests. It needs no cluster.
///
/// ``DeterminismFailure/Variation`` lists the ways. All commands have one timestamp and no session; the form with `steps:` has both.
///
/// The second process is this executable again. Under Swift Testing it runs only the calling test, and otherwise it has the same arguments. It
/// ends at this call, so whatever comes before the call happens twice.
///
/// - Parameters:
///   - make: makes the state machine in its initial state.
///   - versions: `nil` for all from 1 to its `newestVersion`.
///   - inSecondProcess: `false` saves up to a second, and misses what only another hash seed shows.
///   - function: the calling test. A helper function passes its test's `#function` and `#fileID` on.
/// - Throws: a ``DeterminismFailure`` for the first command that differs; a `TriremeError` if the second process gives no answer.
public func checkDeterminism<Machine: StateMachine & ~Copyable>(
    _ make: @escaping () -> Machine, commands: [[UInt8]], versions: ClosedRange<Int>? = nil,
    inSecondProcess: Bool = true, function: String = #function, file: String = #fileID, line: Int = #line
) throws {
    try DeterminismCheck(Blueprint(make), steps: commands.map { .command($0) }, versions: versions)
        .run(at: CallSite(function: function, file: file, line: line), inSecondProcess: inSecondProcess)
}

/// As the form with `commands:`, and with sessions, and with waits in which timers fire. `users` names the user of each session that has one.
public func checkDeterminism<Machine: StateMachine & ~Copyable>(
    _ make: @escaping () -> Machine, steps: [DeterminismStep<[UInt8]>], users: [UInt64: String] = [:],
    versions: ClosedRange<Int>? = nil,
    inSecondProcess: Bool = true, function: String = #function, file: String = #fileID, line: Int = #line
) throws {
    try DeterminismCheck(Blueprint(make), steps: steps, versions: versions, users: users)
        .run(at: CallSite(function: function, file: file, line: line), inSecondProcess: inSecondProcess)
}

/// Checks a partitioned state machine as one without partitions. `make` gets the place of each partition.
public func checkDeterminism<Machine: PartitionedStateMachine & ~Copyable>(
    _ make: @escaping (Int) -> Machine, partitions: Int, commands: [[UInt8]], versions: ClosedRange<Int>? = nil,
    inSecondProcess: Bool = true, function: String = #function, file: String = #fileID, line: Int = #line
) throws {
    try DeterminismCheck(
        Blueprint(partitions: partitions, make), steps: commands.map { .command($0) }, versions: versions
    )
    .run(at: CallSite(function: function, file: file, line: line), inSecondProcess: inSecondProcess)
}

/// Checks a partitioned state machine with sessions, and with waits in which timers fire. `users` names the user of each session that has one.
public func checkDeterminism<Machine: PartitionedStateMachine & ~Copyable>(
    _ make: @escaping (Int) -> Machine, partitions: Int, steps: [DeterminismStep<[UInt8]>],
    users: [UInt64: String] = [:],
    versions: ClosedRange<Int>? = nil, inSecondProcess: Bool = true, function: String = #function,
    file: String = #fileID, line: Int = #line
) throws {
    try DeterminismCheck(Blueprint(partitions: partitions, make), steps: steps, versions: versions, users: users)
        .run(at: CallSite(function: function, file: file, line: line), inSecondProcess: inSecondProcess)
}
