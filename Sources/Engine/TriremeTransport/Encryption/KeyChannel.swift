// One secret as one process uses it: its own keys and counters, and the starts of other members that it has admitted.
import TriremeCore

/// The key of one stream of one start. Control messages and batches are two streams, and the top bit of a counter tells which.
private struct StreamKey {
    /// The counter's upper 40 bits go into the key, so no key encrypts more than 2²⁴ messages.
    static func stage(of counter: UInt64) -> UInt64 { counter >> 24 }

    let key: any MessageKey
    private(set) var stage: UInt64?

    init(_ secret: any SharedSecret) { key = secret.makeKey() }

    mutating func derive(
        _ origin: DatagramOrigin, sender: ReplicaID, at address: IPAddress, salt: Salt, counter: UInt64
    ) {
        let stage = Self.stage(of: counter)
        // "datagram" sets these keys apart from other uses of the secret.
        let purpose: InlineArray<7, UInt64> = [
            UInt64(0x6D61_7267_6174_6164).littleEndian, origin.cluster.low.littleEndian,
            origin.cluster.high.littleEndian,
            (UInt64(origin.group) << 8 | UInt64(sender.rawValue)).littleEndian, stage.littleEndian,
            address.high.littleEndian, UInt64(address.middle).littleEndian,
        ]
        withUnsafeBytes(of: (salt.low.littleEndian, salt.high.littleEndian)) { salt in
            withUnsafeBytes(of: purpose) {
                key.derive(salt: salt, purpose: UnsafeRawBufferPointer(rebasing: $0.dropLast(address.isV6 ? 0 : 16)))
            }
        }
        self.stage = stage
    }

    func decrypts(_ message: EncryptedMessage) -> Bool {
        key.decrypt(
            nonce: message.counter, open: message.open, text: CipherPiece(inPlace: message.text), tag: message.tag)
    }
}

/// Another member's process whose messages are accepted.
private final class Start {
    let salt: Salt
    let address: IPAddress
    /// Of its challenge.
    var round: UInt64
    /// Otherwise it is a copy of the member, or the member has moved and this replica does not know that yet.
    var isAtItsAddress: Bool = false
    @exclusivity(unchecked) var heardAt: UInt64 = 0
    @exclusivity(unchecked) var keys: InlineArray<2, StreamKey>
    @exclusivity(unchecked) var windows: InlineArray<2, ReplayWindow>

    init(_ secret: any SharedSecret, greeting: Greeting, in message: EncryptedMessage, from source: IPAddress) {
        (salt, address) = (message.salt, source)
        round = greeting.round
        keys = [StreamKey(secret), StreamKey(secret)]
        windows = [ReplayWindow(from: message.counter + 1), ReplayWindow(from: greeting.nextBatchCounter)]
    }
}

/// A start is admitted once it has repeated this channel's challenge. Only what it encrypts afterwards is accepted, and only once. So
/// recorded traffic is refused even by a receiver that has restarted, and no clock or stored counter is needed.
final class KeyChannel {
    /// A member may run twice for a while: the core has to hear a replaced machine to tell it so.
    private static let startsMaximum: Int = 4

    /// A start that was silent for so long is not told that it is admitted. Else a member that cannot hear it would count in its choice of a secret.
    private static let silenceNanoseconds: UInt64 = 1_000_000_000

    private struct Peer {
        var starts: [Start] = []
        /// Each admission ends a challenge, so that a recorded answer admits nobody again.
        var round: UInt64 = 1
    }

    let secret: any SharedSecret
    let number: UInt16
    private let origin: DatagramOrigin
    private let address: IPAddress
    private let salt: Salt
    @exclusivity(unchecked) private var ownKeys: InlineArray<2, StreamKey>
    @exclusivity(unchecked) private var counters: InlineArray<2, UInt64>
    @exclusivity(unchecked) private var peers: [Peer] = [Peer](repeating: Peer(), count: Limits.members)
    /// For a message that is not authenticated yet, and needs another key than those that are kept.
    @exclusivity(unchecked) private var trial: StreamKey

    init(_ secret: any SharedSecret, origin: DatagramOrigin, address: IPAddress, salt: Salt, firstCounter: UInt64) {
        self.secret = secret
        number = secret.number
        self.origin = origin
        self.address = address
        self.salt = salt
        ownKeys = [StreamKey(secret), StreamKey(secret)]
        counters = [firstCounter, 1 << 63 | firstCounter]
        trial = StreamKey(secret)
    }

    // MARK: The way out

    /// Encrypts a message whose common header is in place. The pieces together fill its text.
    func encrypt(
        _ message: EncryptedMessage, for recipients: UInt16, _ first: CipherPiece, _ second: CipherPiece = .empty
    ) {
        let stream = DatagramHeader.isOfBatch(kind: message.kind) ? 1 : 0
        let counter = counters[stream]
        counters[stream] += 1
        if ownKeys[stream].stage != StreamKey.stage(of: counter) {
            ownKeys[stream].derive(origin, sender: origin.me, at: address, salt: salt, counter: counter)
        }
        message.address(secret: number, recipients: recipients, source: address, salt: salt, counter: counter)
        ownKeys[stream].key.encrypt(nonce: counter, open: message.open, first, second, tag: message.tag)
    }

    /// The challenge of the start that was heard last at the member's address.
    func challenge(of member: ReplicaID) -> Challenge {
        let last = peers[member.index].starts.lazy.filter(\.isAtItsAddress).max { $0.heardAt < $1.heardAt }
        return last.map { Challenge(salt: $0.salt, round: $0.round) } ?? Challenge()
    }

