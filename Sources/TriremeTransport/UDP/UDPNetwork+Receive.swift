// The way in: from a filled buffer to what the engine sees. A batch in a datagram of its own is not copied.
import CTrireme
import TriremeCore

/// One completed receive.
struct ReceivedBuffer: BitwiseCopyable {
    /// ``Sockets/Role``.
    var role: UInt8
    var number: UInt16
    var bytes: Int32
}

/// A received buffer that is being taken apart: one datagram, or several of `segmentBytes` that the kernel joined.
struct OpenBuffer {
    var role: Sockets.Role
    /// Negative for memory of the network's own.
    var number: Int
    var payload: UnsafeMutableRawPointer
    var rest: Int
    var segmentBytes: Int
    /// The sender's IPv4 address, in host byte order.
    var source: UInt32
    /// When the kernel took it from the device, in nanoseconds since 1970; 0 where nobody asked.
    var arrivedAt: UInt64
    /// What is left of the datagram that was begun.
    var datagramRest = 0

    /// The next message, which is all of a datagram or one of several in it.
    mutating func next() -> (bytes: UnsafeMutableRawPointer, count: Int, isFirst: Bool) {
        let isFirst = datagramRest == 0
        if isFirst { datagramRest = min(segmentBytes, rest) }
        let count = DatagramHeader.messageBytes(UnsafeRawBufferPointer(start: payload, count: datagramRest).bytes)
        defer { pass(count) }
        return (payload, count, isFirst)
    }
    /// Gives up the datagram that was begun: where the next message starts is not known.
    mutating func leaveDatagram() { pass(datagramRest) }

    private mutating func pass(_ count: Int) {
        payload += count
        rest -= count
        datagramRest -= count
    }
}

extension UDPNetwork {
    public mutating func next() -> Arrival? {
        if let token = sent.pop() { return .sent(token: token) }
        while true {
            while let open = current, open.rest > 0 {
                let (bytes, count, isFirst) = current!.next()
                if let arrival = judge(bytes, count, isFirst: isFirst, open) { return arrival }
            }
            if let done = current, done.number >= 0 { recycle(done.role, done.number) }
            current = nil
            guard let buffer = received.pop() else { return nil }
            open(buffer)
        }
    }

    /// Takes a completed receive as ``current``, or gives its buffer back.
    private mutating func open(_ buffer: ReceivedBuffer) {
        let role = Sockets.Role(rawValue: Int(buffer.role))!
        let number = Int(buffer.number)
        let address: UnsafeMutableRawPointer
        let shape: UInt32
        switch role {
        case .control: (address, shape) = (controlRing.address(of: number), controlRing.shape)
        case .unicast: (address, shape) = (unicastRing.address(of: number), unicastRing.shape)
        case .data, .transmit:
            address = pieces ? dataRing.address(of: number) : provided[number]! - dataRing.prefixBytes
            shape = dataRing.shape
        }
        var datagram = trm_received()
        guard buffer.bytes >= 0, trm_receive_parse(address, UInt32(buffer.bytes), shape, &datagram) == 0,
            !datagram.truncated, let payload = datagram.payload
        else {
            counters[.length] &+= 1
            return recycle(role, number)
        }
        let count = Int(datagram.payload_bytes)
        let segment = Int(datagram.segment_bytes)
        current = OpenBuffer(
            role: role, number: number, payload: payload, rest: count,
            segmentBytes: segment > 0 ? segment : max(count, 1), source: datagram.source_address,
            arrivedAt: datagram.arrival_nanoseconds)
        if count == 0 { counters[.length] &+= 1 }
    }

    private mutating func recycle(_ role: Sockets.Role, _ number: Int) {
        switch role {
        case .control: controlRing.recycle(number)
        case .unicast: unicastRing.recycle(number)
        case .data, .transmit:
            if pieces { dataRing.recycle(number) } else { giveToKernel(number, provided[number]!) }
        }
    }

