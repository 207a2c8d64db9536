// Between messages and the bytes of datagrams, in both directions: headers, checksums, fragments and encryption. It has no socket and
// no clock, so the UDP network and the simulator run the same code. Owned by the thread that owns the network.
import TriremeCore

/// A message leaves through `write`; a batch is then ``cut(_:header:payload:offset:fragmentHeaders:append:)`` once for each
/// destination. Everything arrives through ``receive(_:joinedBytes:from:free:spare:counters:)``.
///
/// All memory is the caller's, and nothing is allocated after `init`. A batch's payload is copied only to assemble it.
public struct Framing: ~Copyable {
    /// A batch whose header and payload were verified.
    public struct Batch {
        public let descriptor: BatchDescriptor
        public let from: ReplicaID
        public let tag: PacketTag?
        public var frameBytes: Int { Limits.headerBytes + Int(descriptor.payloadBytes) }

        fileprivate init(_ descriptor: BatchDescriptor, from: ReplicaID, header: RawSpan) {
            (self.descriptor, self.from) = (descriptor, from)
            tag = header.byte(4) < BatchHeader.tagLevel ? nil : PacketTag(word: header.word32(72))
        }
    }

    public enum Message {
        /// `body` points into the datagram.
        case control(DatagramKind, from: ReplicaID, body: UnsafeRawBufferPointer)
        /// Its frame is at the start of the bytes that were passed in.
        case batch(Batch)
        /// One fragment, or several in a row. Those that complete a batch carry it, and the buffer then belongs to the caller.
        case fragment(from: ReplicaID, completes: (batch: Batch, buffer: ProvidedBuffer)?, run: FragmentRun)
        /// It concerns the encryption alone. The caller sends the answer to where the greeting came from.
        case greeting(answer: DueGreeting?)
        /// Names a member, but does not come from its address. Only an intact membership is passed on, since it may
        /// prove that the member has moved.
        case unknownSender(claims: ReplicaID, membership: UnsafeRawBufferPointer?)
        /// `claims` is not verified and may be out of range; nil if the datagram is shorter than a header.
        case refused(Refusal, claims: ReplicaID?)
    }

    /// How batches are cut from now on. It may change in the middle of a batch, since slices of any plans fit together.
    public var plan: FragmentPlan
    /// Nil: this replica has no key. Set it before the first message.
    package var encryption: DatagramEncryption?
    private var origin: DatagramOrigin
    private var verifier: DatagramVerifier
    private var assembler: FragmentAssembler

    /// - Parameters:
    ///   - members: bit i is set if replica i is a member.
    ///   - awaitsRepeats: whether senders repeat single packets, so that a whole window of batches may be incomplete.
    public init(
        origin: DatagramOrigin, members: UInt16, addresses: MemberAddresses, plan: FragmentPlan,
        awaitsRepeats: Bool = false
    ) {
        assembler = awaitsRepeats ? FragmentAssembler(slotsPerLane: HeldFrames.keptMaximum) : FragmentAssembler()
        self.origin = origin
        self.plan = plan
        verifier = DatagramVerifier(
            origin: origin, members: members, batchBytes: Limits.batchBytesMaximum, addresses: addresses)
    }

    /// See ``Network/history``.
    public var history: UInt64? {
        get { verifier.history }
        set {
            verifier.history = newValue
            origin.cluster = verifier.expected
        }
    }
    /// See ``Network/lastHistory``.
    public private(set) var lastHistory: UInt64 = 0
    /// The addresses from which members' datagrams are accepted.
    public var addresses: MemberAddresses {
        get { verifier.addresses }
        set { verifier.addresses = newValue }
    }

    /// The seats whose datagrams and lanes are accepted, one bit each.
    public var seats: UInt16 {
        get { verifier.members }
        set { verifier.members = newValue }
    }

    // MARK: The way out

