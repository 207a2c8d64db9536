// Writes replies as they come, many to a message.

/// Replies share a message while they have one length and their positions follow each other.
@usableFromInline package struct RepliesWriter {
    @usableFromInline static var messageBytes: Int { 65_536 }

    @usableFromInline let output: StreamBuffer
    private let queue: RequestQueue
    /// What the index grows by from one reply to the next.
    @usableFromInline let step: UInt32
    @usableFromInline var slot: UInt64 = 0
    @usableFromInline var nextIndex: UInt32 = 0
    /// As ``Items/each``.
    @usableFromInline var each: Int = 0
    /// Replies in the open message; 0: there is none.
    @usableFromInline var count: Int = 0
    /// The message is full once the buffer has so many bytes.
    @usableFromInline var end: Int = 0
    private var start: Int = 0

    package init(_ queue: RequestQueue, to output: StreamBuffer) {
        (self.output, self.queue, step) = (output, queue, queue == .commands ? 1 : 0)
    }

    @inlinable @inline(__always) package mutating func append(
        _ reply: UnsafeRawBufferPointer, slot: UInt64, index: UInt32
    ) {
        let follows = count > 0 && slot == self.slot && index == nextIndex
        if !follows || output.count >= end || (each != reply.count && each != 0) {
            begin(slot: slot, index: index, each: follows && each != reply.count ? 0 : reply.count)
        }
        if each == 0 {
            output.append(sized: reply)
        } else if each == 8 {
            // The most common length needs no call of memcpy.
            output.append(UInt64(littleEndian: reply.loadUnaligned(as: UInt64.self)))
        } else {
            output.append(reply)
        }
        nextIndex &+= step
        count &+= 1
    }

    /// So many replies of one length, each `stride` bytes after the one before.
    package mutating func append(
        _ first: UnsafeRawBufferPointer, count total: Int, stride: Int, slot: UInt64, index: UInt32
    ) {
        let length = first.count
        var done = 0
        func start(_ number: Int) -> UnsafeRawPointer? { first.baseAddress.map { $0 + number &* stride } }
        while done < total {
            append(
                UnsafeRawBufferPointer(start: start(done), count: length), slot: slot,
                index: index &+ step &* UInt32(done))
            done += 1
            guard done < total, each == length else { continue }
            // The rest of the open message. An empty reply is its length alone.
            let size = length == 0 ? 4 : length
            let more = max(0, min(total - done, (end - output.count) / size))
            let (target, source) = (output.reserve(more * size), start(done).unsafelyUnwrapped)
            switch length {
            case 0: target.initializeMemory(as: UInt8.self, repeating: 0, count: more * size)
            case 8:
                for place in 0..<more { (target + 8 &* place).copyMemory(from: source + place &* stride, byteCount: 8) }
            default:
                for place in 0..<more {
                    (target + length &* place).copyMemory(from: source + place &* stride, byteCount: length)
                }
            }
            output.commit(more * size)
            (done, count, nextIndex) = (done + more, count + more, nextIndex &+ step &* UInt32(more))
        }
    }

    @usableFromInline mutating func begin(slot: UInt64, index: UInt32, each: Int) {
        finish()
        (self.slot, nextIndex, self.each) = (slot, index, each)
        start = output.beginMessage(ReplicaMessage.repliesKind)
        output.append(queue.rawValue)
        output.append(slot)
        output.append(index)
        output.append(UInt64(each) << 32)
        end = output.count + min(Self.messageBytes, ClientProtocol.itemsMaximum * (each == 0 ? 4 : each))
    }

    /// Call it before anything else uses the buffer.
    package mutating func finish() {
        guard count > 0 else { return }
        output.replace(at: start + ClientProtocol.headerBytes + 16, with: UInt32(count))
        output.endMessage(at: start)
        count = 0
    }
}
