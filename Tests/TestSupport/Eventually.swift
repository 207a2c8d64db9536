// The one way in which a test waits for a state of real replicas.
import Synchronization
import Testing

/// Returns once `holds` does. After two minutes the test fails at the caller's line, with the status of its replicas.
///
/// - Parameter seconds: the default is long, since a busy machine may leave a test's tasks waiting for their turn.
package func eventually(
    seconds: Int = 120, sourceLocation: SourceLocation = #_sourceLocation, _ holds: () async throws -> Bool
) async throws {
    let end: ContinuousClock.Instant = .now + .seconds(seconds)
    while true {
        // The last look comes after the deadline, so a process that was paused still gets one.
        let isLate: Bool = .now >= end
        if try await holds() { return }
        try #require(
            !isLate, "it has not come true in \(seconds) s\(WatchedReplicas.status)", sourceLocation: sourceLocation)
        try await Task.sleep(for: .milliseconds(5))
    }
}

/// The replicas that each running test has started.
package enum WatchedReplicas {
    private static let all: Mutex<[Test.ID?: [@Sendable () -> String?]]> = Mutex([:])

    /// - Parameter status: must not keep the replica alive. It returns `nil` once that is gone.
    package static func add(status: @escaping @Sendable () -> String?) {
        all.withLock { $0[Test.current?.id, default: []].append(status) }
    }

    fileprivate static var status: String {
        all.withLock { $0[Test.current?.id] ?? [] }.compactMap { $0() }.map { "\n" + $0 }.joined()
    }
}
