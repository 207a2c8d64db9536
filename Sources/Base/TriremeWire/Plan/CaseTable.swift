// From the hash of a case's name, as it is on the wire, to the case's tag in memory.

/// A perfect hash table: one multiplication and one comparison find a case.
@usableFromInline
struct CaseTable {
    @usableFromInline struct Slot {
        @usableFromInline var code: UInt32
        /// -1 in a free slot.
        @usableFromInline var tag: Int32
    }

    @usableFromInline let slots: UnsafePointer<Slot>
    @usableFromInline let factor: UInt64
    @usableFromInline let shift: UInt64

    /// - Parameter codes: by tag. No two are equal.
    init(_ codes: [UInt32]) {
        var bits = 1
        var factor: UInt64 = 1
        while true {
            for _ in 0..<(codes.count <= 1 << bits ? 16 : 0) {
                factor = factor &* 0x5851_F42D_4C95_7F2D &+ 0x1405_7B7E_F767_814E
                var slots = [Slot](repeating: Slot(code: 0, tag: -1), count: 1 << bits)
                let isPerfect = codes.enumerated().allSatisfy { tag, code in
                    let index = Int((UInt64(code) &* factor) >> (64 - bits))
                    defer { slots[index] = Slot(code: code, tag: Int32(tag)) }
                    return slots[index].tag < 0
                }
                guard isPerfect else { continue }
                (self.slots, self.factor, shift) = (immortal(slots).baseAddress!, factor, UInt64(64 - bits))
                return
            }
            bits += 1
        }
    }

    @inlinable @inline(__always)
    func tag(of code: UInt32) -> Int? {
        let slot = slots[Int(truncatingIfNeeded: (UInt64(code) &* factor) &>> shift)]
        return slot.code == code && slot.tag >= 0 ? Int(slot.tag) : nil
    }
}
