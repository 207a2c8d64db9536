// The replies that sessions keep for retries (PROTOCOL §16). Replicated state. The reactor's thread.
import CTrireme
import Glibc
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

/// Bytes that the reply or the ``ReplyFault`` at an offset takes.
@inline(__always)
func replyFootprint(_ replies: UnsafeRawPointer, at offset: Int) -> Int {
    let length = replies.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
    return length >= ReplyFault.lowestRawValue ? CommandLayout.headerBytes : commandFootprint(Int(length))
}

/// Changes when a batch has finished, in the order of the batches ◆. So every replica keeps and drops the same replies.
final class KeptReplies {
    /// The replies to numbers in a row follow it, laid out as a ``ReplyWriter`` does.
    private struct Record {
        static var bytes: Int { MemoryLayout<Record>.size }
        var number: UInt64
        var slot: UInt64
        var index: UInt32
        var count: UInt32
        var replyBytes: UInt32

        var end: UInt64 { number &+ UInt64(count) }
        var footprint: Int { Self.bytes &+ Int(replyBytes) }
    }
    /// One session's records, oldest first.
    private struct Queue {
        var memory: UnsafeMutableRawPointer?
        var capacity = 0
        var head = 0
        var tail = 0
        /// Where the last search ended. Retries come in the order of their first copies, so the next one begins there.
        var found = 0

        var byteCount: Int { tail &- head }
        func record(at offset: Int) -> Record {
            memory.unsafelyUnwrapped.loadUnaligned(fromByteOffset: offset, as: Record.self)
        }
        /// Returns the bytes that came free.
        @inline(__always) mutating func release(below floor: UInt64) -> Int {
            var first = head
            while first < tail {
                let record = record(at: first)
                guard record.end <= floor else { break }
                first &+= record.footprint
            }
            let freed = first &- head
            head = first
            if byteCount == 0 { (head, tail, found) = (0, 0, 0) }
            if capacity > KeptReplies.smallQueueBytes, byteCount < capacity / 16 {
                resize(to: max(KeptReplies.smallQueueBytes, 4 * byteCount))
            }
            return freed
        }
        @inline(__always) mutating func append(_ record: Record, _ replies: UnsafeRawPointer) {
            if tail &+ record.footprint > capacity { resize(to: max(capacity, 2 * (byteCount &+ record.footprint))) }
            let target = memory.unsafelyUnwrapped + tail
            tail &+= record.footprint
            target.storeBytes(of: record, as: Record.self)
            // The usual short reply needs no call.
            switch record.replyBytes {
            case 4: (target + Record.bytes).copyMemory(from: replies, byteCount: 4)
            case 12: (target + Record.bytes).copyMemory(from: replies, byteCount: 12)
            default: (target + Record.bytes).copyMemory(from: replies, byteCount: Int(record.replyBytes))
            }
        }
        /// Moves the records to the start of so much memory.
        @inline(never) mutating func resize(to bytes: Int) {
            let target = bytes == capacity ? memory : malloc(bytes)
            if let memory { memmove(target!, memory + head, byteCount) }
            if target != memory { free(memory) }
            self = Queue(memory: target, capacity: bytes, tail: byteCount)
        }
    }
    private static let smallQueueBytes = 1_024
    /// How many segments ahead ``prefetch(_:)`` is of use.
    static var lookAhead: Int { 8 }

    /// By the places of their sessions.
    @exclusivity(unchecked) private var queues = UnsafeMutableBufferPointer<Queue>(start: nil, count: 0)
    @exclusivity(unchecked) private(set) var limits = SessionLimits(sessions: 0, replyBytes: 0, keptBytes: 0)
    @exclusivity(unchecked) private(set) var byteCount = 0
    /// Another program has encoded the replies up to this slot. They stay, since all replicas must count the same bytes.
    var withheldThrough: UInt64 = 0

    init() {}
    deinit {
        for queue in queues { free(queue.memory) }
        queues.deallocate()
    }

    func open(_ session: UInt64, _ limits: SessionLimits) {
        self.limits = limits
        makeRoom(for: SessionTable.place(of: session) + 1)
    }
    private func makeRoom(for places: Int) {
        guard places > queues.count else { return }
        let more = UnsafeMutableBufferPointer<Queue>.allocate(capacity: max(places, 2 * queues.count))
        more[more.moveInitialize(fromContentsOf: queues)...].initialize(repeating: Queue())
        queues.deallocate()
        queues = more
    }
    @inline(__always)
    private func queue(of session: UInt64) -> UnsafeMutablePointer<Queue> { Self.queue(of: session, in: queues) }
    @inline(__always)
    private static func queue(of session: UInt64, in queues: UnsafeMutableBufferPointer<Queue>)
        -> UnsafeMutablePointer<Queue>
    {
        let place = SessionTable.place(of: session)
        precondition(place < queues.count, "replies belong to a session that was never opened")
        return queues.baseAddress.unsafelyUnwrapped + place
    }
    func end(_ session: UInt64) {
        let queue = queue(of: session)
        byteCount -= queue.pointee.byteCount
        free(queue.pointee.memory)
        queue.pointee = Queue()
    }

