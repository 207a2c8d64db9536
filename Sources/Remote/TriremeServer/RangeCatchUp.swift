// A replica catches up before it refuses a client's command for its key, since the client may know of a move. The listener's thread.

package struct RangeCatchUp {
    private enum Stage {
        case idle, running, finished
        /// Its command has been taken meanwhile, and the next one may need a later move ◆.
        case outdated
    }
    private var stage: Stage = .idle

    package init() {}

    /// Returns whether the caller has to start one. Only one runs at a time.
    package mutating func begin() -> Bool {
        guard stage == .idle else { return false }
        stage = .running
        return true
    }
    package mutating func finish() { stage = stage == .running ? .finished : .idle }
    package mutating func noteSuccess() { if stage != .idle { stage = stage == .finished ? .idle : .outdated } }

    /// Whether the waiting command may be refused now.
    package mutating func takeFinished() -> Bool {
        guard stage == .finished else { return false }
        stage = .idle
        return true
    }
}