    func greeting(to member: ReplicaID, echo: Challenge, keys: HeldKeys, now: UInt64) -> Greeting {
        let hears = start(of: member, echo.salt).map { now <= $0.heardAt + Self.silenceNanoseconds } ?? false
        return Greeting(
            round: peers[member.index].round, echo: echo, hasAdmitted: hears,
            nextBatchCounter: counters[1], keys: keys)
    }

    // MARK: The way in

    private func start(of member: ReplicaID, _ salt: Salt) -> Start? {
        peers[member.index].starts.first { $0.salt == salt }
    }

    /// Decrypts a message in place, or says why not. A refused message changes nothing.
    func decrypt(_ message: EncryptedMessage, from source: IPAddress, now: UInt64) -> Refusal? {
        guard let start = start(of: message.sender, message.salt) else {
            // Without admission a greeting can ask for it, and a probe can show that this replica runs twice. Nothing else is looked at.
            let wanted = message.sender == origin.me ? DatagramKind.probe : .greeting
            guard message.kind == wanted.rawValue else { return .unknownStart }
            return decryptsOnTrial(message, from: source) ? nil : .authentication
        }
        guard !source.isV6 || source == start.address else { return .address }
        let (counter, stream) = (message.counter, Int(message.counter >> 63))
        guard start.windows[stream].isNew(counter) else { return .replay }
        let stage = StreamKey.stage(of: counter)
        if start.keys[stream].stage == stage {
            guard start.keys[stream].decrypts(message) else { return .authentication }
        } else {
            guard decryptsOnTrial(message, from: source) else { return .authentication }
            if start.keys[stream].stage ?? 0 <= stage { swap(&start.keys[stream], &trial) }
        }
        start.windows[stream].accept(counter)
        start.heardAt = now
        return nil
    }

    /// Decrypts the fragments that a sender has encrypted right after one that was accepted. They share its key, which so is looked up once.
    struct Successors {
        private let start: Start
        private let key: any MessageKey
        /// The open bytes of the accepted fragment.
        private let model: InlineArray<8, UInt64>
        private var counter: UInt64

        /// `nil` for a late message, whose key is not kept.
        fileprivate init?(of message: EncryptedMessage, from start: Start) {
            guard message.counter >> 63 == 1, start.keys[1].stage == StreamKey.stage(of: message.counter) else {
                return nil
            }
            (self.start, key, counter) = (start, start.keys[1].key, message.counter)
            model = message.bytes.loadUnaligned(as: InlineArray<8, UInt64>.self)
        }

        /// Decrypts a message to `target`, and accepts it if it is the next one, authentic and wanted. The message itself stays as it is.
        /// So one that is not accepted here changes nothing, and can still be decrypted by itself.
        @inline(__always) mutating func decrypt(
            _ message: EncryptedMessage, to target: UnsafeMutableRawPointer, acceptingIf isWanted: () -> Bool
        ) -> Bool {
            let next = counter &+ 1
            guard message.counter == next, StreamKey.stage(of: next) == StreamKey.stage(of: counter),
                message.isFragment(like: model.span.bytes), start.windows[1].isNew(next)
            else { return false }
            let text = CipherPiece(message.text.count, from: message.text.baseAddress, to: target)
            guard key.decrypt(nonce: next, open: message.open, text: text, tag: message.tag), isWanted() else {
                return false
            }
            start.windows[1].accept(next)
            counter = next
            return true
        }
    }

    /// For a fragment that ``decrypt(_:from:now:)`` has just accepted, before it is restored.
    func successors(of message: EncryptedMessage) -> Successors? {
        start(of: message.sender, message.salt).flatMap { Successors(of: message, from: $0) }
    }

    private func decryptsOnTrial(_ message: EncryptedMessage, from source: IPAddress) -> Bool {
        trial.derive(origin, sender: message.sender, at: source, salt: message.salt, counter: message.counter)
        return trial.decrypts(message)
    }

    enum Standing {
        /// It has not repeated the challenge, so it may be a recording.
        case unproven
        case admitted(isNew: Bool, hasAdmittedUs: Bool)
    }

    /// Takes a greeting that ``decrypt(_:from:now:)`` has accepted.
    func take(
        _ greeting: Greeting, in message: EncryptedMessage, from source: IPAddress, isFromItsAddress: Bool, now: UInt64
    ) -> Standing {
        let member = message.sender.index
        let hasAdmittedUs = greeting.hasAdmitted && greeting.echo.salt == salt
        if let known = start(of: message.sender, message.salt) {
            known.round = max(known.round, greeting.round)
            known.isAtItsAddress = isFromItsAddress
            return .admitted(isNew: false, hasAdmittedUs: hasAdmittedUs)
        }
        guard greeting.echo == Challenge(salt: salt, round: peers[member].round), message.counter >> 63 == 0 else {
            return .unproven
        }
        peers[member].round += 1
        if peers[member].starts.count == Self.startsMaximum {
            peers[member].starts.sort { $0.heardAt > $1.heardAt }
            peers[member].starts.removeLast()
        }
        let start = Start(secret, greeting: greeting, in: message, from: source)
        (start.heardAt, start.isAtItsAddress) = (now, isFromItsAddress)
        peers[member].starts.insert(start, at: 0)
        return .admitted(isNew: true, hasAdmittedUs: hasAdmittedUs)
    }
}
