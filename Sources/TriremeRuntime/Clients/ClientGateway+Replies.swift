// Replies on their way from the executed batches to the clients that wait for them. The reactor's thread.
import TriremeCore

extension ClientGateway {
    public var wantsReplies: Bool { true }

    public func executed(count: Int, replies: UnsafeRawBufferPointer) {
        guard let (port, expected) = takeOldest() else { return }
        precondition(count == expected, "a batch came back with another number of commands")
        guard port.copies == 0 else {
            batchesAwaitingCopies += 1
            return port.held.add(executedSequence, count: count, replies: replies)
        }
        answer(port, count: count, replies: replies)
    }

    public func skipped(batches: Int) {
        for _ in 0..<batches {
            if let (port, count) = takeOldest() { answerUnknown(port, count: count) }
        }
    }
    func answerUnknown(_ port: ClientPort, count: Int) {
        guard port.copies == 0 else {
            batchesAwaitingCopies += 1
            return port.held.addUnknown(count: count)
        }
        answer(port, count: count, replies: nil)
    }

    public func copied(_ reach: CopyReach) {
        for port in ports {
            guard let port, port.held.count > 0 else { continue }
            batchesAwaitingCopies -= port.held.release(upTo: reach.reached(by: port.copies)) {
                answer(port, count: $0, replies: $1)
            }
        }
    }

    /// Gives a client the replies to one batch; nil: their outcome stays unknown.
    private func answer(_ port: ClientPort, count: Int, replies: UnsafeRawBufferPointer?) {
        port.news.insert(.outcome)
        flushOverflow(port)
        guard let replies else { return mark(port, ReplyRing.unknown, count: count) }
        // They lie as the ring has them, so most go there in one piece.
        let isCopied = port.overflow.isEmpty && port.replies.push(all: replies)
        var (offset, stored) = (0, 0)
        while offset < replies.count {
            let length = UInt32(littleEndian: replies.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
            let footprint = ReplyRing.footprint(length)
            if !isCopied { deliver(replies.baseAddress! + offset, footprint: footprint, to: port) }
            offset += footprint
            stored += 1
        }
        // Empty replies at the end of a batch are not stored.
        guard stored < count else { return }
        withUnsafeBytes(of: (ReplyRing.empty.littleEndian, UInt32(count - stored).littleEndian)) {
            deliver($0.baseAddress!, footprint: 8, to: port)
        }
    }

    /// Tells a client that so many commands are executed nowhere.
    func refuse(_ port: ClientPort, count: Int, _ reason: UInt32) {
        port.news.insert(.outcome)
        mark(port, reason, count: count)
    }
    private func mark(_ port: ClientPort, _ mark: UInt32, count: Int) {
        withUnsafeBytes(of: mark.littleEndian) {
            for _ in 0..<count { deliver($0.baseAddress!, footprint: 4, to: port) }
        }
    }

    private func deliver(_ entry: UnsafeRawPointer, footprint: Int, to port: ClientPort) {
        if !port.overflow.isEmpty || !port.replies.push(entry, footprint: footprint) {
            port.overflow.append(UnsafeRawBufferPointer(start: entry, count: footprint))
        }
    }

    /// Replies that found the ring full follow in order once the client has made room. Returns whether any did.
    @discardableResult
    func flushOverflow(_ port: ClientPort) -> Bool {
        guard !port.overflow.isEmpty else { return false }
        // Either the client sees that room is wanted, or the room that it made is seen here.
        port.ask(forRoom: true)
        let moved = moveOverflow(port)
        if port.overflow.isEmpty {
            port.ask(forRoom: false)
            port.forgetLook()
        } else {
            port.news.insert(.outcome)
        }
        return moved
    }
    private func moveOverflow(_ port: ClientPort) -> Bool {
        let moved = port.overflow.withBytes { bytes in
            var offset = 0
            while offset < bytes.count {
                let length = UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
                let footprint = ReplyRing.footprint(length)
                guard port.replies.push(bytes.baseAddress! + offset, footprint: footprint) else { break }
                offset += footprint
            }
            return offset
        }
        port.overflow.removeFirst(moved)
        return moved > 0
    }
}
