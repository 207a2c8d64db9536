// What `trireme status` says of datagrams that name a member and do not come from its address.
import Trireme
import TriremeCore
import TriremeReports
import TriremeText

package enum StrangerWarning {
    /// Later it is no warning any more: what was behind it has been mended.
    private static let seconds: UInt64 = 600

    /// - Parameters:
    ///   - subject: whose counters they are, as a sentence begins.
    ///   - now: in nanoseconds since 1970.
    package static func line(_ subject: String, _ counter: (String) -> UInt64, now: UInt64) -> Sentence? {
        let address = counter("strangerAddress")
        let ago = (now - min(now, counter("strangerHeardNanoseconds"))) / 1_000_000_000
        guard address != 0, ago < seconds else { return nil }
        let member = Int(clamping: counter("strangerMember"))
        return
            "\(subject) drops datagrams that \(text(address)) sends as replica \(member), whose address is another one "
            + "(\(Format.grouped(counter("droppedAddress"))) so far, the last \(ago) s ago). "
            + StrangerAdvice.meaning(of: member)
    }

    /// The counter `strangerAddress` as people write it.
    static func text(_ address: UInt64) -> String {
        guard address >> 32 == 0 else {
            return "…:\(String(address >> 16 & 0xFFFF, radix: 16)):\(String(address & 0xFFFF, radix: 16))"
        }
        return address == 0 ? "none" : "\(IPAddress(v4: UInt32(address)))"
    }
}