    /// Verifies one message, counts its datagram, and makes of it what the engine gets, if anything.
    private mutating func judge(
        _ bytes: UnsafeMutableRawPointer, _ count: Int, isFirst: Bool, _ open: OpenBuffer
    ) -> Arrival? {
        if isFirst, open.role == .unicast { counters.unicastDatagramsReceived &+= 1 }
        let datagram = UnsafeRawBufferPointer(start: bytes, count: count)
        switch verifier.verify(bytes, count: count, from: open.source) {
        case .refused(.address):
            if isFirst { refuse(datagram, .address, from: open.source) }
            return membership(in: bytes, count, source: open.source)
        case .refused(let reason):
            refuse(datagram, reason, from: open.source)
            current?.leaveDatagram()
            return nil
        case .control(let kind, let from, let bodyBytes):
            addresses.heard(from, from: open.source)
            if sought & 1 << UInt16(from.rawValue) != 0 { move(from, to: open.source) }
            peerSockets.heard(from, now: now)
            if !options.unicastOnly {
                // What follows a batch says nothing about the control messages' own group.
                if open.role == .control {
                    hearing.heard(from, now: now)
                } else if open.role == .unicast, hearing.heardOtherwise(from, now: now), !isLate {
                    // The next probe names it.
                    probes.hurry(now: now)
                    watchAt = now
                }
                watchAt = min(watchAt, hearing.deadline)
            }
            if isFirst { counters.controlDatagramsReceived &+= 1 }
            counters.controlBytesReceived &+= UInt64(count)
            let body = UnsafeRawBufferPointer(start: bytes + Limits.datagramHeaderBytes, count: bodyBytes)
            guard kind.rawValue < DatagramKind.status.rawValue else { return .control(kind, from: from, body: body) }
            answer(kind, body, from)
            watchAt = min(watchAt, pathDeadline)
            return nil
        case .batch(let batch, let from):
            addresses.heard(from, from: open.source)
            counters.batchDatagramsReceived &+= 1
            counters.batchBytesReceived &+= UInt64(count)
            noteArrival(datagram, from, open.arrivedAt)
            if open.role == .data, !pieces {
                keepRest()
                provided[open.number] = nil
                return .batch(batch, from: from, buffer: UInt32(open.number), frame: bytes)
            }
            guard let buffer = free.pop() else {
                counters[.noBuffer] &+= 1
                return nil
            }
            counters.batchesCopied &+= 1
            buffer.address.copyMemory(from: bytes, byteCount: count)
            return hand(up: buffer, batch, from)
        case .fragment(let fragment, let from):
            addresses.heard(from, from: open.source)
            counters.batchDatagramsReceived &+= 1
            counters.batchBytesReceived &+= UInt64(count)
            counters.fragmentsReceived &+= 1
            if open.role == .data, !pieces, free.count == 0 {
                // Nearly all buffers are the kernel's here: the one that brought the slice serves to put the frame together.
                current = nil
                free.push(ProvidedBuffer(number: UInt32(open.number), address: provided[open.number]!))
            }
            return assemble(fragment, bytes + WireFormat.fragmentHeaderBytes, open.arrivedAt)
        }
    }

    /// The only message that is taken from an unknown address.
    private func membership(in bytes: UnsafeMutableRawPointer, _ count: Int, source: UInt32) -> Arrival? {
        guard count <= Limits.datagramHeaderBytes + Limits.controlBodyBytes,
            case .control(.members, let from, let bodyBytes) = verifier.verify(bytes, count: count)
        else { return nil }
        let body = UnsafeRawBufferPointer(start: bytes + Limits.datagramHeaderBytes, count: bodyBytes)
        return isOwnMembership(body, from: from, source: source) ? .control(.members, from: from, body: body) : nil
    }

    /// What follows a batch is copied, since the engine takes the buffer.
    private mutating func keepRest() {
        let rest = current!.rest
        if rest > Self.sharedBytes { counters[.length] &+= 1 }
        guard rest > 0, rest <= Self.sharedBytes else {
            current = nil
            return
        }
        behindBatch.copyMemory(from: current!.payload, byteCount: rest)
        current!.payload = behindBatch
        current!.number = -1
    }

