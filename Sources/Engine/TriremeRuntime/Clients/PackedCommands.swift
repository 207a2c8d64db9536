// Commands of one length lie in a client's batch without headers, which spares every replica to read them one by one. When a command of
// another length comes, the batch gets its headers.
import Glibc

package enum PackedCommands {
    /// The length if such commands may be packed, else 0: each still lies at a multiple of four bytes, and a batch holds no more of them than
    /// with headers.
    package static func stride(_ length: Int) -> Int { length >= 8 && length & 3 == 0 ? length : 0 }

    /// Puts its length before each command. There is room for four bytes more each.
    static func unpack(_ base: UnsafeMutableRawPointer, count: Int, stride: Int) {
        for place in (0..<count).reversed() {
            let target = base + place * (stride + 4)
            memmove(target + 4, base + place * stride, stride)
            target.storeBytes(of: UInt32(stride).littleEndian, as: UInt32.self)
        }
    }
}
