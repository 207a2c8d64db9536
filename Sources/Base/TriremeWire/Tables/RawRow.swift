// Reads a ``TreeRow`` of any type without retaining it.
import CTriremeMemory

/// A retain is an atomic write to the row's first cache line, which a lookup often does not need at all. The caller keeps the row alive.
@usableFromInline struct RawRow {
    /// The object's own header comes first.
    @inlinable static var headerOffset: Int { 16 }
    /// The same for all elements, since Swift aligns none to more than 16 bytes.
    @inlinable static var elementsOffset: Int { 32 }

    @usableFromInline let address: UnsafeMutableRawPointer

    @inlinable @inline(__always) init(_ row: AnyObject) { address = Unmanaged.passUnretained(row).toOpaque() }

    /// - Parameter link: where a reference to a row is stored, or `nil`.
    @inlinable @inline(__always) init?(at link: UnsafeRawPointer) {
        guard let address = link.load(as: UnsafeMutableRawPointer?.self) else { return nil }
        self.address = address
    }

    @inlinable @inline(__always) var elements: UnsafeMutableRawPointer { address + Self.elementsOffset }

    @inlinable @inline(__always) func elements<Element>(_: Element.Type) -> UnsafeMutablePointer<Element> {
        elements.assumingMemoryBound(to: Element.self)
    }

    @inlinable @inline(__always) var count: Int {
        get { Int(address.load(fromByteOffset: Self.headerOffset, as: UInt16.self)) }
        nonmutating set {
            address.storeBytes(
                of: UInt16(truncatingIfNeeded: newValue), toByteOffset: Self.headerOffset, as: UInt16.self)
        }
    }

    /// A write needs both headers, which may be in two cache lines.
    @inlinable @inline(__always) func prefetchHeader() {
        trm_prefetch_line(address)
        trm_prefetch_line(address + Self.headerOffset)
    }

    // MARK: The cached digest

    @inlinable @inline(__always) var digestEpoch: UnsafeMutablePointer<UInt32> {
        (address + Self.headerOffset + 4).assumingMemoryBound(to: UInt32.self)
    }
    @inlinable @inline(__always) var digestSum: UnsafeMutablePointer<UInt64> {
        (address + Self.headerOffset + 8).assumingMemoryBound(to: UInt64.self)
    }

    /// Call it before the row, or a row below it, changes.
    @inlinable @inline(__always) func forgetDigest() { trm_word32_release(digestEpoch, 0) }

    func digest(in epoch: UInt32) -> UInt64? {
        trm_word32_acquire(digestEpoch) == epoch ? trm_word64_load(digestSum) : nil
    }

    /// Of any epoch, since another table's damage may have ended the one in which a snapshot took its digest.
    var lastDigest: UInt64? { trm_word32_acquire(digestEpoch) == 0 ? nil : trm_word64_load(digestSum) }

    /// Several threads may do this at once. A shared row does not change, so they all store the same sum.
    func remember(digest: UInt64, in epoch: UInt32) {
        trm_word64_store(digestSum, digest)
        trm_word32_release(digestEpoch, epoch)
    }
}
