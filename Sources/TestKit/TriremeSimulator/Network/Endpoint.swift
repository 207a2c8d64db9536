// One replica's socket: what has arrived and was not yet taken. It dies with its incarnation.
import Glibc
import TriremeCore
import TriremeTransport

package final class Endpoint {
    struct Item {
        enum Kind { case control, batch, packet, sent }
        var kind: Kind
        /// The datagram, or the token of what has left.
        var index: UInt32
        /// What the receiver's framing made of the datagram.
        var arrival: Arrival? = nil
        var arrivedAt: UInt64 = 0
    }
    package let replica: ReplicaID
    package let incarnation: Int
    let wire: Wire
    /// In the encrypted mix.
    let process: EncryptingProcess?
    /// Where batches travel as packets.
    @exclusivity(unchecked) private(set) var port: PacketPort?
    /// Bytes of a batch's payload that its buffers hold.
    var payloadRoom = Int.max
    /// See ``Network/history``.
    @exclusivity(unchecked) var history: UInt64? = 0
    private(set) var lastHistory: UInt64 = 0
    /// Its process froze, and another machine speaks for its member.
    var isSuperseded = false
    /// Whom its engine takes for the other members.
    var others: MemberSet
    /// Datagrams that fit; what comes beyond is lost, as in a socket's buffer.
    static let capacity = 512
    @exclusivity(unchecked) private var items: UnsafeMutablePointer<Item>
    @exclusivity(unchecked) private var head = 0
    @exclusivity(unchecked) package private(set) var count = 0
    @exclusivity(unchecked) private var given: UInt32? = nil
    @exclusivity(unchecked) private var empty: [(buffer: UInt32, address: UnsafeMutableRawPointer)] = []
    /// Frames that were handed up and not given back, with the bytes of their payloads: kept where memory is to flip.
    private(set) var handed: [(frame: UnsafeMutableRawPointer, payloadBytes: Int)]?

    package init(wire: Wire, replica: ReplicaID, incarnation: Int) {
        self.wire = wire
        self.replica = replica
        self.incarnation = incarnation
        others = MemberSet.first(wire.members).subtracting(MemberSet([replica.index]))
        process = wire.encryption?.start(replica)
        // Notes about what has left are never lost, so there is room for many beyond the datagrams.
        items = .allocate(capacity: Self.capacity * 4)
        if !wire.packetMTUs.isEmpty {
            port = PacketPort(self, mtuBytes: wire.packetMTUs[replica.index % wire.packetMTUs.count])
        }
    }
    deinit {
        close()
        items.deallocate()
    }

    /// Lets go of everything: the replica is gone.
    package func close() {
        if let given { wire.pool.release(given) }
        given = nil
        while count > 0 {
            let item = items[head]
            head = (head + 1) % (Self.capacity * 4)
            count -= 1
            if item.kind != .sent { wire.pool.release(item.index) }
        }
        empty.removeAll()
    }

    /// Runs an engine's turn. Returns when the engine or its transport wants the next one, by the process's clock.
    package func turn(now: UInt64, ofEngine body: () -> UInt64) -> UInt64 {
        port?.beginTurn(now: now)
        return min(body(), port?.dueAt ?? .max)
    }

    func provide(_ buffer: UInt32, at address: UnsafeMutableRawPointer) {
        wire.demand(Int(bitPattern: address) % Limits.pageBytes == 0, "replica \(replica) provides an unaligned buffer")
        if let port {
            port.free.push(ProvidedBuffer(number: buffer, address: address))
        } else {
            empty.append((buffer, address))
        }
        handed?.removeAll { $0.frame == address }
    }
    func takeBuffer() -> UInt32? { port?.free.pop()?.number ?? (empty.isEmpty ? nil : empty.removeFirst().buffer) }

    /// From now on it is known which frames hold batches.
    func watchFrames(writtenBy image: DiskImage) {
        handed = []
        image.writtenFrames = []
        self.image = image
    }
    private var image: DiskImage?
    var wantsBuffers: Bool { (port?.free.count ?? empty.count) < 4 }
    /// Puts an arriving datagram into the inbox. False where it is lost for want of room.
    func accept(_ index: UInt32) -> Bool {
        guard count < Self.capacity else { return false }
        guard wire.pool[index].kind != .fragment else {
            append(Item(kind: .packet, index: index, arrivedAt: wire.queue.now))
            return true
        }
        guard wire.pool[index].kind == .batch else {
            return append(.control, index, wire.framings.receiveControl(wire.pool[index], at: replica))
        }
        if empty.isEmpty, let spare = port?.free.pop() { empty.append((spare.number, spare.address)) }
        guard !empty.isEmpty else { return false }
        // A datagram that is longer than its buffer is cut off, and refused for it.
        guard wire.pool[index].length <= payloadRoom else {
            wire.counts.tooLarge += 1
            return false
        }
        // Buffers come back in the order in which they were given, as a ring of provided buffers hands them out.
        let (buffer, address) = empty.removeFirst()
        let arrival = wire.framings.receiveBatch(
            wire.pool[index], at: replica, into: ProvidedBuffer(number: buffer, address: address))
        // The frame header is the transport's: what lies there means nothing to the engine.
        memset(address, 0xA5, Limits.headerBytes)
        return append(.batch, index, arrival)
    }
    /// Damaged datagrams do not get this far, so a refusal is a bug of the sender or of the framing.
    private func append(_ kind: Item.Kind, _ index: UInt32, _ arrival: Arrival?) -> Bool {
        guard let arrival else {
            wire.referee.report(
                "replica \(replica) refuses an undamaged \(wire.pool[index].kind) of replica \(wire.pool[index].from)")
            return false
        }
        append(Item(kind: kind, index: index, arrival: arrival))
        return true
    }
    func left(token: UInt32) { append(Item(kind: .sent, index: token)) }

    private func append(_ item: Item) {
        precondition(count < Self.capacity * 4, "an inbox of sent notes overflows")
        items[(head + count) % (Self.capacity * 4)] = item
        count += 1
    }
    func next() -> Arrival? {
        while true {
            if let given { wire.pool.release(given) }
            given = nil
            guard count > 0 else { return port?.endReceiving().map { .sent(token: $0) } }
            if let arrival = takeFirst() { return arrival }
        }
    }
    /// `nil` if the first item is not for the engine.
    private func takeFirst() -> Arrival? {
        var item = items[head]
        head = (head + 1) % (Self.capacity * 4)
        count -= 1
        if item.kind == .sent { return .sent(token: item.index) }
        given = item.index
        // The engine may have got its history since the datagram has arrived.
        if wire.pool[item.index].history != history {
            guard let found = wire.framings.history(of: wire.pool[item.index], at: replica, boundTo: history) else {
                if case .batch(_, _, let buffer, let frame) = item.arrival { provide(buffer, at: frame) }
                return nil
            }
            lastHistory = found
        }
        if item.kind == .packet { item.arrival = port?.receive(item.index, arrivedAt: item.arrivedAt) }
        if handed != nil, case .batch(let batch, _, _, let frame) = item.arrival {
            handed!.append((frame, Int(batch.payloadBytes)))
            image?.writtenFrames?.remove(frame)
        }
        return port?.passes(item.arrival) == false ? nil : item.arrival
    }

    func send(_ batch: BatchDescriptor, _ payload: UnsafeRawPointer, on route: Route, token: UInt32) {
        let member = route.member
        if let port {
            wire.watch(batch, payload, from: self, to: member)
            return port.send(batch, payload, on: route, token: token)
        }
        wire.send(batch, payload, from: self, to: member, token: token)
    }
}

