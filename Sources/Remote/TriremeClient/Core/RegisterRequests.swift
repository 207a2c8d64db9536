// A client's calls of registers. None is sent twice, since a change could then take effect twice ◆. Pure.
import TriremeClientProtocol

struct RegisterRequests {
    private var unsent: [(bytes: [UInt8], tag: UInt64)] = []
    private var inFlight: Set<UInt64> = []

    var count: Int { unsent.count + inFlight.count }

    mutating func add(_ bytes: [UInt8], tag: UInt64) { unsent.append((bytes, tag)) }

    mutating func write(to output: StreamBuffer) {
        guard !unsent.isEmpty else { return }
        for (bytes, tag) in exchange(&unsent, with: []) {
            ClientMessage.registerCall(id: tag, bytes).write(to: output)
            inFlight.insert(tag)
        }
    }

    /// Returns whether somebody waits for that reply.
    mutating func noteReply(tag: UInt64) -> Bool { inFlight.remove(tag) != nil }

    mutating func removeInFlight() -> [UInt64] { exchange(&inFlight, with: []).sorted() }
    mutating func removeUnsent(where isMeant: (UInt64) -> Bool) -> [UInt64] {
        let tags = Set(unsent.map(\.tag).filter(isMeant))
        unsent.removeAll { tags.contains($0.tag) }
        return tags.sorted()
    }
}

extension TriremeError {
    static let registerHostIsGone: TriremeError = TriremeError(
        .outcomeUnknown,
        "the connection has ended before the host replied, so the change may have taken effect: read the register")
}
