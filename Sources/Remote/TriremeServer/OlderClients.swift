// What a typed service sends to clients of the protocol's versions 1 and 2, which know neither refusals nor added fields.
import Trireme
import TriremeClientProtocol

final class OlderClients: Sendable {
    private let types: ServiceTypes
    /// Each is `nil` unless its type has added fields.
    private let replies: Grammar?
    private let answers: Grammar?
    private let events: Grammar?
    private let commands: Grammar?

    init(_ types: ServiceTypes) {
        func grammar(_ role: ServiceSchema.Role) -> Grammar? {
            let grammar = Grammar(types.schema[role], keepsRetired: true)
            return grammar.hasAdditions ? grammar : nil
        }
        (self.types, replies, answers, events) = (types, grammar(.reply), grammar(.answer), grammar(.event))
        commands = grammar(.command)
    }

    func grammar(of queue: RequestQueue) -> Grammar? { queue.isRead ? answers : queue == .commands ? replies : nil }

    /// - Throws: at a command with an added field, which their typed layer would skip without a word. Another replica would say the same.
    func entry(_ bytes: UnsafeRawBufferPointer, of kind: FeedKind, at position: FeedPosition) throws(TriremeError)
        -> UnsafeRawBufferPointer
    {
        guard kind == .commands else { return events?.withoutAdditions(bytes) ?? bytes }
        guard commands?.withoutAdditions(bytes).count ?? bytes.count < bytes.count else { return bytes }
        throw TriremeError(
            .invalidArgument,
            "the command at \(position) has an added field, which this client's release of Trireme cannot read: upgrade the client"
        )
    }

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
