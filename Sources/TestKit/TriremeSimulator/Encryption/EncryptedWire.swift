// What crosses the wire in the encrypted mix, what an intruder makes of it, and whether a receiver accepts only what it should.
import TriremeConfiguration
import TriremeCore
import TriremeTransport

package struct EncryptionCounts: Sendable {
    package var decrypted: Int = 0
    /// The packets among them.
    package var packets: Int = 0
    package var replays: Int = 0
    /// Recorded before their receiver started, or of a start that it had not admitted yet.
    package var unknownStarts: Int = 0
    package var changed: Int = 0
    package var forged: Int = 0
    package var switches: Int = 0
    package var rotations: Int = 0
}

final class EncryptedWire {
    private struct Sent {
        var serial: Int
        var recipients: UInt16
        var isEncrypted: Bool
        var datagrams: [[UInt8]]
    }

    let keys: KeyOperator
    var counts: EncryptionCounts = EncryptionCounts()
    private unowned let wire: Wire
    private var random: CoreRandom
    /// By the message's place in the pool.
    private var sent: [UInt32: Sent] = [:]
    private var packetsOfRun: [Sent] = []
    private var serial: Int = 0
    /// The salts and counters that were used.
    private var nonces: Set<Nonce> = []
    private struct Nonce: Hashable {
        var salt: Salt
        var counter: UInt64
    }

    init(_ wire: Wire, mode: Configuration.Encryption, random: CoreRandom) {
        var random = random
        self.wire = wire
        keys = KeyOperator(mode: mode, members: wire.members, random: random.fork())
        self.random = random
    }

    func start(_ replica: ReplicaID) -> EncryptingProcess {
        EncryptingProcess(
            replica, mode: keys.mode, secrets: keys.files[replica.index], wire: wire, firstSerial: serial,
            random: random.fork())
    }

    // MARK: The way out

    func note(_ index: UInt32, from process: EncryptingProcess, to member: ReplicaID?) {
        let recipients = member.map { 1 << UInt16($0.rawValue) } ?? UInt16.max
        note(index, process.datagrams(wire.pool[index], for: recipients), for: recipients, from: process)
    }

    /// The pool has a packet as it crosses the wire. Its multicast and its unicast copies are one message with one nonce.
    func note(packet index: UInt32, of run: PacketRun, from process: EncryptingProcess) {
        let bytes = Array(wire.pool[index].message)
        if let original = packetsOfRun.first(where: { $0.datagrams[0] == bytes }) {
            sent[index] = original
            return
        }
        note(index, [bytes], for: run.flow == .group ? .max : run.receivers.bits, from: process)
        packetsOfRun = packetsOfRun.suffix(run.packets - 1) + [sent[index]!]
    }

    private func note(_ index: UInt32, _ datagrams: [[UInt8]], for recipients: UInt16, from process: EncryptingProcess)
    {
        record(index, datagrams, for: recipients, isEncrypted: process.encrypts)
        wire.demand(
            process.encrypts || process.mode != .require,
            "replica \(process.replica) requires encryption, and sends plaintext")
    }

    /// Sends the greetings that are due.
    func greet(from endpoint: Endpoint, now: UInt64) {
        while let due = endpoint.process?.greetingDue(now: now) { send(due, from: endpoint) }
    }

    func greet(former member: ReplicaID, from endpoint: Endpoint) {
        if let due = endpoint.process?.greeting(toFormer: member) { send(due, from: endpoint) }
    }

    private func send(_ greeting: DueGreeting, from endpoint: Endpoint) {
        wire.sendGreeting(from: endpoint, to: greeting.member) {
            record(
                $0, [endpoint.process!.datagram(greeting)], for: 1 << UInt16(greeting.member.rawValue),
                isEncrypted: true)
        }
    }

    private func record(_ index: UInt32, _ datagrams: [[UInt8]], for recipients: UInt16, isEncrypted: Bool) {
        sent[index] = Sent(serial: serial, recipients: recipients, isEncrypted: isEncrypted, datagrams: datagrams)
        serial += 1
        for datagram in datagrams where isEncrypted {
            let bytes = datagram.span.bytes
            let nonce = Nonce(salt: Salt(low: bytes.word64(40), high: bytes.word64(48)), counter: bytes.word64(56))
            wire.demand(
                nonces.insert(nonce).inserted, "replica \(wire.pool[index].from) uses the nonce \(nonce.counter) twice")
        }
    }

    // MARK: The way in

