// A member's framing with a key ring, driven by hand and without sockets.
#if Encryption
    import TriremeCore
    import TriremeEncryption
    import TriremeTransport

    func secret(_ number: UInt16, fill: UInt8? = nil, cipher: Cipher = .aes) -> Secret {
        Secret(number: number, cipher: cipher, bytes: Array(repeating: fill ?? UInt8(number), count: 32))
    }

    /// A ring with the salts of a real key file.
    func keyRing(_ secrets: [Secret], isRequired: Bool = true) -> KeyRing {
        KeyFile(secrets).ring(isRequired: isRequired)
    }

    final class EncryptingMember {
        enum Result: Equatable {
            case control([UInt8])
            case batch([UInt8])
            case part, greeting, unknownSender
            case refused(Refusal)
        }
        let id: Int
        let ring: KeyRing
        var framing: Framing
        /// The answer to the last greeting.
        var answer: [UInt8]?
        var free = BufferStack(capacity: 1)
        var counters = TransportCounters()
        let memory = UnsafeMutableRawPointer.allocate(byteCount: EncryptedFrame.bytesMaximum + 65_536, alignment: 64)

        init(
            _ id: Int, _ ring: KeyRing = keyRing([secret(1)]), mtuBytes: Int = 1_500, firstCounter: UInt64 = 0,
            group: UInt16 = 7, cluster: DatagramCluster = Loopback.cluster, at address: IPAddress? = nil
        ) {
            self.id = id
            self.ring = ring
            let origin = DatagramOrigin(cluster: cluster, group: group, me: ReplicaID(id))
            var addresses = MemberAddresses()
            for member in 0..<3 { addresses.set(Self.address(member), of: ReplicaID(member)) }
            framing = Framing(
                origin: origin, members: 0b111, addresses: addresses,
                plan: FragmentPlan(mtuBytes: mtuBytes, segmentationOffload: false))
            framing.encryption = DatagramEncryption(
                ring, origin: origin, address: address ?? Self.address(id), members: 0b111, firstCounter: firstCounter)
            free.push(ProvidedBuffer(number: 0, address: memory + EncryptedFrame.bytesMaximum))
        }
        deinit { memory.deallocate() }

        static func address(_ member: Int) -> IPAddress { IPAddress(v4: 0x0A00_0001).advanced(by: member) }
        var inUse: UInt16 { framing.encryption!.keys(of: ReplicaID(id)).inUse }
        private func written(_ count: Int) -> [UInt8] { Array(UnsafeRawBufferPointer(start: memory, count: count)) }

        func control(_ body: [UInt8] = [1, 2, 3], kind: DatagramKind = .status, for recipients: UInt16 = .max)
            -> [UInt8]
        {
            body.withUnsafeBytes { framing.write(kind, $0, for: recipients, to: memory) }
            return written(framing.controlHeaderBytes + body.count)
        }

        func datagrams(_ batch: TestBatch) -> [[UInt8]] {
            var header = [UInt8](repeating: 0, count: Limits.headerBytes)
            framing.write(batch.descriptor, to: &header)
            let frame = framing.encrypt(
                batch.descriptor, header: header, payload: batch.pointer, for: .max, into: memory)
            var (offset, all) = (0, [[UInt8]]())
            while offset < frame.bytes.count {
                _ = frame.cut(offset: &offset) { all.append(Array(UnsafeRawBufferPointer(start: $0, count: $1))) }
            }
            return all
        }

        func greetings(now: UInt64) -> [(to: Int, datagram: [UInt8])] {
            var all: [(Int, [UInt8])] = []
            while let due = framing.encryption!.greetingDue(now: now) {
                all.append((due.member.index, written(framing.write(due, to: memory))))
            }
            return all
        }

        @discardableResult func receive(_ datagram: [UInt8], from source: IPAddress? = nil) -> Result {
            var copy = datagram
            answer = nil
            return copy.withUnsafeMutableBytes { bytes in
                let source =
                    source
                    ?? (datagram[26] == 0
                        ? Self.address(Int(datagram[6])) : IPAddress(v4: datagram.span.bytes.word32(36)))
                switch framing.receive(bytes, from: source, free: &free, counters: &counters).message {
                case .control(_, _, let body): return .control(Array(body))
                case .batch(let batch): return .batch(Array(bytes[Limits.headerBytes..<batch.frameBytes]))
                case .fragment(_, let (batch, buffer)?, _):
                    free.push(buffer)
                    return .batch(
                        Array(
                            UnsafeRawBufferPointer(start: buffer.address, count: batch.frameBytes).dropFirst(
                                Limits.headerBytes)))
                case .fragment: return .part
                case .greeting(let due):
                    answer = due.map { written(framing.write($0, to: memory)) }
                    return .greeting
                case .unknownSender: return .unknownSender
                case .refused(let reason, _): return .refused(reason)
                }
            }
        }
    }

    /// Lets the members greet and answer each other. Returns what crossed the wire.
    @discardableResult func meet(_ members: [EncryptingMember], milliseconds: UInt64 = 0) -> [[UInt8]] {
        var (waiting, recorded) = (members.flatMap { $0.greetings(now: 1 + milliseconds * 1_000_000) }, [[UInt8]]())
        while !waiting.isEmpty, recorded.count < 1_000 {
            let (to, datagram) = waiting.removeFirst()
            recorded.append(datagram)
            guard let receiver = members.first(where: { $0.id == to }) else { continue }
            receiver.receive(datagram)
            if let answer = receiver.answer { waiting.append((Int(datagram[6]), answer)) }
        }
        return recorded
    }
#endif
