// Where the fields of a store's large hashes lie.
import CTrireme
import Glibc
import Synchronization

/// Pieces of one size share a *slab*, which goes back to the system once it is empty. To get there, fields move from sparse slabs to others.
///
/// It has a lock, because RENAME hands a hash to another partition's thread without copying its fields.
final class KeyValueFieldMemory: Sendable {
    private static var slabBytes: Int { 256 << 10 }
    private static var headerBytes: Int { 64 }
    /// Larger fields come from the system's allocator.
    private static var pieceBytesMaximum: Int { 32 << 10 }

    private struct Header {
        let capacity: Int
        /// Pieces in use, and the most that were.
        var used: Int = 0
        var carved: Int = 0
        var free: UnsafeMutableRawPointer?
        /// Its index in ``Slabs/withRoom``, unless it is full.
        var place: Int = 0
    }
    private typealias Slab = UnsafeMutablePointer<Header>

    private struct Slabs: @unchecked Sendable {
        /// By size class. The last one is being filled.
        var withRoom: [[Slab]] = Array(repeating: [], count: KeyValueArena.classes)
        var empty: [UnsafeMutableRawPointer] = []
        var regions: [UnsafeMutableRawPointer] = []
        /// Bytes in the slabs' free lists, and the least of that since the fields last moved.
        var freeBytes: Int = 0
        var leastFreeBytes: Int = 0
        var walks: Int = 0
        var reservedBytes: Int { regions.count * KeyValuePages.hugeBytes - empty.count * slabBytes }

        mutating func allocate(_ sizeClass: Int) -> UnsafeMutableRawPointer {
            let (slab, bytes) = (withRoom[sizeClass].last ?? open(sizeClass), KeyValueArena.pieceBytes(sizeClass))
            let piece = slab.pointee.free ?? UnsafeMutableRawPointer(slab) + headerBytes + slab.pointee.used * bytes
            if slab.pointee.free != nil {
                slab.pointee.free = piece.load(as: UnsafeMutableRawPointer?.self)
                reduceFree(by: bytes)
            }
            slab.pointee.used += 1
            slab.pointee.carved = max(slab.pointee.carved, slab.pointee.used)
            if slab.pointee.used == slab.pointee.capacity { withRoom[sizeClass].removeLast() }
            return piece
        }

        mutating func deallocate(_ piece: UnsafeMutableRawPointer, _ sizeClass: Int) {
            let (slab, bytes) = (slab(of: piece), KeyValueArena.pieceBytes(sizeClass))
            if slab.pointee.used == slab.pointee.capacity {
                slab.pointee.place = withRoom[sizeClass].count
                withRoom[sizeClass].append(slab)
            }
            piece.storeBytes(of: slab.pointee.free, as: UnsafeMutableRawPointer?.self)
            slab.pointee.free = piece
            slab.pointee.used -= 1
            freeBytes += bytes
            // The only one stays until the next review, or a field that comes and goes would cost a system call each time.
            guard slab.pointee.used == 0, withRoom[sizeClass].count > 1 else { return }
            // The last one stays the last, or a walk would leave moved fields in many slabs.
            var hole = slab.pointee.place
            for place in withRoom[sizeClass].indices.suffix(2) where place > hole {
                withRoom[sizeClass][hole] = withRoom[sizeClass][place]
                withRoom[sizeClass][hole].pointee.place = hole
                hole = place
            }
            withRoom[sizeClass].removeLast()
            close(slab, sizeClass)
        }

        mutating func close(_ slab: Slab, _ sizeClass: Int) {
            reduceFree(by: slab.pointee.carved * KeyValueArena.pieceBytes(sizeClass))
            trm_memory_release(slab, slabBytes)
            empty.append(slab)
        }

        private mutating func reduceFree(by bytes: Int) {
            freeBytes -= bytes
            leastFreeBytes = min(leastFreeBytes, freeBytes)
        }

        private mutating func open(_ sizeClass: Int) -> Slab {
            if empty.isEmpty {
                let region = KeyValuePages.take(KeyValuePages.hugeBytes)
                // The kernel would fill empty slabs again to make a huge page.
                madvise(region, KeyValuePages.hugeBytes, MADV_NOHUGEPAGE)
                regions.append(region)
                empty += stride(from: region, to: region + KeyValuePages.hugeBytes, by: slabBytes)
            }
            let header = Header(capacity: (slabBytes - headerBytes) / KeyValueArena.pieceBytes(sizeClass))
            let slab = empty.removeLast().initializeMemory(as: Header.self, to: header)
            withRoom[sizeClass].append(slab)
            return slab
        }

        func slab(of piece: UnsafeMutableRawPointer) -> Slab {
            (piece - Int(bitPattern: piece) % slabBytes).assumingMemoryBound(to: Header.self)
        }
    }

    private let slabs: Mutex<Slabs> = Mutex(Slabs())

    deinit {
        slabs.withLock { for region in $0.regions { KeyValuePages.giveBack(region, bytes: KeyValuePages.hugeBytes) } }
    }

    var reservedBytes: Int { slabs.withLock { $0.reservedBytes } }

    func allocate(bytes: Int) -> UnsafeMutableRawPointer {
        guard bytes <= Self.pieceBytesMaximum else { return .allocate(byteCount: bytes, alignment: 16) }
        return slabs.withLock { $0.allocate(KeyValueArena.sizeClass(bytes)) }
    }

    func deallocate(_ piece: UnsafeMutableRawPointer, bytes: Int) {
        guard bytes > Self.pieceBytesMaximum else {
            return slabs.withLock { $0.deallocate(piece, KeyValueArena.sizeClass(bytes)) }
        }
        trm_memory_release(piece, bytes)
        piece.deallocate()
    }

    /// Frees the empty slabs. Returns a count that rises whenever so much has been freed that a walk over all fields pays.
    func review() -> Int {
        slabs.withLock {
            for sizeClass in $0.withRoom.indices where $0.withRoom[sizeClass].last?.pointee.used == 0 {
                $0.close($0.withRoom[sizeClass].removeLast(), sizeClass)
            }
            if $0.freeBytes - $0.leastFreeBytes > 2 * Self.slabBytes + $0.reservedBytes / 9 {
                ($0.leastFreeBytes, $0.walks) = ($0.freeBytes, $0.walks + 1)
            }
            return $0.walks
        }
    }

    /// Moves a piece out of a sparse slab, and returns where it is now. That never takes a new slab.
    func move(_ piece: UnsafeMutableRawPointer, bytes: Int) -> UnsafeMutableRawPointer {
        guard bytes <= Self.pieceBytesMaximum else { return piece }
        let isSparse = slabs.withLock {
            let slab = $0.slab(of: piece)
            return slab.pointee.used * 8 < slab.pointee.capacity * 7
                && slab != $0.withRoom[KeyValueArena.sizeClass(bytes)].last
        }
        guard isSparse else { return piece }
        let other = allocate(bytes: bytes)
        other.copyMemory(from: piece, byteCount: bytes)
        deallocate(piece, bytes: bytes)
        return other
    }
}
