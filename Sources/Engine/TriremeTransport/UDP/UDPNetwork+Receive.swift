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
    /// The sender's address.
    var source: IPAddress
    /// When the kernel took it from the device, in nanoseconds since 1970; 0 where nobody asked.
    var arrivedAt: UInt64
    /// What is left of the datagram that was begun.
    var datagramRest = 0

    init(_ datagram: trm_received, at payload: UnsafeMutableRawPointer, role: Sockets.Role, number: Int) {
        (self.role, self.number, self.payload, rest) = (role, number, payload, Int(datagram.payload_bytes))
        segmentBytes = datagram.segment_bytes > 0 ? Int(datagram.segment_bytes) : max(rest, 1)
        (source, arrivedAt) = (IPAddress(datagram.source_address), datagram.arrival_nanoseconds)
    }

    /// What is left of the datagram that was begun, or else the next one.
    var datagram: UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(start: payload, count: datagramRest > 0 ? datagramRest : min(segmentBytes, rest))
    }

    /// The bytes of the datagrams behind the next one; 0 in the middle of a datagram.
    var joinedBytes: Int { datagramRest > 0 ? 0 : max(0, rest - segmentBytes) }

    /// Moves past the first `count` bytes of ``datagram``, or past whole datagrams.
    @inline(__always) mutating func pass(_ count: Int) {
        datagramRest = max(0, datagram.count - count)
        payload += count
        rest -= count
    }
}

extension UDPNetwork {
    public mutating func next() -> Arrival? { next { _ in true } }

    /// For a sender that is not trusted. Each message counts, also one that the transport answers or drops by itself, and each fragment of a run.
    package mutating func next(messagesLeft: inout Int) -> Arrival? {
        next { messages in
            messagesLeft -= messages
            return messagesLeft >= 0
        }
    }