    /// With thousands of sessions, their records are not in the cache.
    @inline(__always)
    func prefetch(_ session: UInt64) {
        let place = SessionTable.place(of: session)
        guard place < queues.count, let memory = queues[place].memory else { return }
        trm_prefetch_read(memory + queues[place].head)
        trm_prefetch_write(memory + queues[place].tail)
    }

    /// Forgets the oldest records, as long as all their numbers are below the session's floor.
    @inline(__always)
    func release(_ session: UInt64, below floor: UInt64) {
        byteCount &-= queue(of: session).pointee.release(below: floor)
    }

    /// Keeps the replies to numbers in a row, as far as the limits let it ◆.
    ///
    /// - Parameter position: that of the first.
    /// - Returns: the bytes that the replies take at `replies`, and how many of them are dropped.
    @inline(__always)
    func keep(
        _ replies: UnsafeRawPointer, to numbers: Range<UInt64>, of session: UInt64, at position: OrderPosition
    ) -> (bytes: Int, dropped: Int) {
        let queue = queue(of: session)
        var (offset, dropped, number) = (0, 0, numbers.lowerBound)
        while number < numbers.upperBound {
            let (start, first) = (offset, number)
            let room = Self.room(in: queue, total: byteCount, limits)
            while number < numbers.upperBound {
                let footprint = replyFootprint(replies, at: offset)
                let length = replies.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
                guard Self.isKept(length: length, limits), offset &+ footprint &- start <= room else { break }
                // Replies of one length are the rule. The processor then reads ahead, instead of waiting for each length.
                repeat {
                    offset &+= footprint
                    number &+= 1
                } while number < numbers.upperBound && offset &+ footprint &- start <= room
                    && replies.loadUnaligned(fromByteOffset: offset, as: UInt32.self) == length
            }
            guard number > first else {
                offset &+= replyFootprint(replies, at: offset)
                (number, dropped) = (number &+ 1, dropped &+ 1)
                continue
            }
            let record = Record(
                number: first, slot: position.slot,
                index: position.index &+ UInt32(truncatingIfNeeded: first &- numbers.lowerBound),
                count: UInt32(truncatingIfNeeded: number &- first), replyBytes: UInt32(offset &- start))
            append(record, replies + start, to: queue)
        }
        return (offset, dropped)
    }

    /// Does ``release(_:below:)`` and ``keep(_:to:of:at:)`` for segments of one command each, as at a gateway with many clients.
    /// Returns how many replies are dropped.
    @inline(never)
    func keepEach(
        _ replies: UnsafeRawPointer, to segments: UnsafeBufferPointer<JudgedBatch.Segment>, from first: OrderPosition
    ) -> Int {
        let (limits, queues) = (limits, queues)
        var (position, reply, total, dropped) = (first, replies, byteCount, 0)
        for place in segments.indices {
            if place &+ Self.lookAhead < segments.count { prefetch(segments[place &+ Self.lookAhead].session) }
            let queue = Self.queue(of: segments[place].session, in: queues)
            total &-= queue.pointee.release(below: segments[place].floor)
            let footprint = replyFootprint(reply, at: 0)
            if Self.isKept(length: reply.loadUnaligned(as: UInt32.self), limits),
                footprint <= Self.room(in: queue, total: total, limits)
            {
                let record = Record(
                    number: segments[place].number, slot: position.slot, index: position.index, count: 1,
                    replyBytes: UInt32(truncatingIfNeeded: footprint))
                queue.pointee.append(record, reply)
                total &+= record.footprint
            } else {
                dropped &+= 1
            }
            reply += footprint
            position.index &+= 1
        }
        byteCount = total
        return dropped
    }

