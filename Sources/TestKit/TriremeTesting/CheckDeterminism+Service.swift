// The check without a cluster, for a typed service.
import Trireme

/// Executes the same commands in many ways, and demands the same replies, events and digests. It needs no cluster.
///
/// ```swift
/// try checkDeterminism(Bank.init, commands: [.deposit(account: 1, amount: 10), .withdraw(account: 1, amount: 3)])
/// ```
///
/// ``DeterminismFailure/Variation`` lists the ways. All commands have one timestamp and no session; the form with `steps:` has both.
///
/// The second process is this executable again. Under Swift Testing it runs only the calling test, and otherwise it has the same arguments. It
/// ends at this call, so whatever comes before the call happens twice.
///
/// - Parameters:
///   - make: makes the service in its initial state.
///   - versions: `nil` for all from 1 to its `newestVersion`.
///   - inSecondProcess: `false` saves up to a second, and misses what only another hash seed shows.
///   - function: the calling test. A helper function passes its test's `#function` and `#fileID` on.
/// - Throws: a ``DeterminismFailure`` for the first command that differs; a `TriremeError` if the second process gives no answer.
public func checkDeterminism<Service: ReplicatedService>(
    _ make: @escaping () -> Service, commands: [Service.Command], versions: ClosedRange<Int>? = nil,
    inSecondProcess: Bool = true, function: String = #function, file: String = #fileID, line: Int = #line
) throws {
    try checkDeterminism(
        make, steps: commands.map { .command($0) }, versions: versions, inSecondProcess: inSecondProcess,
        function: function, file: file, line: line)
}

/// As the form with `commands:`, and with sessions, and with waits in which timers fire. `users` names the user of each session that has one.
public func checkDeterminism<Service: ReplicatedService>(
    _ make: @escaping () -> Service, steps: [DeterminismStep<Service.Command>], users: [UInt64: String] = [:],
    versions: ClosedRange<Int>? = nil,
    inSecondProcess: Bool = true, function: String = #function, file: String = #fileID, line: Int = #line
) throws {
    try DefaultedHooks.reporting { _ in
        try DeterminismCheck(Blueprint(service: make), steps: encode(steps), versions: versions, users: users)
            .run(at: CallSite(function: function, file: file, line: line), inSecondProcess: inSecondProcess)
    }
}

/// Checks a partitioned service as one without partitions. `make` gets the place of each partition.
public func checkDeterminism<Service: PartitionedService>(
    _ make: @escaping (Int) -> Service, partitions: Int, commands: [Service.Command],
    versions: ClosedRange<Int>? = nil, inSecondProcess: Bool = true, function: String = #function,
    file: String = #fileID, line: Int = #line
) throws {
    try checkDeterminism(
        make, partitions: partitions, steps: commands.map { .command($0) }, versions: versions,
        inSecondProcess: inSecondProcess, function: function, file: file, line: line)
}

/// Checks a partitioned service with sessions, and with waits in which timers fire. `users` names the user of each session that has one.
public func checkDeterminism<Service: PartitionedService>(
    _ make: @escaping (Int) -> Service, partitions: Int, steps: [DeterminismStep<Service.Command>],
    users: [UInt64: String] = [:],
    versions: ClosedRange<Int>? = nil, inSecondProcess: Bool = true, function: String = #function,
    file: String = #fileID, line: Int = #line
) throws {
    try DefaultedHooks.reporting { _ in
        try DeterminismCheck(
            Blueprint(partitions: partitions, service: make), steps: encode(steps), versions: versions, users: users
        )
        .run(at: CallSite(function: function, file: file, line: line), inSecondProcess: inSecondProcess)
    }
}

private func encode<Command>(_ steps: [DeterminismStep<Command>]) throws -> [Step] {
    let wire = try Wire<Command>()
    return steps.map { $0.map { wire.encode($0) } }
}
