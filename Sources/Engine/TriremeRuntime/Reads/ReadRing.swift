// Reads on their way from one client thread to the state machine: one copy, into a ring from which they are executed in place.
import CTrireme
import TriremeCore

/// What a read waits for.
public struct ReadMode: Equatable, Sendable {
    /// The slot that has to be executed first. `UInt64.max` stands for everything that was acknowledged anywhere.
    public var slot: UInt64
    /// Whether it also waits for the commands that its client submitted before it.
    public var followsCommands = false

    public init(atLeast slot: UInt64) { self.slot = min(slot, Limits.slotMaximum) }
    private init(slot: UInt64) { self.slot = slot }
    public static var linearizable: ReadMode { ReadMode(slot: .max) }
    public static var local: ReadMode { ReadMode(slot: 0) }
    var isLinearizable: Bool { slot == .max }
}

/// One producer, one consumer. Reads are laid out as commands with headers are, so any run of them is a batch's payload. A marker between
/// two runs changes the mode, or sends the consumer back to the start. Offsets count all bytes that were ever written.
@usableFromInline struct ReadRing {
    /// Eight of the largest reads, or the default number of outstanding ones at 28 bytes each.
    static let capacity: UInt64 = 1 << 19
    /// These stand instead of a length.
    private static let wrap = UInt32.max
    private static let modeMarker = UInt32.max - 1
    private static let modeBytes: UInt64 = 16

    /// The producer writes the first 128 bytes, and the consumer the next.
    private let words: UnsafeMutablePointer<UInt64>
    private let base: UnsafeMutableRawPointer
    var tail: UnsafeMutablePointer<UInt64> { words }
    /// The tail after the last linearizable read.
    var linearizableTail: UnsafeMutablePointer<UInt64> { words + 1 }
    /// How many commands the client had submitted before its last read that waits for commands.
    var commands: UnsafeMutablePointer<UInt64> { words + 2 }
    /// Reads before this offset wait for no command: the client had all outcomes when it submitted the read after them.
    var settledTail: UnsafeMutablePointer<UInt64> { words + 3 }
    /// Up to where the memory is free, and the tail that the consumer has seen.
    var head: UnsafeMutablePointer<UInt64> { words + 16 }
    var seen: UnsafeMutablePointer<UInt64> { words + 17 }

    /// A client that never reads never touches the pages.
    init() {
        let memory = UnsafeMutableRawPointer.allocate(byteCount: 256 + Int(Self.capacity), alignment: 128)
        words = memory.initializeMemory(as: UInt64.self, repeating: 0, count: 32)
        base = memory + 256
    }
    func deallocate() { UnsafeMutableRawPointer(words).deallocate() }

    private func address(_ offset: UInt64) -> UnsafeMutableRawPointer { base + Int(offset & (Self.capacity - 1)) }
    private static func bytesToEnd(_ offset: UInt64) -> UInt64 { capacity - offset & (capacity - 1) }
    private static func footprint(_ length: Int) -> UInt64 { UInt64(truncatingIfNeeded: (length &+ 7) & ~3) }

    /// The client's end.
    @usableFromInline struct Writer {
        private let ring: ReadRing
        private var tail: UInt64 = 0
        private var knownHead: UInt64 = 0
        private var mode = ReadMode.linearizable
        var isOnReactor: Bool = false

        init(_ ring: ReadRing) { self.ring = ring }

