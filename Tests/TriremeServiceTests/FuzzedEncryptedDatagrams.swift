// A receiver that has admitted a member, for `make fuzz`: it gets the member's odd messages, and an intruder's changes to them.
import TriremeCore
import TriremeEncryption
import TriremeTransport

/// Steps of a kind, a length, whether the bytes change the message or are its body, and the bytes.
let exampleEncryptedDatagrams: [UInt8] = [16, 3, 0, 1, 2, 3, 9, 64, 0] + Array(0..<64) + [16, 40, 1] + Array(0..<40)

func takeEncryptedDatagrams(_ bytes: [UInt8]) {
    let cluster = DatagramCluster(low: 1, high: 2)
    let secret = Secret(number: 1, cipher: .aes, bytes: Array(0..<32))
    func framing(_ me: Int) -> Framing {
        let origin = DatagramOrigin(cluster: cluster, group: 0, me: ReplicaID(me))
        var addresses = MemberAddresses()
        for member in 0..<2 { addresses.set(1, of: ReplicaID(member)) }
        var framing = Framing(
            origin: origin, members: 0b11, addresses: addresses,
            plan: FragmentPlan(mtuBytes: 576, segmentationOffload: false))
        let ring = KeyRing([secret], isRequired: true) { Salt(low: UInt64(me), high: 1) }
        framing.encryption = DatagramEncryption(ring, origin: origin, address: 1, members: 0b11)
        return framing
    }
    var free = BufferStack(capacity: 0)
    var counters = TransportCounters()
    var receiver = framing(0)
    var sender = framing(1)
    var memory = [UInt8](repeating: 0, count: Framing.controlBytesMaximum)
    /// Each datagram has memory of its own length, so that the sanitizer sees a read past its end.
    func receive(_ datagram: [UInt8], at framing: inout Framing) -> Framing.Message {
        var copy = datagram
        return copy.withUnsafeMutableBytes { framing.receive($0, from: 1, free: &free, counters: &counters).message }
    }
    var count = receiver.write(receiver.encryption!.greetingDue(now: 1)!, to: &memory)
    guard case .greeting(let answer?) = receive(Array(memory[..<count]), at: &sender) else {
        preconditionFailure("no answer")
    }
    count = sender.write(answer, to: &memory)
    _ = receive(Array(memory[..<count]), at: &receiver)

    var rest = bytes[...]
    while let kind = rest.popFirst(), let length = rest.popFirst(), let changes = rest.popFirst() {
        let body = Array(rest.prefix(Int(length)))
        rest = rest.dropFirst(body.count)
        body.withUnsafeBytes { sender.write(DatagramKind(rawValue: kind) ?? .status, $0, for: .max, to: &memory) }
        let original = Array(memory[..<(sender.controlHeaderBytes + body.count)])
        var datagram = original
        if changes & 1 != 0 { for (place, byte) in body.enumerated() { datagram[place] ^= byte } }
        datagram.removeLast(min(Int(changes >> 1), datagram.count - 1))
        if case .refused = receive(datagram, at: &receiver) { continue }
        precondition(datagram == original, "a changed datagram was accepted")
    }
}
