// Bits that change on the way: the datagram is made as the transport makes it, damaged, and judged as a receiver judges it.
import CTrireme
import TriremeCore
import TriremeTransport

extension Wire {
    /// What a batch's descriptor must say of its payload, or receivers refuse it.
    package static func checksum(_ payload: UnsafeRawPointer, bytes: Int) -> UInt32 { trm_crc32c(0, payload, bytes) }

    /// A copy for one receiver is damaged: it is refused and counted, and nothing of it reaches an engine.
    func mangle(_ index: UInt32, to: Int) {
        counts.flipped += 1
        let bits = UInt64(pool[index].message.count) * 8
        let first = random.below(bits)
        let second = (first + 1 + random.below(bits - 1)) % bits
        let flips = random.below(2) == 0 ? [first] : [first, second]
        guard let reason = framings.refusal(of: pool[index], flipping: flips, at: ReplicaID(to)) else {
            referee.report(
                "replica \(to) takes a \(pool[index].kind) of replica \(pool[index].from) whose bits changed on the way"
            )
            return
        }
        counts.refused[reason.rawValue] += 1
    }
}
