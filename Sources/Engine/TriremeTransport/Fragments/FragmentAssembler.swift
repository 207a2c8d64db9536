// Puts slices of frames together in a provided buffer, by one copy unless the kernel has put them there. Slices may come in any
// order, twice, and cut for different MTUs. Memory is fixed: some slots per lane, each holding one buffer while its frame is incomplete.
import TriremeCore

/// Not for frames of more than 65,536 bytes: the bitmap has 1,024 cells of 64.
public struct FragmentAssembler: ~Copyable {
    private struct Slot {
        var inUse = false
        var generation = Generation.zero
        var sequence: UInt64 = 0
        var frameBytes = 0
        var cellsMissing = 0
        /// When a slice last added something, in accepted fragments.
        var touched: UInt64 = 0
        var wasCopied: Bool = false
        var buffer: ProvidedBuffer
        var cells: InlineArray<16, UInt64> = InlineArray(repeating: 0)

        func holds(_ fragment: FragmentHeader) -> Bool {
            sequence == fragment.sequence && generation == fragment.generation
        }
    }
    /// A lane may always have so many incomplete frames. More of them must leave some buffers free, which other lanes' repairs need.
    public static var leastSlots: Int { 4 }
    private static var reservedBuffers: Int { 16 }
    /// Longer than a sender takes to repeat a packet.
    private static var expiryNanoseconds: UInt64 { 1_000_000_000 }

    public let slotsPerLane: Int
    private let slots: UnsafeMutablePointer<Slot>
    private var clock: UInt64 = 0
    /// The slot that each lane has used last.
    private var latestOfLane: InlineArray<16, Int> = InlineArray(repeating: 0)
    /// When frames expire next that got nothing after this reading of ``clock``.
    private var expiry: (at: UInt64, clock: UInt64) = (0, 0)

    public init(slotsPerLane: Int = leastSlots) {
        self.slotsPerLane = slotsPerLane
        let count = (Limits.snapshotLane + 1) * slotsPerLane
        slots = .allocate(capacity: count)
        let nowhere = ProvidedBuffer(number: .max, address: UnsafeMutableRawPointer(slots))
        slots.initialize(repeating: Slot(buffer: nowhere), count: count)
    }
    deinit { slots.deallocate() }

    /// Takes one verified fragment. Returns the buffer and the frame's length when it made a frame whole; the frame
    /// itself is not verified yet. Cost: one copy of the slice.
    ///
    /// - Parameter slice: `nil` if it already is where ``place(for:bytes:free:counters:)`` has said.
    public mutating func accept(
        _ fragment: FragmentHeader, slice: UnsafeRawPointer?, free: inout BufferStack, counters: inout TransportCounters
    ) -> (buffer: ProvidedBuffer, frameBytes: Int)? {
        let cell = FragmentPlan.cellBytes
        let isLast = fragment.offset + fragment.sliceBytes == fragment.frameBytes
        guard fragment.offset % cell == 0, isLast || fragment.sliceBytes % cell == 0 else {
            counters.contradictingFragments &+= 1
            return nil
        }
        guard let index = slot(for: fragment, free: &free, counters: &counters) else {
            counters[.noBuffer] &+= 1
            return nil
        }
        let slot = slots + index
        guard slot.pointee.frameBytes == fragment.frameBytes else {
            counters.contradictingFragments &+= 1
            return nil
        }
        let new = mark(
            &slot.pointee, first: fragment.offset / cell, last: (fragment.offset + fragment.sliceBytes - 1) / cell)
        guard new > 0 else {
            counters.duplicateFragments &+= 1
            return nil
        }
        clock &+= 1
        slot.pointee.touched = clock
        if let slice {
            (slot.pointee.buffer.address + fragment.offset).copyMemory(from: slice, byteCount: fragment.sliceBytes)
            slot.pointee.wasCopied = true
        }
        slot.pointee.cellsMissing -= new
        guard slot.pointee.cellsMissing == 0 else { return nil }
        slot.pointee.inUse = false
        counters.batchesAssembled &+= 1
        if slot.pointee.wasCopied { counters.batchesCopied &+= 1 }
        return (slot.pointee.buffer, fragment.frameBytes)
    }