    /// Whether the receiver's framing gives the message up to its engine. A packet goes on to the ``PacketPort``, which decrypts it.
    func passes(_ index: UInt32, at endpoint: Endpoint) -> Bool {
        let (message, item, process) = (wire.pool[index], sent[index]!, endpoint.process!)
        if process.mode == .require, item.isEncrypted, random.below(8) == 0 { intrude(message, item, at: process) }
        guard message.kind != .fragment else { return true }
        for datagram in item.datagrams {
            switch process.receive(datagram, from: wire.addresses[message.from]) {
            case .refused(let reason): checkRefusal(reason, of: message, at: process)
            case .part: break
            case .greeting(let answer): if let answer { send(answer, from: endpoint) }
            case .message(let kind, let from, let batch, let bytes):
                let original = UnsafeRawBufferPointer(start: message.bytes, count: message.length)
                if kind != message.kind || from != message.from || batch != message.batch
                    || !bytes.elementsEqual(original)
                {
                    report("decrypts other bytes than were sent", message, at: process)
                }
                checkAcceptance(of: message, item, at: process)
                return true
            }
        }
        return false
    }

    /// Judges what a ``PacketPort`` has made of a packet. Returns false if the encryption has refused it.
    func passes(packet index: UInt32, as result: Framing.Message, at process: EncryptingProcess) -> Bool {
        let (packet, item) = (wire.pool[index], sent[index]!)
        // The port judges a payload that has changed in its sender's memory.
        if case .refused(let reason, _) = result, reason != .payloadChecksum {
            checkRefusal(reason, of: packet, at: process)
            return false
        }
        checkAcceptance(of: packet, item, at: process)
        if item.isEncrypted { counts.packets += 1 }
        return true
    }

    private func checkRefusal(_ reason: Refusal, of message: Datagram, at process: EncryptingProcess) {
        switch reason {
        case .replay: counts.replays += 1
        case .unknownStart: counts.unknownStarts += 1
        case .unknownKey, .recipient, .plaintext: break
        default: report("refuses an untouched datagram for its \(reason)", message, at: process)
        }
    }
    private func checkAcceptance(of message: Datagram, _ item: Sent, at process: EncryptingProcess) {
        func check(_ holds: Bool, _ wrong: String) { if !holds { report(wrong, message, at: process) } }
        guard item.isEncrypted else { return check(process.mode != .require, "accepts plaintext") }
        check(item.recipients >> process.replica.rawValue & 1 != 0, "accepts what was meant for another")
        check(item.serial >= process.firstSerial, "accepts what was sent before it started")
        check(process.accepted.insert(item.serial).inserted, "accepts a replay")
        counts.decrypted += 1
    }
    private func report(_ wrong: String, _ message: Datagram, at process: EncryptingProcess) {
        wire.referee.report("replica \(process.replica) \(wrong): a \(message.kind) of replica \(message.from)")
    }

    /// Something of the intruder's arrives just before the real datagram.
    private func intrude(_ message: Datagram, _ item: Sent, at process: EncryptingProcess) {
        var datagram = random.pick(item.datagrams)
        let count = UInt64(datagram.count)
        // A forgery starts from the plaintext, which the pool does not have of a packet.
        let attack = random.below(message.kind == .fragment ? 3 : 5)
        switch attack {
        case 0: datagram[Int(random.below(count))] ^= 1 << UInt8(random.below(8))
        // The header, where most fields have checks of their own.
        case 1: datagram[Int(random.below(80))] ^= UInt8(1 + random.below(255))
        case 2: datagram.removeLast(Int(1 + random.below(count - 1)))
        case 3: datagram = Array(message.message)
        default:
            // A whole message under a secret of its own with the right number, with the victim's salt and counter.
            let secret = KeyOperator.secret(EncryptedMessage.secret(of: datagram.span.bytes), &random)
            let forger = EncryptingProcess(
                message.from, mode: .require, secrets: [secret], wire: wire, firstSerial: 0, random: random.fork())
            let real = item.datagrams[0]
            datagram = forger.datagrams(message, for: item.recipients)[0]
            datagram.replaceSubrange(40..<64, with: real[40..<64])
        }
        if attack < 3 { counts.changed += 1 } else { counts.forged += 1 }
        if case .refused = process.receive(datagram, from: wire.addresses[message.from]) { return }
        wire.referee.report(
            "replica \(process.replica) accepts a \(message.kind) of replica \(message.from) that was \(attack < 3 ? "changed" : "forged")"
        )
    }
}
