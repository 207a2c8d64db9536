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