    @inline(__always)
    private mutating func next(while goesOn: (_ messages: Int) -> Bool) -> Arrival? {
        if let token = sent.pop() { return .sent(token: token) }
        while true {
            while let open = current, open.rest > 0 {
                guard goesOn(1) else { return nil }
                let fragments = counters.fragmentsReceived
                let arrival = judge(open)
                if counters.fragmentsReceived > fragments + 1 {
                    _ = goesOn(Int(counters.fragmentsReceived - fragments) - 1)
                }
                if let arrival { return arrival }
            }
            if let done = current, done.number >= 0 { recycle(done.role, done.number) }
            current = nil
            if let buffer = received.pop() {
                open(buffer)
            } else {
                guard let sends = packetSends, let token = endReceiving(sends.transport) else { return nil }
                return .sent(token: token)
            }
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
        let open = OpenBuffer(datagram, at: payload, role: role, number: number)
        current = open
        if open.rest == 0 { counters[.length] &+= 1 }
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
    private mutating func judge(_ open: OpenBuffer) -> Arrival? {
        let isFirst = open.datagramRest == 0
        if isFirst, open.role == .unicast { counters.unicastDatagramsReceived &+= 1 }
        // A batch is handed up where it is only if it begins its buffer. Members send it so, but anybody can join recorded messages.
        let isProvided = isFirst && open.role == .data && !pieces && open.number >= 0
        // Nearly all buffers are the kernel's here: the one that brought a slice serves to put the frame together.
        let spare =
            isProvided && free.count == 0
            ? ProvidedBuffer(number: UInt32(open.number), address: provided[open.number]!) : nil
        let (message, count) = framing.receive(
            open.datagram, joinedBytes: open.joinedBytes, from: open.source, free: &free, spare: spare,
            counters: &counters)
        current!.pass(count)
        packetSends?.transport.note(message, arrivedAt: open.arrivedAt)
        switch message {
        case .unknownSender(let sender, let membership):
            if isFirst {
                strangers.heard(Stranger(address: open.source, member: sender), now: now)
                counters[.address] &+= 1
            }
            guard let membership, isOwnMembership(membership, from: sender, source: open.source) else { return nil }
            return .control(.members, from: sender, body: membership)
        case .refused(let reason, let sender):
            refuse(reason, sender: sender, open)
            return nil
        case .greeting(let answer):
            counters.controlDatagramsReceived &+= 1
            counters.controlBytesReceived &+= UInt64(count)
            counters.probesReceived &+= 1
            if let answer { send(answer, to: open.source) }
            return nil
        case .control(let kind, let from, let body):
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
            guard kind.rawValue < DatagramKind.status.rawValue else { return .control(kind, from: from, body: body) }
            if others & 1 << UInt16(from.rawValue) != 0 { answer(kind, body, from, messageBytes: count) }
            watchAt = min(watchAt, pathDeadline)
            return nil
        case .batch(let batch):
            addresses.heard(batch.from, from: open.source)
            counters.batchDatagramsReceived &+= 1
            counters.batchBytesReceived &+= UInt64(count)

            if isProvided {
                keepRest()
                return hand(up: ProvidedBuffer(number: UInt32(open.number), address: open.payload), batch)
            }
            guard let buffer = free.pop() else {
                counters[.noBuffer] &+= 1
                return nil
            }
            counters.batchesCopied &+= 1
            buffer.address.copyMemory(from: open.payload, byteCount: count)
            return hand(up: buffer, batch)
        case .fragment(let from, let whole, let run):
            addresses.heard(from, from: open.source)
            counters.batchDatagramsReceived &+= UInt64(run.packets)
            counters.batchBytesReceived &+= UInt64(count)
            counters.fragmentsReceived &+= UInt64(run.packets)
            if open.role == .unicast { counters.unicastDatagramsReceived &+= UInt64(run.packets - 1) }
            // The spare buffer was taken, and must not go back to the kernel.
            if spare != nil { current = nil }
            guard let (batch, buffer) = whole else { return nil }

            return hand(up: buffer, batch)
        }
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

    private mutating func refuse(_ reason: Refusal, sender: ReplicaID?, _ open: OpenBuffer) {
        // What it multicasts for whoever shares its name (``announceName``) comes back to itself, too.
        if reason == .sender, sender == options.origin.me { return }
        if let sender, sender.index < Limits.members, address(of: sender) == open.source {
            if reason == .cluster { otherClusterAt[sender.index] = now }
            if reason == .history { otherHistoryAt[sender.index] = now }
            let header = UnsafeRawBufferPointer(open.datagram)
            keyTroubles.note(reason, secret: EncryptedMessage.secret(of: header.bytes), of: sender, now: now)
        }
        counters[reason] &+= 1
    }

    private mutating func hand(up buffer: ProvidedBuffer, _ batch: Framing.Batch) -> Arrival {
        provided[Int(buffer.number)] = nil
        return .batch(batch.descriptor, from: batch.from, buffer: buffer.number, frame: buffer.address)
    }

    private mutating func answer(
        _ kind: DatagramKind, _ body: UnsafeRawBufferPointer, _ from: ReplicaID, messageBytes: Int
    ) {
        if kind == .receipt || kind == .slowLinks {
            packetSends?.transport.take(kind, body, from: from, counters: &counters)
        } else if kind == .probe, let probe = Probe(reading: body.bytes) {
            counters.probesReceived &+= 1
            probes.received(probe, from: from, now: now)
            if probe.answersPaths, asksPaths { paths.met(from, boot: probe.boot, now: now) }
            // A member that has gone back to the first release answers no questions, so its path would look narrow.
            if !probe.answersPaths { paths.keepOnly(~(1 << UInt16(from.rawValue))) }
        } else if kind == .probeReply, let reply = ProbeReply(reading: body.bytes) {
            probes.received(reply, from: from, now: now)
            if reply.boot == probes.boot {
                peerSockets.noteReply(of: from, unicastProbe: reply.heard[Int(ProbeWay.unicast.rawValue)], now: now)
                // Multicast arrives and this socket's flow does not, so the member misses its receipts. Another port may take another link.
                // Members that join no groups never say that, unless they lie.
                if packets != nil, reply.lacksUnicast, options.joinedLanes != 0 { renewSocket(.control, to: from) }
            }
        } else if kind == .pathQuestion, let question = PathQuestion(reading: body.bytes),
            messageBytes >= question.datagramBytes(ipBytes: options.ipBytes)
        {
            paths.noteQuestion(from: from)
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
