// Names a read that has crashed or stalled a replica (docs/reference/client-protocol.md).
import TriremeConfiguration

/// Every client of the replica gets it, so it has a hash and not the read's bytes.
package struct FatalRead: Equatable, Sendable {
    package static let error: TriremeError = TriremeError(
        .stateMachine,
        "a replica has crashed or stalled in this read, so it goes to no other one: fix it, or raise the silence timeout if it is only slow"
    )

    let length: Int
    /// FNV-1a.
    let hash: UInt64
}

extension FatalRead {
    package init(_ query: some Collection<UInt8>) {
        self.init(
            length: query.count, hash: query.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 })
    }
}