    /// Counts a refusal. Of a stranger only its address and the name that it uses are remembered.
    private mutating func refuse(_ datagram: UnsafeRawBufferPointer, _ reason: Refusal, from source: UInt32) {
        if reason == .address || reason == .sender {
            let sender = DatagramHeader.sender(datagram.bytes)
            // What it multicasts for whoever shares its name (``announceName``) comes back to itself, too.
            if reason == .sender, sender == options.origin.me.rawValue { return }
            if reason == .address {
                strangers.heard(Stranger(address: source, member: ReplicaID(sender)), now: now)
            }
        }
        if reason == .cluster, case let sender = DatagramHeader.sender(datagram.bytes), sender < Limits.members,
            address(of: ReplicaID(sender)) == source
        {
            otherClusterAt[Int(sender)] = now
        }
        counters[reason] &+= 1
    }

    private mutating func noteArrival(_ frame: UnsafeRawBufferPointer, _ from: ReplicaID, _ arrivedAt: UInt64) {
        guard paces else { return }
        advisor.arrived(
            from: from, bytes: frame.count, sentAt: BatchHeader.sentAt(frame.bytes), arrivedAt: arrivedAt, now: now)
    }

    private mutating func assemble(
        _ fragment: FragmentHeader, _ slice: UnsafeMutableRawPointer, _ arrivedAt: UInt64
    ) -> Arrival? {
        guard let (buffer, frameBytes) = assembler.accept(fragment, slice: slice, free: &free, counters: &counters)
        else { return nil }
        switch verifier.verify(buffer.address, count: frameBytes) {
        case .batch(let batch, let from)
        where batch.lane == fragment.lane && batch.generation == fragment.generation
            && batch.sequence == fragment.sequence:
            counters.batchesCopied &+= 1
            noteArrival(UnsafeRawBufferPointer(start: buffer.address, count: frameBytes), from, arrivedAt)
            return hand(up: buffer, batch, from)
        case .refused(let reason):
            counters[reason] &+= 1
        default:
            counters.contradictingFragments &+= 1
        }
        free.push(buffer)
        return nil
    }

    private mutating func hand(up buffer: ProvidedBuffer, _ batch: BatchDescriptor, _ from: ReplicaID) -> Arrival {
        provided[Int(buffer.number)] = nil
        return .batch(batch, from: from, buffer: buffer.number, frame: buffer.address)
    }

    private mutating func answer(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, _ from: ReplicaID) {
        if kind == .probe, let probe = Probe(reading: body.bytes) {
            counters.probesReceived &+= 1
            probes.received(probe, from: from, now: now)
            if probe.answersPaths, asksPaths { paths.met(from, boot: probe.boot, now: now) }
        } else if kind == .probeReply, let reply = ProbeReply(reading: body.bytes) {
            probes.received(reply, from: from, now: now)
            if reply.boot == probes.boot {
                peerSockets.noteReply(of: from, unicastProbe: reply.heard[Int(ProbeWay.unicast.rawValue)], now: now)
            }
        } else if kind == .rateAdvice, let advice = RateAdvice(reading: body.bytes) {
            pacer.advised(advice.rates[options.origin.me.index], by: from, now: now)
        } else if kind == .pathQuestion, body.count >= PathQuestion.bytes {
            send(.pathAnswer, UnsafeRawBufferPointer(rebasing: body[..<PathQuestion.bytes]), to: from)
        } else if kind == .pathAnswer, let answer = PathQuestion(reading: body.bytes) {
            paths.received(answer, boot: probes.boot, from: from, now: now)
        } else if kind == .introduction {
            if !introductions[from.index].elementsEqual(body) { introductions[from.index] = Array(body) }
        } else {
            counters[.malformed] &+= 1
        }
    }
}