        /// Copies a read in, unless the ring is full.
        ///
        /// - Parameter commands: how many commands the client has submitted so far.
        /// - Returns: `nil` if it is full; else whether the consumer has seen all earlier reads, and so may sleep.
        mutating func append(_ query: UnsafeRawBufferPointer, mode: ReadMode, commands: UInt64) -> Bool? {
            let footprint = ReadRing.footprint(query.count)
            let needed = mode == self.mode ? footprint : footprint + ReadRing.modeBytes
            let skipped = needed > ReadRing.bytesToEnd(tail) ? ReadRing.bytesToEnd(tail) : 0
            let (before, end) = (tail, tail + skipped + needed)
            if end - knownHead > ReadRing.capacity {
                knownHead = trm_load_acquire_u64(ring.head)
                guard end - knownHead <= ReadRing.capacity else { return nil }
            }
            if skipped > 0 { ring.address(tail).storeBytes(of: ReadRing.wrap, as: UInt32.self) }
            if mode != self.mode {
                let marker = ring.address(tail + skipped)
                marker.storeBytes(of: ReadRing.modeMarker, as: UInt32.self)
                marker.storeBytes(of: mode.followsCommands ? 1 : 0, toByteOffset: 4, as: UInt32.self)
                marker.storeBytes(of: mode.slot, toByteOffset: 8, as: UInt64.self)
                if self.mode.followsCommands, !mode.followsCommands { trm_store_relaxed_u64(ring.settledTail, before) }
                self.mode = mode
            }
            let entry = ring.address(end - footprint)
            entry.storeBytes(of: 0, toByteOffset: Int(footprint) - 4, as: UInt32.self)
            entry.storeBytes(of: UInt32(query.count).littleEndian, as: UInt32.self)
            if let bytes = query.baseAddress { (entry + 4).copyMemory(from: bytes, byteCount: query.count) }
            if mode.isLinearizable { trm_store_relaxed_u64(ring.linearizableTail, end) }
            if mode.followsCommands { trm_store_release_u64(ring.commands, commands) }
            tail = end
            trm_store_release_u64(ring.tail, end)
            guard !isOnReactor else { return false }
            // Either this thread sees that the consumer has looked, or the consumer sees the new tail before it sleeps.
            trm_fence()
            return trm_load_relaxed_u64(ring.seen) == before
        }

        /// Copies further reads of the last one's mode and length, as far as there is room before the ring's end. Returns how many.
        mutating func appendMore(_ wanted: Int, from first: UnsafeRawPointer, length: Int, stride: Int) -> Int {
            precondition(isOnReactor, "these reads would wake nobody")
            let footprint = ReadRing.footprint(length)
            let count = min(
                wanted,
                Int(
                    min(ReadRing.bytesToEnd(tail), ReadRing.capacity - (tail - trm_load_acquire_u64(ring.head)))
                        / footprint))
            var entry = ring.address(tail)
            for place in 0..<count {
                entry.storeBytes(of: 0, toByteOffset: Int(footprint) &- 4, as: UInt32.self)
                entry.storeBytes(of: UInt32(length).littleEndian, as: UInt32.self)
                (entry + 4).copyMemory(from: first + place &* stride, byteCount: length)
                entry += Int(footprint)
            }
            tail += UInt64(count) * footprint
            if mode.isLinearizable { trm_store_relaxed_u64(ring.linearizableTail, tail) }
            trm_store_release_u64(ring.tail, tail)
            return count
        }

    }

    /// The consumer's place: the next read, its number and its mode.
    struct Cursor {
        var offset: UInt64 = 0
        var number = ReplyRing.firstReadNumber
        var mode = ReadMode.linearizable
    }

    /// Moves a cursor over markers. A read must follow: the producer publishes no marker without one.
    func skipMarkers(_ cursor: inout Cursor) {
        if address(cursor.offset).load(as: UInt32.self) == Self.wrap { cursor.offset += Self.bytesToEnd(cursor.offset) }
        let marker = address(cursor.offset)
        guard marker.load(as: UInt32.self) == Self.modeMarker else { return }
        cursor.mode.followsCommands = marker.load(fromByteOffset: 4, as: UInt32.self) != 0
        cursor.mode.slot = marker.loadUnaligned(fromByteOffset: 8, as: UInt64.self)
        cursor.offset += Self.modeBytes
    }

    /// Moves a cursor over reads of one mode: up to `limit`, and no more than `reads` or than a batch holds. Returns their bytes.
    func takeRun(_ cursor: inout Cursor, before limit: UInt64, reads: Int) -> UnsafeRawBufferPointer {
        let start = address(cursor.offset)
        let most = min(limit - cursor.offset, Self.bytesToEnd(cursor.offset), UInt64(Limits.batchBytesMaximum))
        var (bytes, count): (UInt64, UInt64) = (0, 0)
        while bytes < most, count < reads {
            let length = start.load(fromByteOffset: Int(bytes), as: UInt32.self)
            let end = bytes &+ Self.footprint(Int(UInt32(littleEndian: length)))
            // A marker's value is no length that fits.
            guard end <= most else { break }
            bytes = end
            count &+= 1
        }
        precondition(count > 0, "a run of reads is empty")
        cursor.offset += bytes
        cursor.number += count
        return UnsafeRawBufferPointer(start: start, count: Int(bytes))
    }
}
