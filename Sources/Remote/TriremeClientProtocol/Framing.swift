// The greeting, the header of a message, and the fields that messages share (docs/reference/client-protocol.md).
import TriremeBasics
import TriremeConfiguration
import TriremeRequests

package enum ClientProtocol {
    package static let version: UInt8 = 7
    /// Release 0.9.0 greets with this version where it says goodbye before it has read the client's greeting.
    package static let earlyGoodbyeGreeting: UInt8 = 1
    /// Each end begins with these bytes and a version.
    package static let magic: [UInt8] = Array("TRIREME".utf8)
    package static let greetingBytes: Int = 8
    package static let headerBytes: Int = 8

    package static let helloBytesMaximum: Int = 1_024
    package static let commandBytesMaximum: Int = 64 << 20
    /// Of the body of a client's message: the largest command and its fields.
    package static let requestBytesMaximum: Int = commandBytesMaximum + 64
    package static let registerCallBytesMaximum: Int = 2_048
    package static let itemsMaximum: Int = 16_384
    package static let subscriptionsMaximum: Int = 64
    package static let membersMaximum: Int = 256
    /// How often a client may ask for a status.
    package static let statusMilliseconds: ClosedRange<UInt32> = 100...1_000

    package static func greet(_ output: StreamBuffer, version: UInt8 = version) {
        (magic + [version]).withUnsafeBytes { output.append($0) }
    }

    /// Takes the other end's greeting, and returns its version; `nil` while bytes are missing.
    package static func takeGreeting(_ input: StreamBuffer) throws(Malformed) -> UInt8? {
        guard magic.starts(with: input.bytes.prefix(magic.count)) else {
            throw Malformed("it does not begin with TRIREME")
        }
        guard input.count >= greetingBytes else { return nil }
        defer { input.removeFirst(greetingBytes) }
        return input.bytes[magic.count]
    }

    package static func mismatch(replica: UInt8, client: UInt8) -> TriremeError {
        TriremeError(
            .unsupportedVersion,
            "the replica speaks version \(replica) of the protocol, and this client \(client): upgrade the \(client < replica ? "client" : "replica")"
        )
    }
}

/// The other end has broken the protocol.
package struct Malformed: Error, Equatable {
    package let reason: String
    package init(_ reason: String) { self.reason = reason }
}

/// Outcomes come in the order of their requests within each queue.
package enum RequestQueue: UInt32, CaseIterable, Sendable {
    case linearizable, atLeast, local, commands, session, keepAlive

    package init(_ strength: ReadStrength) {
        self =
            switch strength.kind {
            case .linearizable: .linearizable
            case .atLeast: .atLeast
            case .local: .local
            }
    }
    package var index: Int { Int(rawValue) }
    package var isRead: Bool { index < Self.commands.index }
}

/// The first message in a buffer, which may not be whole yet.
package struct Frame {
    package let kind: UInt32
    package let bodyBytes: Int
    /// `nil` while bytes are missing.
    package let body: UnsafeRawBufferPointer?
    package var totalBytes: Int { ClientProtocol.headerBytes + bodyBytes }

    /// `nil` while the header is not whole.
    package init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count >= ClientProtocol.headerBytes else { return nil }
        bodyBytes = Int(bytes.loadUnaligned(as: UInt32.self).littleEndian)
        kind = bytes.loadUnaligned(fromByteOffset: 4, as: UInt32.self).littleEndian
        let rest = bytes[ClientProtocol.headerBytes...]
        body = rest.count >= bodyBytes ? UnsafeRawBufferPointer(rebasing: rest.prefix(bodyBytes)) : nil
    }
}

/// Reads the fields of one message.
struct FieldReader {
    private(set) var rest: UnsafeRawBufferPointer

    init(_ body: UnsafeRawBufferPointer) { rest = body }

