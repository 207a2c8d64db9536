// One start of a replica with the transport's real framing and encryption.
import Synchronization
import TriremeConfiguration
import TriremeCore
import TriremeTransport

final class EncryptingProcess {
    let replica: ReplicaID
    let mode: Configuration.Encryption
    let ring: KeyRing?
    /// The number of the first message that was sent after its start.
    let firstSerial: Int
    /// The numbers of the messages that it has accepted.
    var accepted: Set<Int> = []
    private var framing: Framing
    private var free: BufferStack = BufferStack(capacity: 1)
    private var counters: TransportCounters = TransportCounters()
    private let output: UnsafeMutableRawPointer = .allocate(byteCount: EncryptedFrame.bytesMaximum, alignment: 64)
    private let header: UnsafeMutableRawPointer = .allocate(byteCount: Limits.headerBytes, alignment: 64)
    private let frame: ProvidedBuffer = ProvidedBuffer(
        number: 0, address: .allocate(byteCount: Limits.batchBytesMaximum, alignment: 64))

    init(
        _ replica: ReplicaID, mode: Configuration.Encryption, secrets: [any SharedSecret], wire: Wire, firstSerial: Int,
        random: CoreRandom
    ) {
        self.replica = replica
        self.mode = mode
        self.firstSerial = firstSerial
        var random = random
        // Some starts use their first keys up within the run.
        let firstCounter: UInt64 = random.below(2) == 0 ? 0 : 1 << 24 - random.below(300)
        let salts = Salts(random)
        ring = mode == .off ? nil : KeyRing(secrets, isRequired: mode == .require) { salts.next() }
        framing = Framings.framing(of: replica.index, members: wire.members, addresses: wire.addresses)
        framing.encryption = ring.map {
            DatagramEncryption(
                $0, origin: Framings.origin(of: replica.index), address: wire.addresses[replica],
                members: MemberSet.first(wire.members).bits,
                firstCounter: firstCounter)
        }
        free.push(frame)
    }
    deinit {
        output.deallocate()
        header.deallocate()
        frame.address.deallocate()
    }

    private final class Salts: Sendable {
        private let random: Mutex<CoreRandom>
        init(_ random: CoreRandom) { self.random = Mutex(random) }
        func next() -> Salt { random.withLock { Salt(low: $0.next(), high: $0.next()) } }
    }

    /// The process's ``PacketPort`` uses the same keys, counters and replay windows.
    var encryption: DatagramEncryption? { framing.encryption }
    var encrypts: Bool { framing.encrypts }
    func follow(others: MemberSet) { framing.encryption?.follow(others: others.bits) }
    func greeting(toFormer member: ReplicaID) -> DueGreeting? { framing.encryption?.greeting(toFormer: member) }
    func greetingDue(now: UInt64) -> DueGreeting? { framing.encryption?.greetingDue(now: now) }

    func datagram(_ greeting: DueGreeting) -> [UInt8] {
        Array(UnsafeRawBufferPointer(start: output, count: framing.write(greeting, to: output)))
    }

    /// The message as it crosses the wire. A plain batch stays whole: ``Framings`` cuts those.
    func datagrams(_ message: Datagram, for recipients: UInt16) -> [[UInt8]] {
        guard encrypts else { return [Array(message.message)] }
        guard message.kind == .batch else {
            framing.write(
                message.kind, UnsafeRawBufferPointer(start: message.bytes, count: message.length), for: recipients,
                to: output)
            return [Array(UnsafeRawBufferPointer(start: output, count: framing.controlHeaderBytes + message.length))]
        }
        framing.write(message.batch, to: header)
        let encrypted = framing.encrypt(
            message.batch, header: header, payload: message.bytes, for: recipients, into: output)
        var (offset, datagrams) = (0, [[UInt8]]())
        while offset < encrypted.bytes.count {
            _ = encrypted.cut(offset: &offset) { datagrams.append(Array(UnsafeRawBufferPointer(start: $0, count: $1))) }
        }
        return datagrams
    }

    enum Outcome {
        case refused(Refusal)
        case greeting(answer: DueGreeting?)
        /// A fragment that completes nothing.
        case part
        case message(DatagramKind, from: ReplicaID, batch: BatchDescriptor, bytes: [UInt8])
    }

    func receive(_ datagram: [UInt8], from source: IPAddress) -> Outcome {
        var copy = datagram
        return copy.withUnsafeMutableBytes { bytes in
            func outcome(_ batch: Framing.Batch, at start: UnsafeMutableRawPointer) -> Outcome {
                let payload = UnsafeRawBufferPointer(
                    start: start + Limits.headerBytes, count: Int(batch.descriptor.payloadBytes))
                return .message(.batch, from: batch.from, batch: batch.descriptor, bytes: Array(payload))
            }
            switch framing.receive(bytes, from: source, free: &free, counters: &counters).message {
            case .refused(let reason, _): return .refused(reason)
            case .unknownSender: return .refused(.address)
            case .greeting(let answer): return .greeting(answer: answer)
            case .control(let kind, let from, let body):
                return .message(kind, from: from, batch: .none, bytes: Array(body))
            case .batch(let batch): return outcome(batch, at: bytes.baseAddress!)
            case .fragment(_, let (batch, buffer)?, _):
                free.push(buffer)
                return outcome(batch, at: buffer.address)
            case .fragment: return .part
            }
        }
    }
}
