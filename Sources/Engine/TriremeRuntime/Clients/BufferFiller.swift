// Copies a client's commands into the open buffer of its port. The client's thread.
import CTrireme

/// The buffer is claimed before a byte is written. The reactor seals an open buffer without a word to its client, which may come
/// back when that buffer is long on its way, or another client's; its claim then fails (``OpenWord``), and it has touched nothing.
/// All changes of one word have one order, on every processor: either the seal came first and the claim fails, or the reactor
/// finds the claim and waits for its end, whose release shows it the bytes.
struct BufferFiller {
    private var open: UInt32?
    private var uses: UInt64 = 0
    /// The open buffer's word, as this client wrote it.
    private var state: UInt64 = 0
    /// The length of all commands in the open buffer as long as they can be packed, else 0. For commands that
    /// come one by one, the next buffer begins packed if those in the last one could be; so does the first.
    private var stride = 8
    /// The bytes at which the open buffer is full.
    private var fullBytes: Int = 0
    /// Those of them that its table of envelopes leaves for commands.
    private var room = 0
    private var table = RunWriter()

    mutating func append(_ command: UnsafeRawBufferPointer, to port: ClientPort) -> Bool {
        appendOne(command, nil, to: port)
    }
    mutating func append(_ commands: UnsafeRawBufferPointer, each length: Int, to port: ClientPort) -> Int {
        appendPacked(commands, each: length, nil, to: port)
            ?? (append(UnsafeRawBufferPointer(rebasing: commands[..<length]), to: port) ? 1 : 0)
    }
    @inline(__always)
    mutating func append(
        _ commands: UnsafeRawBufferPointer, each length: Int, _ envelope: Envelope, to port: ClientPort
    ) -> Int {
        let first = UnsafeRawBufferPointer(rebasing: commands[..<length])
        guard length <= port.batchedBytes - RunWriter.reserveBytes(for: envelope) else {
            return appendLarge(first, envelope, to: port) ? 1 : 0
        }
        if commands.count > length, let count = appendPacked(commands, each: length, envelope, to: port) {
            return count
        }
        return appendOne(first, envelope, to: port) ? 1 : 0
    }

    /// Commands of one length, each with its own envelope. One claim serves all that are packed side by side.
    mutating func append(
        _ commands: UnsafeRawBufferPointer, each length: Int, envelopes: UnsafeBufferPointer<Envelope>,
        to port: ClientPort
    ) -> Int {
        let (used, first) = (OpenWord.length(state), OpenWord.count(state))
        let count = min(envelopes.count, (room - RunWriter.reserveBytes - used) / (length + RunWriter.runBytesMaximum))
        guard let buffer = open, state & OpenWord.packed != 0, stride == length, count > 0,
            claim(buffer, port)
        else {
            return append(UnsafeRawBufferPointer(rebasing: commands[..<length]), each: length, envelopes[0], to: port)
        }
        (port.pool.payload(buffer) + used).copyMemory(from: commands.baseAddress!, byteCount: count * length)
        var table = table
        let end = port.pool.payload(buffer) + port.pool.payloadBytes
        for place in 0..<count {
            assert(envelopes[place].user == nil, "no room is reserved for a user")
            table.add(envelopes[place], first: first &+ place, count: 1, end: end)
            state |= Self.marks(of: envelopes[place])
        }
        (self.table, room) = (table, fullBytes - table.byteCount)
        publish(count, footprint: count * length, nil, in: buffer, port)
        return count
    }
    mutating func append(
        count: Int, each length: Int, to port: ClientPort, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) -> Int {
        if OpenWord.length(state) > 0, state & OpenWord.packed == 0 || stride != length { close(port) }
        guard let taken = appendPacked(bytes: count * length, each: length, nil, to: port, fill) else {
            preconditionFailure("commands that need headers")
        }
        return taken
    }

    private static func marks(of envelope: Envelope) -> UInt64 {
        OpenWord.enveloped | (envelope.hasLocalDeadline ? OpenWord.localDeadlines : 0)
    }

    @inline(__always)
    private mutating func appendOne(
        _ command: UnsafeRawBufferPointer, _ envelope: Envelope?, to port: ClientPort
    ) -> Bool {
        while true {
            guard let buffer = open ?? takeBuffer(port, commandBytes: command.count) else { return false }
            let length = OpenWord.length(state)
            let count = OpenWord.count(state)
            var wasPacked = state & OpenWord.packed != 0
            if count == 0 {
                wasPacked = stride > 0
                stride = PackedCommands.stride(command.count)
            } else if command.count != stride {
                stride = 0
            }
            let isPacked = wasPacked && stride > 0
            let headers = wasPacked && !isPacked ? 4 * count : 0
            let footprint = isPacked ? command.count : (command.count + 7) & ~3
            guard length + headers + footprint <= room - RunWriter.reserveBytes(for: envelope) else {
                close(port)
                continue
            }
            guard claim(buffer, port) else { continue }
            var target = port.pool.payload(buffer) + length
            if isPacked {
                target.copyMemory(from: command.baseAddress!, byteCount: command.count)
                state |= OpenWord.packed
            } else {
                if headers > 0 {
                    PackedCommands.unpack(port.pool.payload(buffer), count: count, stride: length / count)
                    target += headers
                    state &= ~OpenWord.packed
                }
                // The padding first: it lies in the last word, which the command may partly cover.
                if footprint > 4 { target.storeBytes(of: 0, toByteOffset: footprint - 4, as: UInt32.self) }
                target.storeBytes(of: UInt32(command.count).littleEndian, as: UInt32.self)
                if let base = command.baseAddress { (target + 4).copyMemory(from: base, byteCount: command.count) }
            }
            publish(1, footprint: headers + footprint, envelope, in: buffer, port)
            return true
        }
    }