    /// Writes a control message: ``Limits/datagramHeaderBytes``, then `body`, which may already be in its place.
    ///
    /// - Parameter padding: counts as the end of the body but is not copied: the caller sends it from where it is.
    public func write(
        _ kind: DatagramKind, _ body: UnsafeRawBufferPointer, to bytes: UnsafeMutableRawPointer,
        padding: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    ) {
        DatagramHeader.write(to: bytes, kind, from: origin, lane: origin.me, payloadBytes: body.count + padding.count)
        if let base = body.baseAddress {
            (bytes + Limits.datagramHeaderBytes).copyMemory(from: base, byteCount: body.count)
        }
        DatagramHeader.seal(
            bytes, count: Limits.datagramHeaderBytes + body.count, then: padding.baseAddress ?? UnsafeRawPointer(bytes),
            padding.count)
    }

    /// Writes a batch's header of ``Limits/headerBytes``. It serves all destinations.
    public func write(_ batch: BatchDescriptor, to header: UnsafeMutableRawPointer) {
        BatchHeader.write(to: header, batch, from: origin)
    }

    /// Describes the next send of a batch as a gather list: the whole frame, or a run of fragments that splits into
    /// datagrams at multiples of ``FragmentPlan/segmentBytes``.
    ///
    /// - Parameters:
    ///   - offset: bytes of the frame that were sent; advanced. The batch is done when it reaches the frame's length.
    ///   - fragmentHeaders: room for the headers of ``FragmentPlan/fragmentsPerSend`` fragments, in use until they are sent.
    ///   - run: gives the fragments their numbers, and says where they end.
    /// - Returns: the bytes that were appended, and the number of fragments: 0 for a whole frame.
    public func cut(
        _ batch: BatchDescriptor, header: UnsafeRawPointer, payload: UnsafeRawPointer, offset: inout Int,
        fragmentHeaders: UnsafeMutableRawPointer, run: PacketRun? = nil, append: (UnsafeRawPointer, Int) -> Void
    ) -> (bytes: Int, fragments: Int) {
        let frameBytes = Limits.headerBytes + Int(batch.payloadBytes)
        let end = run?.range.upperBound ?? frameBytes
        if run?.isWhole ?? plan.fitsWhole(frameBytes: frameBytes) {
            append(header, Limits.headerBytes)
            if batch.payloadBytes > 0 { append(payload, Int(batch.payloadBytes)) }
            offset = frameBytes
            return (frameBytes, 0)
        }
        var bytes = 0
        var fragments = 0
        while offset < end, fragments < plan.fragmentsPerSend {
            let slice = min(plan.sliceBytes, end - offset)
            let prefix = fragmentHeaders + fragments * WireFormat.fragmentHeaderBytes
            writeHeader(
                ofFragment: batch, offset: offset, sliceBytes: slice, tag: run?.tag(ofPacket: fragments), to: prefix)
            append(prefix, WireFormat.fragmentHeaderBytes)
            let ofHeader = max(0, min(Limits.headerBytes - offset, slice))
            if ofHeader > 0 { append(header + offset, ofHeader) }
            if slice > ofHeader { append(payload + (offset + ofHeader - Limits.headerBytes), slice - ofHeader) }
            offset += slice
            fragments += 1
            bytes += WireFormat.fragmentHeaderBytes + slice
        }
        return (bytes, fragments)
    }

    func writeHeader(
        ofFragment batch: BatchDescriptor, offset: Int, sliceBytes: Int, tag: PacketTag?,
        to bytes: UnsafeMutableRawPointer
    ) {
        FragmentHeader(
            lane: batch.lane, generation: batch.generation, sequence: batch.sequence, offset: offset,
            sliceBytes: sliceBytes, frameBytes: Limits.headerBytes + Int(batch.payloadBytes), tag: tag
        ).write(to: bytes, from: origin)
    }

    // MARK: The way in