    @inline(__always) mutating func bytes(_ count: Int) throws(Malformed) -> UnsafeRawBufferPointer {
        guard count <= rest.count else { throw Malformed("a message ends within a field") }
        defer { rest = UnsafeRawBufferPointer(rebasing: rest[count...]) }
        return UnsafeRawBufferPointer(rebasing: rest[..<count])
    }
    mutating func u32() throws(Malformed) -> UInt32 { try bytes(4).loadUnaligned(as: UInt32.self).littleEndian }
    mutating func u64() throws(Malformed) -> UInt64 { try bytes(8).loadUnaligned(as: UInt64.self).littleEndian }
    mutating func sized() throws(Malformed) -> UnsafeRawBufferPointer { try bytes(Int(try u32())) }
    /// Refuses invalid UTF-8. Replacing the invalid bytes could give two holds the same name.
    mutating func text() throws(Malformed) -> String {
        guard let text = String(validating: try sized(), as: UTF8.self) else {
            throw Malformed("a text is in another encoding, and must be UTF-8")
        }
        return text
    }

    mutating func choice<Value>(of values: [Value], _ name: StaticString) throws(Malformed) -> Value {
        let number = Int(try u32())
        guard number < values.count else {
            throw Malformed("\(name) is \(number), and must be 0 to \(values.count - 1)")
        }
        return values[number]
    }
    /// A count, and so many elements.
    mutating func list<Element>(
        of name: StaticString, atMost most: Int, _ element: (inout FieldReader) throws(Malformed) -> Element
    ) throws(Malformed) -> [Element] {
        let count = try u32()
        guard count <= most else { throw Malformed("a message lists \(count) \(name), and may list \(most)") }
        var list: [Element] = []
        for _ in 0..<count { list.append(try element(&self)) }
        return list
    }
    mutating func cluster() throws(Malformed) -> ClusterID { ClusterID(high: try u64(), low: try u64()) }
    mutating func position() throws(Malformed) -> FeedPosition {
        FeedPosition(cluster: try cluster(), slot: try u64(), index: try u32(), number: try u32())
    }
    mutating func error() throws(Malformed) -> TriremeError {
        TriremeError(TriremeError.Code(try text()), Sentence(received: try text()))
    }

    mutating func items() throws(Malformed) -> Items {
        let (count, each) = (Int(try u32()), Int(try u32()))
        guard (1...ClientProtocol.itemsMaximum).contains(count) else {
            throw Malformed("a message has \(count) items, and must have 1 to \(ClientProtocol.itemsMaximum)")
        }
        guard each == 0 else { return Items(count: count, each: each, bytes: try bytes(count * each)) }
        let all = rest
        for _ in 0..<count { _ = try sized() }
        return Items(count: count, each: 0, bytes: UnsafeRawBufferPointer(rebasing: all.dropLast(rest.count)))
    }

    func finish() throws(Malformed) {
        guard rest.isEmpty else { throw Malformed("a message has \(rest.count) bytes after its last field") }
    }
}

extension StreamBuffer {
    /// Writes a header, and returns the place for ``endMessage(at:)``. Nothing may be taken from the buffer until then.
    func beginMessage(_ kind: UInt32) -> Int {
        defer { append(UInt64(kind) << 32) }
        return count
    }
    func endMessage(at start: Int) { replace(at: start, with: UInt32(count - start - ClientProtocol.headerBytes)) }
    func message(_ kind: UInt32, _ fields: () -> Void) {
        let start = beginMessage(kind)
        fields()
        endMessage(at: start)
    }

    @inlinable @inline(__always) package func append(sized bytes: UnsafeRawBufferPointer) {
        append(UInt32(truncatingIfNeeded: bytes.count))
        append(bytes)
    }
    func append(_ text: String) { Array(text.utf8).withUnsafeBytes { append(sized: $0) } }
    func append(_ cluster: ClusterID) {
        append(cluster.high)
        append(cluster.low)
    }
    /// Zeros for none.
    func append(_ position: FeedPosition?) {
        append(position?.cluster ?? ClusterID(high: 0, low: 0))
        append(position?.slot ?? 0)
        append(position?.index ?? 0)
        append(position?.number ?? 0)
    }
    func append(_ error: TriremeError) {
        append(error.code.description)
        append(error.message)
    }
    func append(_ items: Items) {
        append(UInt32(items.count))
        append(UInt32(items.each))
        append(items.bytes)
    }
}
