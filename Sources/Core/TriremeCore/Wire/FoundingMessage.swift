// What a replica tells the others until it has a history, and what they answer (PROTOCOL §9, founding).

public struct FoundingMessage: Equatable, Hashable, Sendable {
    /// What the sender has stored durably.
    public var history: ClusterHistory
    /// Names the state that the sender's directory begins with: 0 for the initial one, and otherwise a restored backup's.
    public var base: UInt64
    /// A random number of the sender's process. Generations would not do, since every new directory begins with the same one.
    public var nonce: UInt64
    /// The last nonce that the sender has heard from the receiver. It proves that the message is younger than the receiver's process.
    public var echo: UInt64

    public init(_ history: ClusterHistory, base: UInt64 = 0, nonce: UInt64 = 0, echo: UInt64 = 0) {
        (self.history, self.base, self.nonce, self.echo) = (history, base, nonce, echo)
    }
    public func encode(into w: inout WireWriter) {
        w.put(history.stage.rawValue)
        w.put(history.id)
        w.put(base)
        w.put(nonce)
        w.put(echo)
    }
    public static func decode(_ bytes: UnsafeRawBufferPointer) -> FoundingMessage? {
        var r = WireReader(bytes)
        guard let stage = ClusterHistory.Stage(rawValue: r.take()) else { return nil }
        let message = FoundingMessage(
            ClusterHistory(stage, id: r.take()), base: r.take(), nonce: r.take(), echo: r.take())
        return r.isComplete ? message : nil
    }
}