    /// Verifies and decodes the first message of a datagram. Call it again with the rest until nothing is left.
    ///
    /// - Parameters:
    ///   - datagram: not empty. An encrypted message is decrypted in place. A plain one is changed and restored while checksums are computed.
    ///   - joinedBytes: of further datagrams of the same length, which lie right behind this one. A fragment takes along those that continue it.
    ///   - source: the sender's address.
    ///   - free: buffers to assemble batches in.
    ///   - spare: is pushed onto `free` if, and only if, the result is a fragment. It may hold the datagram itself.
    ///   - counters: get the outcome of assembly, which the result does not show. The caller counts the rest.
    /// - Returns: the message and the bytes that it used. A refusal other than a replay uses all: its length cannot be trusted.
    public mutating func receive(
        _ datagram: UnsafeMutableRawBufferPointer, joinedBytes: Int = 0, from source: IPAddress,
        free: inout BufferStack,
        spare: ProvidedBuffer? = nil, counters: inout TransportCounters
    ) -> (message: Message, bytes: Int) {
        let view = UnsafeRawBufferPointer(datagram)
        guard datagram.count >= Limits.datagramHeaderBytes else {
            return (.refused(.length, claims: nil), datagram.count)
        }
        let isEncrypted = EncryptedMessage.secret(of: view.bytes) != 0
        guard isEncrypted || encryption?.isRequired == true else {
            var result = receivePlain(datagram, from: source, free: &free, spare: spare, counters: &counters)
            guard joinedBytes > 0 else { return result }
            result.bytes += extend(&result.message, &free, &counters) {
                $0.extend(after: datagram, joinedBytes: joinedBytes, into: $1)
            }
            return result
        }
        let sender = ReplicaID(DatagramHeader.sender(view.bytes))
        func refuse(_ reason: Refusal) -> (Message, Int) { (.refused(reason, claims: sender), datagram.count) }
        let header = DatagramHeader(reading: view.bytes)
        if let reason = verifier.refusalOfForm(header) ?? verifier.refusalOfOrigin(header) { return refuse(reason) }
        let isFromItsAddress = addresses.accepts(source, from: sender, at: origin.me)
        guard sender != origin.me || !isFromItsAddress else { return refuse(.sender) }
        guard isEncrypted else { return refuse(.plaintext) }
        guard let encryption else { return refuse(.unknownKey) }
        guard let message = EncryptedMessage(first: datagram) else { return refuse(.length) }
        // Zeros follow a question about the path.
        let whole = header.kind == DatagramKind.pathQuestion.rawValue ? datagram.count : message.count
        guard message.source == source.low else { return refuse(.address) }
        if let reason = encryption.decrypt(message, from: source) {
            // Somebody may have sent a copy of this message alone, ahead of the datagram. What follows it is still new.
            return reason == .replay ? (.refused(reason, claims: sender), whole) : refuse(reason)
        }
        if header.kind == DatagramKind.greeting.rawValue {
            let body = UnsafeRawBufferPointer(
                start: message.bytes + message.count - Int(header.payloadBytes), count: Int(header.payloadBytes))
            guard let greeting = Greeting(reading: body.bytes) else { return refuse(.malformed) }
            return (
                .greeting(
                    answer: encryption.take(greeting, in: message, from: source, isFromItsAddress: isFromItsAddress)),
                datagram.count
            )
        }
        let successors = joinedBytes > 0 && whole == datagram.count ? encryption.successors(of: message) : nil
        var result = receivePlain(message.restore(), from: source, free: &free, spare: spare, counters: &counters)
            .message
        guard let successors else { return (result, whole) }
        let taken = extend(&result, &free, &counters) {
            $0.extend(after: datagram, joinedBytes: joinedBytes, into: $1, decryptingWith: successors)
        }
        return (result, whole + taken)
    }

