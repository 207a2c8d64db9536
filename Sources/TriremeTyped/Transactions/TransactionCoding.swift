// How the messages of transactions share a shard with the service's own values, at no cost to those.
import TriremeWire

/// A message is a mark and an encoded value. The service's own type always comes first: bytes that decode as that are never a message.
package enum TransactionCoding {
    private static let mark: [UInt8] = Array("trm-txn1".utf8)
    enum Notice { case locked, backlog, probe }

    // These types have an encoding, which every test of transactions relies on.
    // swift-format-ignore: NeverUseForceTry
    static func wire<Value>() -> Wire<Value> { try! Wire() }
    private static let steps: Wire<TransactionStep> = wire()
    private static let notices: Wire<Notice> = wire()
    package static let standings: Wire<TransactionStanding> = wire()
    package static let backlogs: Wire<TransactionBacklog> = wire()

    package static func encode<Command>(_ step: TransactionStep, beside commands: Wire<Command>) -> [UInt8] {
        marked(steps.encode(step), beside: commands)
    }
    static func step(from bytes: UnsafeRawBufferPointer) -> TransactionStep? { value(from: bytes, steps) }

    /// The query for a ``TransactionBacklog``.
    package static func inquiry<Query>(beside queries: Wire<Query>) -> [UInt8] {
        marked(notices.encode(.backlog), beside: queries)
    }
    /// A query whose answer is empty unless the shard takes transactions.
    package static func probe<Query>(beside queries: Wire<Query>) -> [UInt8] {
        marked(notices.encode(.probe), beside: queries)
    }
    static func notice(from bytes: UnsafeRawBufferPointer) -> Notice? { value(from: bytes, notices) }

    fileprivate static func lockNotice<Reply>(beside replies: Wire<Reply>) -> [UInt8] {
        marked(notices.encode(.locked), beside: replies)
    }
    fileprivate static func hasMark(_ bytes: some Sequence<UInt8>) -> Bool { bytes.starts(with: mark) }

    /// A decoder refuses trailing bytes. So where a message happens to be a value of the service, one more byte makes it none.
    private static func marked<Own>(_ message: [UInt8], beside own: Wire<Own>) -> [UInt8] {
        let bytes = mark + message
        return bytes.withUnsafeBytes { own.value(from: $0) } == nil ? bytes : bytes + [0]
    }
    private static func value<Value>(from bytes: UnsafeRawBufferPointer, _ wire: Wire<Value>) -> Value? {
        guard hasMark(bytes) else { return nil }
        let message = bytes.dropFirst(mark.count)
        return wire.value(from: .init(rebasing: message)) ?? wire.value(from: .init(rebasing: message.dropLast()))
    }
}

extension Wire {
    /// What a shard sends in place of such a reply or answer when the key is locked.
    @usableFromInline var lockNotice: [UInt8] { TransactionCoding.lockNotice(beside: self) }
    package func isLockNotice(_ bytes: [UInt8]) -> Bool { TransactionCoding.hasMark(bytes) && bytes == lockNotice }
}
