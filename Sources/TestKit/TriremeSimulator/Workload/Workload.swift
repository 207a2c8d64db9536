// What the clients of one replica submit, and how often.

package struct Workload: Sendable {
    /// Typical time between two commands at one replica.
    package var intervalNanoseconds: UInt64 = 500_000
    /// Now and then so many come at once.
    package var burst = 1
    package var commandBytes = 64
    /// Commands have any length up to ``commandBytes``.
    package var isVariable = false
    /// No new command comes while so many wait to be sealed.
    package var backlog = 1_024
    /// Members that must hold a batch before it is answered (PROTOCOL §5). Each incarnation has a second client, which wants one of these
    /// numbers and fills every second batch. `nil`: a quorum's decision is enough.
    package var copies: ClosedRange<Int>?
    /// For tests of the checkers: that client does not tell the gateway how many copies it wants.
    package var isImpatient = false
    /// `nil`: nobody reads.
    package var reads: ReadLoad?
    /// `nil`: no client has a session.
    package var sessions: SessionLoad?
    package init() {}
}
