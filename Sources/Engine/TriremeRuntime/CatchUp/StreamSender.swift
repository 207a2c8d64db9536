// Streams the executed order to one member that catches up (PROTOCOL §8). The reactor's thread.
import TriremeCore
import TriremeStorage
import TriremeTransport

/// A stream that cannot go on just stalls. The member then requests the batch by name, which also finds any damage, and tries another donor.
final class StreamSender {
    /// A turn takes no more, so that this replica's own work goes on meanwhile.
    private static var recordsPerTurn: Int { 128 }
    private static var bytesPerTurn: UInt64 { 256 << 10 }

    private let member: ReplicaID
    private var chunks: StreamChunks
    private var span: LogSpan = LogSpan()
    /// `nil` while the stream is closed or broken.
    private var walk: OrderWalk?
    /// What the chunks have not taken yet of the present record: of its head, and of its batch's payload.
    private let head: UnsafeMutableRawBufferPointer = .allocate(byteCount: StreamRecord.headBytesMaximum, alignment: 8)
    private var headLeft: Range<Int> = 0..<0
    private var payloadLeft: (batch: BatchDescriptor, bytes: Range<Int>)?

    init(to member: ReplicaID, chunkBytes: Int) {
        self.member = member
        chunks = StreamChunks(to: member, chunkBytes: chunkBytes)
    }

    deinit { head.deallocate() }

    /// Whether neither the network nor the disk uses its memory.
    var isIdle: Bool { chunks.isIdle && !span.isReading }

    /// - Parameter tag: a name that this replica has given to no other bytes.
    func take(_ pull: CatchUpPull, tag: UInt64, founders: Int) {
        if pull.stream != chunks.stream {
            let opens = pull.stream != 0 && pull.window.lowerBound == 0
            walk = opens ? OrderWalk(after: pull.slot, cut: pull.cut, founders: founders) : nil
            (headLeft, payloadLeft) = (0..<0, nil)
            chunks.open(stream: pull.stream, tag: tag)
        }
        chunks.window = pull.window
    }

    func noteSent(place: Int) { chunks.noteSent(place: place) }

    func endRead(isWhole: Bool) {
        span.endRead()
        if !isWhole { breakOff() }
    }

    private func breakOff() {
        (walk, payloadLeft) = (nil, nil)
        span.discard()
    }

    /// Returns when it wants the next turn.
    func turn<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, core: borrowing ReplicaCore, batches: borrowing BatchCache, log: inout Log<Device>,
        network: inout Wire, tally: inout Tally
    ) -> UInt64 {
        let end = tally.counters.streamBytesSent + Self.bytesPerTurn
        for _ in 0..<Self.recordsPerTurn where tally.counters.streamBytesSent < end {
            guard chunks.room(network.packets) > 0,
                !headLeft.isEmpty || payloadLeft != nil || beginRecord(core, batches),
                sendRecord(now, core, batches, &log, &network, &tally)
            else {
                // A read soon brings more for the same chunk.
                return span.isReading && network.packets?.backlog(of: member) ?? 0 > 0
                    ? .max : chunks.flush(roundTrip: core.timeouts.roundTrip(to: member), now: now, network: &network)
            }
        }
        return now
    }

    private func beginRecord(_ core: borrowing ReplicaCore, _ batches: borrowing BatchCache) -> Bool {
        var header = WireWriter(head)
        var kind = StreamRecord.entry
        var body = WireWriter(UnsafeMutableRawBufferPointer(rebasing: head[StreamRecord.headerBytes...]))
        switch walk?.next(for: member, core: core) {
        case .entry(let slot):
            FreeMessage.entries(first: slot, count: 1).encode(from: core, to: .one(member), into: &body)
        case .batch(let lane, let generation, let sequence):
            guard let batch = batches.store.cell(lane, generation, sequence)?.pointee.batch else {
                breakOff()
                return false
            }
            batch.encode(into: &body)
            (kind, payloadLeft) = (.batch, (batch, 0..<Int(batch.payloadBytes)))
        case nil: return false
        }
        header.put(kind.rawValue)
        header.put(UInt16(body.count + (payloadLeft?.bytes.count ?? 0)))
        headLeft = 0..<header.count + body.count
        return true
    }

    /// Returns whether the chunks have all of the present record.
    private func sendRecord<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ now: UInt64, _ core: borrowing ReplicaCore, _ batches: borrowing BatchCache, _ log: inout Log<Device>,
        _ network: inout Wire, _ tally: inout Tally
    ) -> Bool {
        var taken = chunks.append(UnsafeRawBufferPointer(rebasing: head[headLeft]), now: now, network: &network)
        headLeft.removeFirst(taken)
        tally.counters.streamBytesSent += UInt64(taken)
        guard headLeft.isEmpty, let (batch, bytes) = payloadLeft else { return headLeft.isEmpty }
        guard let payload = payload(of: batch, core, batches, &log, &tally) else { return false }
        taken = chunks.append(
            UnsafeRawBufferPointer(start: payload + bytes.lowerBound, count: bytes.count), now: now, network: &network)
        tally.counters.streamBytesSent += UInt64(taken)
        guard taken == bytes.count else {
            payloadLeft = (batch, bytes.dropFirst(taken))
            return false
        }
        payloadLeft = nil
        tally.counters.repairsSent += 1
        tally.counters.repairedBytes += UInt64(batch.payloadBytes)
        return true
    }

    /// `nil` while the log reads the batch, and where this replica has it no more.
    private func payload<Device: StorageDevice & ~Copyable>(
        of batch: BatchDescriptor, _ core: borrowing ReplicaCore, _ batches: borrowing BatchCache,
        _ log: inout Log<Device>, _ tally: inout Tally
    ) -> UnsafeRawPointer? {
        guard let stored = batches.store.cell(batch.lane, batch.generation, batch.sequence)?.pointee else { return nil }
        if let buffer = stored.buffer {
            return batches.isStillWhole(batch, in: buffer, tally: &tally)
                ? UnsafeRawPointer(batches.pool.payload(buffer)) : nil
        }
        guard log.device.isDurable else { return batches.backlog.payload(of: stored) }
        guard let frame = span.frame(of: stored) else {
            if let walk { span.read(stored, then: walk, for: member, core: core, batches: batches, log: &log) }
            return nil
        }
        guard log.verify(frame, offset: stored.offset) == batch else {
            breakOff()
            return nil
        }
        return frame + Limits.headerBytes
    }
}