    /// What this replica has dropped is too long at the others ◆.
    @inline(__always)
    private static func isKept(length: UInt32, _ limits: SessionLimits) -> Bool {
        length <= limits.replyBytes || length > ReplyFault.dropped.rawValue
    }
    /// The bytes of replies that one more record may have.
    @inline(__always)
    private static func room(in queue: UnsafeMutablePointer<Queue>, total: Int, _ limits: SessionLimits) -> Int {
        min(limits.keptBytes &- total, limits.keptBytes / 4 &- queue.pointee.byteCount) &- Record.bytes
    }
    @inline(__always)
    private func append(_ record: Record, _ replies: UnsafeRawPointer, to queue: UnsafeMutablePointer<Queue>) {
        queue.pointee.append(record, replies)
        byteCount &+= record.footprint
    }

    /// Gives the replies and positions of executed numbers again.
    func repeatReplies(to numbers: Range<UInt64>, of session: UInt64, into output: inout ComposedReplies) {
        let queue = queue(of: session)
        var number = numbers.lowerBound
        while number < numbers.upperBound {
            let (place, nextKept) = search(queue, for: number)
            guard let place else {
                let end = min(nextKept, numbers.upperBound)
                output.append(.dropped, count: Int(end - number))
                number = end
                continue
            }
            let record = queue.pointee.record(at: place)
            let replies = UnsafeRawPointer(queue.pointee.memory! + place + Record.bytes)
            let isForeign = record.slot <= withheldThrough
            let last = isForeign ? number + 1 : min(record.end, numbers.upperBound)
            var start = 0
            for _ in record.number..<number { start += replyFootprint(replies, at: start) }
            var end = start
            for _ in number..<last { end += replyFootprint(replies, at: end) }
            // A refusal has no bytes, and means the same to every program.
            if isForeign, end - start > CommandLayout.headerBytes {
                output.append(.dropped, count: 1)
                number = last
                continue
            }
            output.append(
                UnsafeRawBufferPointer(start: replies + start, count: end - start),
                at: OrderPosition(slot: record.slot, index: record.index &+ UInt32(number - record.number)))
            number = last
        }
    }
    /// Returns the offset of the record with this number; or, if there is none, the lowest higher number that is kept.
    private func search(_ queue: UnsafeMutablePointer<Queue>, for number: UInt64) -> (place: Int?, nextKept: UInt64) {
        let middle = max(queue.pointee.found, queue.pointee.head)
        var nextKept = UInt64.max
        for (start, end) in [(middle, queue.pointee.tail), (queue.pointee.head, middle)] {
            var offset = start
            while offset < end {
                let record = queue.pointee.record(at: offset)
                if record.number <= number, number < record.end {
                    queue.pointee.found = offset
                    return (offset, number)
                }
                if record.number > number { nextKept = min(nextKept, record.number) }
                offset += record.footprint
            }
        }
        return (nil, nextKept)
    }

    // MARK: Snapshots (docs/internals/disk-format.md)

    func write(to writer: inout SnapshotWriter) throws(SnapshotError) {
        try writer.write(UInt64(limits.replyBytes))
        try writer.write(UInt64(limits.keptBytes))
        try writer.write(UInt64(queues.count { $0.byteCount > 0 }))
        try writer.reserve(byteCount)
        for (place, queue) in queues.enumerated() where queue.byteCount > 0 {
            try writer.write(UInt32(place))
            try writer.write(UInt64(queue.byteCount))
            try writer.write(UnsafeRawBufferPointer(start: queue.memory! + queue.head, count: queue.byteCount))
        }
    }

    /// - Parameter places: how many the table of sessions has.
    init(from reader: inout SnapshotReader, places: Int) throws(SnapshotError) {
        limits.replyBytes = Int(clamping: try reader.read(UInt64.self))
        limits.keptBytes = Int(clamping: try reader.read(UInt64.self))
        makeRoom(for: places)
        for _ in 0..<(try reader.read(UInt64.self)) {
            let place = Int(try reader.read(UInt32.self))
            let records = try reader.readBytes()
            guard place < places, records.withUnsafeBytes({ restore($0, to: queues.baseAddress! + place) }) else {
                throw .malformed("the replies that are kept at place \(place) of \(places) are not whole")
            }
        }
    }
    private func restore(_ records: UnsafeRawBufferPointer, to queue: UnsafeMutablePointer<Queue>) -> Bool {
        var offset = 0
        while offset + Record.bytes <= records.count {
            let record = records.loadUnaligned(fromByteOffset: offset, as: Record.self)
            let replies = records.baseAddress! + offset + Record.bytes
            guard offset + record.footprint <= records.count else { return false }
            var (end, count): (Int, UInt32) = (0, 0)
            while end + 4 <= record.replyBytes { (end, count) = (end + replyFootprint(replies, at: end), count + 1) }
            guard end == record.replyBytes, count == record.count else { return false }
            append(record, replies, to: queue)
            offset += record.footprint
        }
        return offset == records.count
    }
}