    /// Lets `take` add further datagrams to a fragment that has left its frame incomplete. Returns their bytes.
    @inline(__always) private mutating func extend(
        _ message: inout Message, _ free: inout BufferStack, _ counters: inout TransportCounters,
        take: (inout FragmentRun, _ vacancy: UnsafeMutableRawBufferPointer) -> Int
    ) -> Int {
        guard case .fragment(let from, nil, var run) = message, let vacancy = assembler.vacancy(after: run.first),
            case let taken = take(&run, vacancy), taken > 0
        else { return 0 }
        let whole = assembler.acceptRest(of: run, counters: &counters).flatMap {
            verify($0, of: run.first, &free, &counters)
        }
        message = .fragment(from: from, completes: whole, run: run)
        return taken
    }

    private mutating func receivePlain(
        _ datagram: UnsafeMutableRawBufferPointer, from source: IPAddress, free: inout BufferStack,
        spare: ProvidedBuffer?, counters: inout TransportCounters
    ) -> (message: Message, bytes: Int) {
        let (bytes, view) = (datagram.baseAddress!, UnsafeRawBufferPointer(datagram))
        let count = DatagramHeader.messageBytes(view.bytes)
        if verifier.history == nil {
            lastHistory = verifier.origin.cluster.history(in: DatagramHeader(reading: view.bytes).cluster) ?? 0
        }
        switch verifier.verify(bytes, count: count, from: source) {
        case .control(let kind, let from, let bodyBytes):
            let body = UnsafeRawBufferPointer(start: bytes + Limits.datagramHeaderBytes, count: bodyBytes)
            return (.control(kind, from: from, body: body), count)
        case .batch(let batch, let from):
            return (.batch(Batch(batch, from: from, header: view.bytes)), count)
        case .fragment(let fragment, let from):
            if let spare { free.push(spare) }
            let frame = assembler.accept(
                fragment, slice: bytes + WireFormat.fragmentHeaderBytes, free: &free, counters: &counters)
            let whole = frame.flatMap { verify($0, of: fragment, &free, &counters) }
            return (.fragment(from: from, completes: whole, run: FragmentRun(fragment)), count)
        case .refused(.address):
            let sender = ReplicaID(DatagramHeader.sender(view.bytes))
            return (.unknownSender(claims: sender, membership: membership(in: bytes, count)), count)
        case .refused(let reason):
            return (.refused(reason, claims: ReplicaID(DatagramHeader.sender(view.bytes))), datagram.count)
        }
    }

    /// Frees the buffers of batches that nobody completes. Call it in each turn.
    public mutating func expireAssemblies(now: UInt64, free: inout BufferStack, counters: inout TransportCounters) {
        assembler.expire(now: now, free: &free, counters: &counters)
    }

    private func membership(in bytes: UnsafeMutableRawPointer, _ count: Int) -> UnsafeRawBufferPointer? {
        // The length comes first, so that an unknown sender's batches cost no checksum.
        guard count <= Limits.datagramHeaderBytes + Limits.controlBodyBytes,
            case .control(.members, _, let bodyBytes) = verifier.verify(bytes, count: count)
        else { return nil }
        return UnsafeRawBufferPointer(start: bytes + Limits.datagramHeaderBytes, count: bodyBytes)
    }

    /// A fragment's checksum does not cover its slice, so the frame is verified once it is whole.
    private func verify(
        _ frame: (buffer: ProvidedBuffer, frameBytes: Int), of fragment: FragmentHeader, _ free: inout BufferStack,
        _ counters: inout TransportCounters
    ) -> (batch: Batch, buffer: ProvidedBuffer)? {
        let (buffer, frameBytes) = frame
        switch verifier.verify(buffer.address, count: frameBytes) {
        case .batch(let batch, let from)
        where batch.lane == fragment.lane && batch.generation == fragment.generation
            && batch.sequence == fragment.sequence:
            let frame = UnsafeRawBufferPointer(start: buffer.address, count: frameBytes)
            return (Batch(batch, from: from, header: frame.bytes), buffer)
        case .refused(let reason):
            counters[reason] &+= 1
        default:
            counters.contradictingFragments &+= 1
        }
        free.push(buffer)
        return nil
    }
}
