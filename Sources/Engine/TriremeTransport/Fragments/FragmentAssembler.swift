// Puts slices of frames together in a provided buffer, by one copy. Slices may come in any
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
    public mutating func accept(
        _ fragment: FragmentHeader, slice: UnsafeRawPointer, free: inout BufferStack, counters: inout TransportCounters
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
        (slot.pointee.buffer.address + fragment.offset).copyMemory(from: slice, byteCount: fragment.sliceBytes)
        return add(cells: new, to: slot, counters: &counters)
    }

    private mutating func add(cells: Int, to slot: UnsafeMutablePointer<Slot>, counters: inout TransportCounters)
        -> (buffer: ProvidedBuffer, frameBytes: Int)?
    {
        clock &+= 1
        slot.pointee.touched = clock
        slot.pointee.cellsMissing -= cells
        guard slot.pointee.cellsMissing == 0 else { return nil }
        slot.pointee.inUse = false
        counters.batchesAssembled &+= 1
        counters.batchesCopied &+= 1
        return (slot.pointee.buffer, slot.pointee.frameBytes)
    }

    /// The bytes of a frame that follow the fragment which was accepted last, as far as no slice has come for them. The caller may write there.
    func vacancy(after fragment: FragmentHeader) -> UnsafeMutableRawBufferPointer? {
        let (slot, cell, start) = (
            latestSlot(of: fragment.lane), FragmentPlan.cellBytes, fragment.offset + fragment.sliceBytes
        )
        guard slot.pointee.inUse, slot.pointee.holds(fragment), slot.pointee.frameBytes == fragment.frameBytes,
            start % cell == 0, start < fragment.frameBytes
        else { return nil }
        var end = fragment.frameBytes
        for word in start / cell / 64..<slot.pointee.cells.count {
            let come = slot.pointee.cells[word] & (word == start / cell / 64 ? .max << (start / cell % 64) : .max)
            guard come != 0 else { continue }
            end = (64 * word + come.trailingZeroBitCount) * cell
            break
        }
        return UnsafeMutableRawBufferPointer(start: slot.pointee.buffer.address + start, count: end - start)
    }

    /// Takes the slices that a run has put into the ``vacancy(after:)`` of its first fragment. Returns what ``accept(_:slice:free:counters:)`` does.
    mutating func acceptRest(of run: FragmentRun, counters: inout TransportCounters)
        -> (buffer: ProvidedBuffer, frameBytes: Int)?
    {
        let (slot, cell) = (latestSlot(of: run.first.lane), FragmentPlan.cellBytes)
        let (first, last) = (
            (run.first.offset + run.first.sliceBytes) / cell, (run.first.offset + run.bytes - 1) / cell
        )
        let new = mark(&slot.pointee, first: first, last: last)
        precondition(slot.pointee.inUse && new == last - first + 1, "a run has left its vacancy")
        return add(cells: new, to: slot, counters: &counters)
    }

    private func latestSlot(of lane: ReplicaID) -> UnsafeMutablePointer<Slot> {
        slots + lane.index * slotsPerLane + latestOfLane[lane.index]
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
