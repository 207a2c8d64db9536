// What a typed service sends to clients of the protocol's versions 1 and 2, which know neither refusals nor added fields.
import Trireme
import TriremeClientProtocol

final class OlderClients: Sendable {
    private let types: ServiceTypes
    /// Each is `nil` unless its type has added fields.
    private let replies: Grammar?
    private let answers: Grammar?

    init(_ types: ServiceTypes) {
        func grammar(_ role: ServiceSchema.Role) -> Grammar? {
            let grammar = Grammar(types.schema[role], keepsRetired: true)
            return grammar.hasAdditions ? grammar : nil
        }
        (self.types, replies, answers) = (types, grammar(.reply), grammar(.answer))
    }

    func grammar(of queue: RequestQueue) -> Grammar? { queue.isRead ? answers : queue == .commands ? replies : nil }

    /// Their typed layer skips an entry that it cannot decode, and a replica cannot tell which cases they know.
    static let feedRefusal: TriremeError = TriremeError(
        .invalidArgument,
        "this client's release of Trireme compares no types, so it could skip entries of a typed service's feed: upgrade the client"
    )

    /// Their typed layer reads these bytes as the refusal.
    func reply(for refusal: ServiceRefusal, in queue: RequestQueue) -> [UInt8] {
        if case .notice(let notice) = refusal { types.bytes(notice, queue.isRead) } else { [] }
    }
}

extension Grammar {
    /// Bytes that are no such value stay as they are.
    func withoutAdditions(_ bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: bytes.prefix(lengthWithoutAdditions(bytes) ?? bytes.count))
    }
}
