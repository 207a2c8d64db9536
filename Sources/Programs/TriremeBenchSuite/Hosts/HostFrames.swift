// The bytes of a connection to a bench daemon, without its socket. A frame is a length (4 bytes), a kind (1) and a body.
import TriremeBench
import TriremeEncryption
import TriremeTerminal
import TriremeTransport

/// After the proofs every frame has the kind `encrypted`. Its body is the real kind and body, encrypted, and a tag that covers the head too.
/// Each direction has its own key, and counts its frames for the nonce. So a frame decrypts only once, and only at its place.
package struct HostFrames {
    package enum Kind: UInt8 {
        /// Before both sides have proved that they hold the token.
        case proof = 1
        /// A sentence: why the other side is not served.
        case refusal = 2
        /// JSON.
        case message = 3
        /// Changes of the replica's shared page, of its counters, and of its process.
        case page = 4
        case counters = 5
        case process = 6
        /// Monotonic clocks: the controller's; and that with the daemon's.
        case ping = 7
        case pong = 8
        /// Holds a frame of another kind.
        case encrypted = 9
    }
    package struct Frame {
        package var kind: Kind
        package var body: [UInt8]
    }

    private static let headBytes: Int = 5
    /// Until the other side has proved that it holds the token.
    private static let plainBodyMaximum: Int = 256
    /// A page that has changed as a whole has 70 KB.
    private static let encryptedBodyMaximum: Int = 1 << 20 + 1 + Cryptography.tagBytes

    /// For messages.
    private let peer: String
    private var received: [UInt8] = []
    private var keys: (sending: any MessageKey, receiving: any MessageKey)?
    private var framesSent: UInt64 = 0
    private var framesReceived: UInt64 = 0

    package init(peer: String) { self.peer = peer }

    /// From now on all frames are encrypted, in both directions.
    /// - Parameter challenges: the daemon's, and then the controller's.
    package mutating func encrypt(as side: BenchProof.Side, _ token: BenchToken, challenges: [UInt8]) {
        precondition(keys == nil)
        let other: BenchProof.Side = side == .daemon ? .controller : .daemon
        keys = (token.key(of: side, challenges), token.key(of: other, challenges))
    }

    /// The bytes to send next.
    package mutating func encode(_ kind: Kind, _ body: [UInt8]) -> [UInt8] {
        func head(_ kind: Kind, _ length: Int) -> [UInt8] {
            withUnsafeBytes(of: UInt32(length).littleEndian) { Array($0) } + [kind.rawValue]
        }
        guard let key = keys?.sending else { return head(kind, body.count) + body }
        var message = [kind.rawValue] + body + [UInt8](repeating: 0, count: Cryptography.tagBytes)
        let open = head(.encrypted, message.count)
        open.withUnsafeBytes { open in
            message.withUnsafeMutableBytes { key.encrypt($0, nonce: framesSent, open: open) }
        }
        framesSent += 1
        return open + message
    }

    package mutating func receive(_ bytes: some Sequence<UInt8>) { received += bytes }

    /// The next frame, if a whole one was received. After it has thrown, it always throws.
    package mutating func next() throws(CLIError) -> Frame? {
        guard received.count >= Self.headBytes else { return nil }
        let length = received.withUnsafeBytes { Int(UInt32(littleEndian: $0.loadUnaligned(as: UInt32.self))) }
        guard length <= (keys == nil ? Self.plainBodyMaximum : Self.encryptedBodyMaximum),
            let kind = Kind(rawValue: received[4])
        else { throw refusal }
        let end = Self.headBytes + length
        guard received.count >= end else { return nil }
        var frame = Frame(kind: kind, body: Array(received[Self.headBytes..<end]))
        if let key = keys?.receiving {
            frame = try decrypt(frame.body, head: Array(received[..<Self.headBytes]), with: key)
            framesReceived += 1
        }
        received.removeFirst(end)
        return frame
    }

    private func decrypt(_ message: [UInt8], head: [UInt8], with key: any MessageKey) throws(CLIError) -> Frame {
        var message = message
        let isAuthentic = head.withUnsafeBytes { head in
            message.withUnsafeMutableBytes { key.decrypt($0, nonce: framesReceived, open: head) }
        }
        let text = message.dropLast(Cryptography.tagBytes)
        guard isAuthentic, let kind = text.first.flatMap(Kind.init) else { throw refusal }
        return Frame(kind: kind, body: Array(text.dropFirst()))
    }

    private var refusal: CLIError {
        CLIError(
            keys == nil
                ? "\(peer) does not speak this binary's benchmark protocol: is it a daemon of the same build?"
                : "a frame from \(peer) was changed, repeated or reordered, so the connection has ended: check the network between the hosts"
        )
    }
}