/// The simulator's network as one engine sees it.
package struct SimulatedNetwork: Network, ~Copyable {
    let endpoint: Endpoint
    package init(_ endpoint: Endpoint) { self.endpoint = endpoint }

    package mutating func provide(buffer: UInt32, at address: UnsafeMutableRawPointer) {
        endpoint.provide(buffer, at: address)
    }
    package mutating func takeBuffer() -> UInt32? { endpoint.takeBuffer() }
    package var wantsBuffers: Bool { endpoint.wantsBuffers }
    package var history: UInt64? {
        get { endpoint.history }
        set { endpoint.history = newValue }
    }
    package var lastHistory: UInt64 { endpoint.lastHistory }
    package var unicastMembers: UInt16 {
        endpoint.wire.isMulticastSilent
            ? .max >> UInt16(16 - endpoint.wire.members) & ~(1 << UInt16(endpoint.replica.rawValue))
            : packets?.lossyMembers.bits ?? 0
    }
    /// Whenever there is no multicast the links are full.
    package var linkBytesPerSecond: UInt64 {
        endpoint.wire.isMulticastSilent ? 1 : packets?.linkBytesPerSecond ?? 0
    }
    package var isBackedUp: Bool {
        packets?.isBackedUp ?? false
    }
    package var packets: PacketTransport? { endpoint.port?.transport }
    package mutating func endSending() { endpoint.port?.endSending() }
    package mutating func multicast(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer) {
        endpoint.port?.addressed = endpoint.others
        endpoint.wire.send(kind, body, from: endpoint, to: nil)
    }
    package mutating func send(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, to: ReplicaID) {
        if kind == .members, !endpoint.others.contains(to) {
            endpoint.wire.encryption?.greet(former: to, from: endpoint)
        }
        endpoint.port?.addressed.insert(to)
        endpoint.wire.send(kind, body, from: endpoint, to: to)
    }
    package mutating func multicast(_ batch: BatchDescriptor, payload: UnsafeRawPointer, token: UInt32) {
        endpoint.send(batch, payload, on: .group, token: token)
    }
    package mutating func send(_ batch: BatchDescriptor, payload: UnsafeRawPointer, to: ReplicaID, token: UInt32) {
        endpoint.send(batch, payload, on: .catchUp(to), token: token)
    }
    package mutating func pass(_ batch: BatchDescriptor, payload: UnsafeRawPointer, to: ReplicaID, token: UInt32) {
        endpoint.send(batch, payload, on: .hop(to), token: token)
    }
    package mutating func follow(members: MemberSet, seats: Int) {
        endpoint.others = members.subtracting(MemberSet([endpoint.replica.index]))
        endpoint.process?.follow(others: endpoint.others)
        endpoint.port?.transport.follow(others: endpoint.others)
        if endpoint.others.isEmpty { endpoint.wire.names.isAlone(endpoint.replica) }
    }
    package mutating func pace(by terms: PacingTerms) {
        endpoint.port?.transport.follow(terms)
    }
    package mutating func next() -> Arrival? { endpoint.next() }
}
