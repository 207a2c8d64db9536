// What the engine and its parts have to tell: counts, sentences for the log, and the failure that ends them.
import TriremeCore

package struct Tally {
    package var counters = EngineCounters()
    package var notices = Notices()
    package var failure: EngineFailure?

    package init() {}
    mutating func note(_ sentence: Sentence) { notices.add(sentence) }
}

/// What an operator should know. The reactor says each sentence once.
public struct Notices {
    private var sentences: [Sentence] = []
    public init() {}

    public var isEmpty: Bool { sentences.isEmpty }
    /// The first of many of a kind tells enough.
    mutating func add(_ sentence: Sentence) { if sentences.count < 8 { sentences.append(sentence) } }
    public mutating func take() -> Sentence? { sentences.isEmpty ? nil : sentences.removeFirst() }
}
