// The way in: from a filled buffer to what the engine sees. A batch in a datagram of its own is not copied.
import CTrireme
import TriremeCore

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
        if let token = outbound.takeToken() { return .sent(token: token) }
        while true {
            while let open = inbound.current, open.rest > 0 {
                guard goesOn(1) else { return nil }
                let fragments = counters.fragmentsReceived
                let arrival = judge(open)
                if counters.fragmentsReceived > fragments + 1 {
                    _ = goesOn(Int(counters.fragmentsReceived - fragments) - 1)
                }
                if let arrival { return arrival }
            }
            guard !inbound.advance(counters: &counters) else { continue }
            guard let sends = packetSends, let token = endReceiving(sends.transport) else { return nil }
            return .sent(token: token)
        }
    }

    /// Verifies one message, counts its datagram, and makes of it what the engine gets, if anything.
    private mutating func judge(_ open: OpenBuffer) -> Arrival? {
        let isFirst = open.datagramRest == 0
        if isFirst, open.role == .unicast { counters.unicastDatagramsReceived &+= 1 }
        let (message, count, isProvided) = inbound.read(open, by: &framing, counters: &counters)
        packetSends?.transport.note(message, arrivedAt: open.arrivedAt)
        switch message {
        case .unknownSender(let sender, let membership):
            if isFirst {
                senders.note(Stranger(address: open.source, member: sender), now: now)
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
            if addresses.isSought(from) { move(from, to: open.source) }
            peerSockets.heard(from, now: now)
            if !options.unicastOnly { paths.heard(from, on: open.role, now: now) }
            if isFirst { counters.controlDatagramsReceived &+= 1 }
            counters.controlBytesReceived &+= UInt64(count)
            guard kind.rawValue < DatagramKind.status.rawValue else { return .control(kind, from: from, body: body) }
            if others & 1 << UInt16(from.rawValue) != 0 { answer(kind, body, from, messageBytes: count) }
            paths.watchWhenDue()
            return nil
        case .batch(let batch):
            addresses.heard(batch.from, from: open.source)
            counters.batchDatagramsReceived &+= 1
            counters.batchBytesReceived &+= UInt64(count)

            if isProvided {
                inbound.keepRest(counters: &counters)
                return hand(up: ProvidedBuffer(number: UInt32(open.number), address: open.payload), batch)
            }
            guard let buffer = inbound.takeFree() else {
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
            guard let (batch, buffer) = whole else { return nil }

            return hand(up: buffer, batch)
        }
    }

    private mutating func refuse(_ reason: Refusal, sender: ReplicaID?, _ open: OpenBuffer) {
        // What it multicasts for whoever shares its name (``announceName``) comes back to itself, too.
        if reason == .sender, sender == options.origin.me { return }
        if let sender, sender.index < Limits.members, address(of: sender) == open.source {
            let secret = EncryptedMessage.secret(of: UnsafeRawBufferPointer(open.datagram).bytes)
            senders.note(reason, secret: secret, of: sender, now: now)
        }
        counters[reason] &+= 1
    }

    private func hand(up buffer: ProvidedBuffer, _ batch: Framing.Batch) -> Arrival {
        inbound.handOver(buffer.number)
        return .batch(batch.descriptor, from: batch.from, buffer: buffer.number, frame: buffer.address)
    }

    private mutating func answer(
        _ kind: DatagramKind, _ body: UnsafeRawBufferPointer, _ from: ReplicaID, messageBytes: Int
    ) {
        if kind == .receipt || kind == .slowLinks {
            packetSends?.transport.take(kind, body, from: from, counters: &counters)
        } else if kind == .probe, let probe = Probe(reading: body.bytes) {
            counters.probesReceived &+= 1
            paths.take(probe, from: from, now: now)
        } else if kind == .probeReply, let reply = ProbeReply(reading: body.bytes) {
            paths.take(reply, from: from, now: now)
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
            paths.take(answer, from: from, now: now)
        } else if kind == .introduction {
            senders.note(introduction: body, of: from)
        } else {
            counters[.malformed] &+= 1
        }
    }
}
