// For the sentences of the stages' counters.
import TriremeRuntime

extension Stage {
    /// What a stage's work is counted in.
    var unit: String {
        switch self {
        case .tick: "none, it only checks timers"
        case .receive: "datagrams that arrived"
        case .complete: "log writes that ended"
        case .seal: "own batches sealed"
        case .order: "slots decided"
        case .execute: "batches executed"
        case .log: "writes begun"
        case .kernel: "completions taken from the kernel"
        }
    }
}
