// Addresses between Swift and the shim, which have the same words.
import CTrireme
import TriremeCore

extension IPAddress {
    @inline(__always) public init(_ address: trm_address) {
        self.init(high: address.high, middle: address.middle, low: address.low)
    }
    @inline(__always) public var shim: trm_address { trm_address(high: high, middle: middle, low: low) }
}