    /// Where so many bytes of a frame belong, from a verified fragment's offset on. `nil` if they would pass the frame's end, or overwrite
    /// a slice that has come. The place holds until a fragment of another frame is accepted.
    public mutating func place(
        for fragment: FragmentHeader, bytes: Int, free: inout BufferStack, counters: inout TransportCounters
    ) -> UnsafeMutableRawPointer? {
        let cell = FragmentPlan.cellBytes
        guard fragment.offset % cell == 0, fragment.offset + bytes <= fragment.frameBytes,
            let index = slot(for: fragment, free: &free, counters: &counters),
            slots[index].frameBytes == fragment.frameBytes
        else { return nil }
        let (first, last) = (fragment.offset / cell, (fragment.offset + bytes - 1) / cell)
        var trial = slots[index]
        return mark(&trial, first: first, last: last) > last - first ? trial.buffer.address + fragment.offset : nil
    }

    /// The slot of the fragment's frame; a new one if it is the frame's first fragment, at the cost of the lane's
    /// oldest where all are in use.
    private mutating func slot(
        for fragment: FragmentHeader, free: inout BufferStack, counters: inout TransportCounters
    ) -> Int? {
        let first = fragment.lane.index * slotsPerLane
        let latest = first + latestOfLane[fragment.lane.index]
        if slots[latest].inUse, slots[latest].holds(fragment) { return latest }
        var (chosen, completed, incomplete) = (first, Int?.none, 0)
        for index in first..<first + slotsPerLane {
            let slot = slots + index
            if slot.pointee.holds(fragment) {
                latestOfLane[fragment.lane.index] = index - first
                if slot.pointee.inUse { return index }
                if slot.pointee.cellsMissing == 0 { completed = index }
            }
            if slot.pointee.inUse { incomplete += 1 }
            let isAlike = slot.pointee.inUse == slots[chosen].inUse
            if isAlike ? slot.pointee.touched < slots[chosen].touched : !slot.pointee.inUse { chosen = index }
        }
        // A needless repeat would otherwise begin a frame that never ends. A batch that was requested again is not marked as a repeat.
        if let completed, fragment.tag?.isRepeat == true { return completed }
        if slots[chosen].inUse { abandon(chosen, free: &free, counters: &counters) }
        if free.count == 0 || (incomplete > Self.leastSlots && free.count < Self.reservedBuffers), let oldest = oldest()
        {
            abandon(oldest, free: &free, counters: &counters)
        }
        guard let buffer = free.pop() else { return nil }
        latestOfLane[fragment.lane.index] = chosen - first
        slots[chosen].inUse = true
        slots[chosen].generation = fragment.generation
        slots[chosen].sequence = fragment.sequence
        slots[chosen].frameBytes = fragment.frameBytes
        slots[chosen].cellsMissing = (fragment.frameBytes + FragmentPlan.cellBytes - 1) / FragmentPlan.cellBytes
        slots[chosen].buffer = buffer
        slots[chosen].wasCopied = false
        slots[chosen].cells = InlineArray(repeating: 0)
        return chosen
    }

    /// Sets cells first … last and says how many were not set before.
    private func mark(_ slot: inout Slot, first: Int, last: Int) -> Int {
        var new = 0
        for word in first / 64...last / 64 {
            let low = word == first / 64 ? UInt64.max << UInt64(first % 64) : .max
            let high = word == last / 64 ? UInt64.max >> UInt64(63 - last % 64) : .max
            let mask = low & high
            new += (mask & ~slot.cells[word]).nonzeroBitCount
            slot.cells[word] |= mask
        }
        return new
    }

    mutating func expire(now: UInt64, free: inout BufferStack, counters: inout TransportCounters) {
        guard now >= expiry.at else { return }
        for index in 0..<(Limits.snapshotLane + 1) * slotsPerLane
        where slots[index].inUse && slots[index].touched <= expiry.clock {
            abandon(index, free: &free, counters: &counters)
        }
        expiry = (now + Self.expiryNanoseconds, clock)
    }

    private func oldest() -> Int? {
        var found: Int?
        for index in 0..<(Limits.snapshotLane + 1) * slotsPerLane where slots[index].inUse {
            if found.map({ slots[index].touched < slots[$0].touched }) ?? true { found = index }
        }
        return found
    }

    private mutating func abandon(_ index: Int, free: inout BufferStack, counters: inout TransportCounters) {
        slots[index].inUse = false
        free.push(slots[index].buffer)
        counters.assembliesAbandoned &+= 1
    }

    /// Frames that are incomplete now.
    public var incomplete: Int {
        (0..<(Limits.snapshotLane + 1) * slotsPerLane).reduce(0) { $0 + (slots[$1].inUse ? 1 : 0) }
    }
}
