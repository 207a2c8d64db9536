// Has the reactor's ring watch the agents' descriptors. The reactor's thread.
import CTrireme

/// Each wait is for one event, so a descriptor that is still readable after a call leads to another call.
struct AgentDescriptors {
    /// The top byte of these tokens.
    static var tokenClass: UInt64 { 0x07 }

    private let ring: OpaquePointer
    private let firstFile: UInt32
    private var usedFiles: UInt32 = 0
    private var serial: UInt64 = 0

    init(ring: OpaquePointer, firstFile: UInt32) { (self.ring, self.firstFile) = (ring, firstFile) }

    /// Returns a token that no earlier descriptor has had; `nil` if the kernel refuses.
    mutating func add(_ descriptor: Int32) -> UInt64? {
        let place = UInt32((~usedFiles).trailingZeroBitCount)
        precondition(place < Agents.places, "more descriptors than agents")
        guard trm_ring_borrow_file(ring, firstFile + place, descriptor) == 0 else { return nil }
        usedFiles |= 1 << place
        serial += 1
        return Self.tokenClass << 56 | serial << 8 | UInt64(place)
    }

    /// Returns false if the ring is full.
    func watch(_ token: UInt64) -> Bool { trm_ring_await_datagram(ring, firstFile + UInt32(token & 0xFF), token) == 0 }

    mutating func remove(_ token: UInt64, _ descriptor: Int32) {
        _ = trm_ring_submit(ring)
        trm_ring_cancel(ring, descriptor)
        // A cancelled wait holds its file until the ring is entered.
        _ = trm_ring_submit_and_wait(ring, 0, 0)
        _ = trm_ring_update_file(ring, firstFile + UInt32(token & 0xFF), -1)
        usedFiles &= ~(1 << (token & 0xFF))
    }
}