    /// Returns how many commands were copied; `nil` where they need headers.
    @inline(__always)
    private mutating func appendPacked(
        _ commands: UnsafeRawBufferPointer, each length: Int, _ envelope: Envelope?, to port: ClientPort
    ) -> Int? {
        appendPacked(bytes: commands.count, each: length, envelope, to: port) {
            $0.baseAddress!.copyMemory(from: commands.baseAddress!, byteCount: $0.count)
        }
    }

    @inline(__always) private mutating func appendPacked(
        bytes: Int, each length: Int, _ envelope: Envelope?, to port: ClientPort,
        _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) -> Int? {
        guard PackedCommands.stride(length) == length else { return nil }
        let reserve = RunWriter.reserveBytes(for: envelope)
        while true {
            guard let buffer = open ?? takeBuffer(port, commandBytes: length) else { return 0 }
            let used = OpenWord.length(state)
            guard used == 0 || state & OpenWord.packed != 0 && stride == length else { return nil }
            let count = min(bytes, room - reserve - used) / length
            guard count > 0 else {
                close(port)
                continue
            }
            guard claim(buffer, port) else { continue }
            fill(UnsafeMutableRawBufferPointer(start: port.pool.payload(buffer) + used, count: count * length))
            stride = length
            state |= OpenWord.packed
            publish(count, footprint: count * length, envelope, in: buffer, port)
            // A full buffer does not wait for the next command.
            if room - reserve - OpenWord.length(state) < length { close(port) }
            return count
        }
    }

    /// The command gets a buffer of its own, which the reactor never finds open with something in it.
    @inline(never)
    private mutating func appendLarge(_ command: UnsafeRawBufferPointer, _ envelope: Envelope, to port: ClientPort)
        -> Bool
    {
        close(port)
        guard let buffer = takeBuffer(port, commandBytes: command.count) else { return false }
        LargeCommand(command, envelope).store(in: port.pool.payload(buffer))
        state |= OpenWord.large | OpenWord.sealed | (envelope.hasLocalDeadline ? OpenWord.localDeadlines : 0)
        state += OpenWord.commands(1, footprint: 0)
        trm_store_release_u64(port.word(buffer), state)
        open = nil
        handOver(buffer, port)
        return true
    }

    /// Ends the claim, and shows the reactor the commands that were copied under it.
    @inline(__always)
    private mutating func publish(
        _ count: Int, footprint: Int, _ envelope: Envelope?, in buffer: UInt32, _ port: ClientPort
    ) {
        let first = OpenWord.count(state)
        if let envelope {
            table.add(envelope, first: first, count: count, end: port.pool.payload(buffer) + port.pool.payloadBytes)
            room = fullBytes - table.byteCount
            state |= Self.marks(of: envelope)
        }
        state += OpenWord.commands(count, footprint: footprint)
        trm_store_release_u64(port.word(buffer), state)
        // Of a buffer that it has seen the reactor knows when to take it; a full one is told of when it is closed.
        if first == 0 { port.announce() }
    }

    /// Keeps the reactor from sealing the open buffer until its word is written again. False when the reactor has sealed it already: what was
    /// to go into it goes into the next one.
    private mutating func claim(_ buffer: UInt32, _ port: ClientPort) -> Bool {
        var expected = state
        let isMine = trm_cas_u64(port.word(buffer), &expected, state | OpenWord.claimed)
        if !isMine { open = nil }
        return isMine
    }

    private mutating func takeBuffer(_ port: ClientPort, commandBytes: Int) -> UInt32? {
        for place in 0..<ClientPort.buffers where trm_load_relaxed_u64(port.ready + place) != 0 {
            let next = trm_exchange_u64(port.ready + place, 0)
            guard next != 0 else { continue }
            let buffer = UInt32(next) - 1
            state = trm_load_acquire_u64(port.word(buffer))
            uses += 1
            trm_store_release_u64(port.current, uses << 32 | next)
            fullBytes = port.pool.fullPayloadBytes(commandBytes: commandBytes)
            (open, room, table) = (buffer, fullBytes, RunWriter())
            return buffer
        }
        return nil
    }

    /// Hands the open buffer over, unless the reactor took it already.
    mutating func close(_ port: ClientPort) {
        guard let buffer = open.take() else { return }
        var expected = state
        if trm_cas_u64(port.word(buffer), &expected, state | OpenWord.sealed) { handOver(buffer, port) }
    }
    private func handOver(_ buffer: UInt32, _ port: ClientPort) {
        var value = UInt64(buffer)
        let pushed = trm_spsc_try_push(port.full, &value)
        precondition(pushed, "more full buffers than were lent")
        port.announce(closed: 1)
    }
}
