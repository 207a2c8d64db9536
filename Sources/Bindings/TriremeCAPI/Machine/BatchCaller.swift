// Shows a batch to a C callback. One thread at a time.
import CTriremeAPI
import Trireme

/// Its memory is reused from batch to batch. The effects stay at one address, so that a call after the callback finds them closed.
struct BatchCaller: ~Copyable {
    private let effects: UnsafeMutablePointer<Effects> = .allocate(capacity: 1)
    private var capacity: Int = 0
    private var commands: UnsafeMutablePointer<trireme_bytes> = .allocate(capacity: 1)
    private var sessions: UnsafeMutablePointer<UInt64> = .allocate(capacity: 1)
    private var indexes: UnsafeMutablePointer<UInt32> = .allocate(capacity: 1)

    init() { effects.initialize(to: Effects()) }
    deinit {
        effects.deinitialize(count: 1)
        effects.deallocate()
        deallocateArrays()
    }
    private func deallocateArrays() {
        commands.deallocate()
        sessions.deallocate()
        indexes.deallocate()
    }

    @inline(__always)
    mutating func call(
        _ call: Effects.Call, _ batch: borrowing CommandBatch, replies: inout ReplyWriter,
        _ callback: (UnsafePointer<trireme_batch>, OpaquePointer) -> Void
    ) {
        var view = view(of: batch)
        guard view.count > 0 else { return }
        view.wants_replies = replies.isWanted ? 1 : 0
        withUnsafeMutablePointer(to: &replies) { replies in
            effects.pointee.begin(call, count: view.count, origins: batch.origins, replies: replies)
            Callback.run { callback(&view, OpaquePointer(effects)) }
            effects.pointee.end()
        }
    }

    func call(
        at moment: Moment, events: inout EventWriter, _ callback: (UnsafePointer<trireme_moment>, OpaquePointer) -> Void
    ) {
        var view = trireme_moment(
            size: UInt32(MemoryLayout<trireme_moment>.size), version: UInt32(clamping: moment.version),
            slot: moment.slot, time_us: moment.timestamp)
        withUnsafeMutablePointer(to: &events) { events in
            effects.pointee.beginMoment(events: events)
            Callback.run { callback(&view, OpaquePointer(effects)) }
            effects.pointee.end()
        }
    }

    private mutating func view(of batch: borrowing CommandBatch) -> trireme_batch {
        if batch.count > capacity {
            deallocateArrays()
            capacity = max(batch.count, 2 * capacity)
            commands = .allocate(capacity: capacity)
            sessions = .allocate(capacity: capacity)
            indexes = .allocate(capacity: capacity)
        }
        let (count, origins) = (list(batch), batch.origins)
        var view = trireme_batch(
            size: UInt32(MemoryLayout<trireme_batch>.size), count: UInt32(count), commands: commands, slot: batch.slot,
            time_us: batch.timestamp, version: UInt32(clamping: batch.version), wants_replies: 0,
            sessions: origins.sessions, indexes: nil, first_index: origins.firstIndex, stride: UInt32(batch.stride))
        guard origins.numbers != nil else { return view }
        for command in 0..<count { indexes[command] = origins.index(of: command) }
        view.indexes = UnsafePointer(indexes)
        guard let all = origins.sessions else { return view }
        for command in 0..<count { sessions[command] = all[origins.number(of: command)] }
        view.sessions = UnsafePointer(sessions)
        return view
    }

    /// Fills `commands`, and returns how many can be read.
    private func list(_ batch: borrowing CommandBatch) -> Int {
        let (target, stride) = (commands, batch.stride)
        if stride > 0, let start = batch.bytes.withUnsafeBytes({ $0.baseAddress }) {
            for index in 0..<batch.count {
                target[index] = trireme_bytes(data: start + index &* stride, length: stride)
            }
            return batch.count
        }
        var (found, rest) = (0, batch.commands)
        while found < batch.count, let command = rest.next() {
            target[found] = trireme_bytes(command)
            found &+= 1
        }
        return found
    }
}

extension trireme_bytes {
    /// An empty command has an address too, so that C may pass it to memcpy.
    @inline(__always) init(_ span: RawSpan) {
        self.init(data: span.withUnsafeBytes { $0.baseAddress } ?? noBytes, length: span.byteCount)
    }
}

/// An address for no bytes, with a NUL there.
var noBytes: UnsafeRawPointer { UnsafeRawPointer(("" as StaticString).utf8Start) }
