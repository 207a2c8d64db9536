// Everything between the replicas: who hears what, how often and when. One object for the whole world.
import Glibc
import TriremeCore
import TriremeTransport

/// How the links behave for a while. Each receiver of a multicast is decided for singly.
package struct LinkConditions: Sendable {
    package var lossPerMillion: UInt32 = 0
    package var duplicatePerMillion: UInt32 = 0
    /// Typical one-way delay and its tail come from this; what is above reorders.
    package var delayNanoseconds: UInt64 = 30_000
    /// Every datagram takes just that long.
    package var isExact = false
    /// Now and then a datagram takes this much longer.
    package var spikePerMillion: UInt32 = 0
    package var spikeNanoseconds: UInt64 = 20_000_000
    /// Bits of a datagram change on the way.
    package var flipPerMillion: UInt32 = 0
    package init() {}
}

package final class Wire {
    struct Departure {
        var datagram: UInt32
        var payload: UnsafeRawPointer
        var token: UInt32
        var incarnation: Int
    }
    package struct Counts: Sendable {
        package var sent = 0
        package var delivered = 0
        package var lost = 0
        package var duplicated = 0
        package var overflowed = 0
        package var repairs = 0
        package var snapshotPieces = 0
        /// Datagrams whose bits changed, and those that were refused for it, by reason.
        package var flipped = 0
        package var refused = [Int](repeating: 0, count: Refusal.allCases.count)
        /// Old datagrams that came once more, and those of them whose sender had started anew meanwhile.
        package var replayed = 0
        package var replayedFormer = 0
        /// Datagrams of senders who are no members and use a member's number.
        package var strange = 0
        /// Datagrams that a path did not carry (Wire+Paths.swift).
        package var swallowed = 0
        /// Batches that did not fit into what their receiver had for them.
        package var tooLarge = 0
        package var packets: Int = 0
        package var repeatedPackets: Int = 0
        package init() {}
    }
    let queue: EventQueue
    package let pool: DatagramPool
    /// How many numbers members may have.
    let members: Int
    /// If not, a datagram for all goes to each member that its sender knows.
    var isMulticast: Bool = true
    /// Numbers under which no machine listens.
    var absent: MemberSet = MemberSet()
    package var random: CoreRandom
    package var conditions = LinkConditions()
    package var counts = Counts()
    /// What names of batches stand for.
    package let names: BatchNames
    package let witness: Witness
    private var streams: StreamReader = StreamReader()
    /// Whether `names` and `witness` see what is sent. The test kit checks a state machine and not the protocol, and saves that time.
    package var isWatched = true
    /// Datagrams of each kind that were sent.
    package private(set) var kinds = [Int](repeating: 0, count: 64)
    let referee: Referee
    package var trace: Trace?
    /// Where memory flips, what repair sends may be other than it was; a receiver's checksum tells (Wire+Flips.swift).
    var checksPayloads = false
    /// Old datagrams that may come again, if any are kept (Wire+Replay.swift).
    var archive: Archive?
    let framings: Framings
    var encryption: EncryptedWire?
    var rates: LinkRates?
    /// The MTUs that the senders take in turn. Empty: batches travel whole, as on loopback.
    package var packetMTUs: [Int] = []
    @exclusivity(unchecked) var packetSwitch: PacketSwitch?
    /// By machine: the origins whose multicast of packets the switch does not give it.
    @exclusivity(unchecked) var leftGroups: InlineArray<16, MemberSet> = InlineArray(repeating: MemberSet())
    /// For tests: says which datagram is lost on the way to which machine.
    var drops: ((Datagram, Int) -> Bool)?
    /// Where replicas pace: when each batch in the pool was sent.
    /// Another cluster in the same multicast group (Wire+Strangers.swift); whether this one hears it.
    var neighbour: Wire?
    var isDeaf = false
    /// Whoever sends here is a copy of one of the neighbour's members, and knows the others' addresses.
    var isCopy = false
    /// From where the members send.
    var addresses: MemberAddresses
    /// For tests: nobody looks at the address of a sender.
    var believesStrangers = false
    /// What the paths do not carry at times, and links that are never there (Wire+Paths.swift).
    var pathTrouble: PathTrouble?
    /// What each link adds to the delay, by sender and then by receiver; empty: nothing.
    @exclusivity(unchecked) var distances: [UInt64] = []
    @exclusivity(unchecked) var missing: [Bool]
    @exclusivity(unchecked) private var blocked: [Bool]
    @exclusivity(unchecked) private var departures: [Departure] = []
    @exclusivity(unchecked) private var freeDepartures: [UInt32] = []

    package init(
        queue: EventQueue, members: Int, founders: Int? = nil, batchBytes: Int, random: CoreRandom, referee: Referee
    ) {
        self.queue = queue
        self.members = members
        self.random = random
        self.referee = referee
        names = BatchNames(referee: referee)
        witness = Witness(referee: referee, members: members, founders: founders)
        pool = DatagramPool(batchBytes: batchBytes)
        addresses = Self.addresses(members: members, network: 1)
        framings = Framings(members: members, addresses: addresses)
        blocked = [Bool](repeating: false, count: members * members)
        missing = blocked
    }
    package func setLink(from: Int, to: Int, open: Bool) { blocked[from * members + to] = !open }
    package func isOpen(from: Int, to: Int) -> Bool {
        !blocked[from * members + to] && !(missing[from * members + to] && queue.now >= Self.missingFrom)
    }
    package func openAllLinks() { for i in blocked.indices { blocked[i] = false } }

    func demand(_ holds: Bool, _ sentence: @autoclosure () -> String) {
        if !holds { referee.report(sentence()) }
    }

    /// What a request asks for, for the trace.
    private func name(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer) -> String {
        switch kind {
        case .repair:
            guard let r = BatchRequest.decode(body) else { return "" }
            return " \(r.lane)/\(r.generation):\(r.first)…\(r.last)"
        case .entryRequest: return EntryRequest.decode(body).map { " \($0.first)…\($0.last)" } ?? ""
        default: return ""
        }
    }

    func send(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, from: Endpoint, to: ReplicaID?) {
        demand(
            body.count <= Limits.controlBodyBytes,
            "replica \(from.replica) sends a \(kind) of \(body.count) bytes; \(Limits.controlBodyBytes) fit")
        demand(
            kind.rawValue >= 16 || kind == .receipt || kind == .slowLinks,
            "replica \(from.replica) sends a \(kind), which is the transport's")
        if kind == .loneBatch, let lone = LoneBatch.decode(body) {
            _ = watch(lone.batch, lone.payload, from: from, to: nil)
        }
        kinds[Int(kind.rawValue)] += 1
        if from.isSuperseded {
            witness.sentAfterThaw(kind, body, from: from.replica)
        } else if isWatched {
            witness.sent(kind, body, from: from.replica)
        }
        let index = pool.take(kind, from: from.replica, batch: .none, copying: body)
        pool[index].history = from.history ?? 0
        framings.writeHeader(of: pool[index])
        encryption?.note(index, from: from.process!, to: to)
        trace?.note(
            queue.now, from.replica.index,
            "send \(kind)\(name(kind, body)) \(body.count) bytes to \(to.map(\.description) ?? "all")")
        dispatch(index, from: from, to: to)
        if archive != nil { keep(index, incarnation: from.incarnation) }
        pool.release(index)
    }
    /// A greeting shares the fate of other datagrams. `encrypt` gives its place in the pool the real bytes.
    func sendGreeting(from: Endpoint, to: ReplicaID, encrypt: (UInt32) -> Void) {
        let index = pool.take(
            .greeting, from: from.replica, batch: .none, copying: UnsafeRawBufferPointer(start: nil, count: 0))
        framings.writeHeader(of: pool[index])
        encrypt(index)
        dispatch(index, from: from, to: to)
        if archive != nil { keep(index, incarnation: from.incarnation) }
        pool.release(index)
    }
    /// Sends a datagram as the framing has made it.
    func send(packet: UnsafeRawBufferPointer, of run: PacketRun, from: Endpoint, to: ReplicaID?) {
        let index = pool.take(.fragment, from: from.replica, batch: .none, copying: packet)
        counts.packets += 1
        encryption?.note(packet: index, of: run, from: from.process!)
        dispatch(index, from: from, to: to)
        if archive != nil { keep(index, incarnation: from.incarnation) }
        pool.release(index)
    }
    /// Shows the checkers a batch that is sent. Returns whether its payload fits its checksum.
    @discardableResult
    func watch(_ batch: BatchDescriptor, _ payload: UnsafeRawPointer, from: Endpoint, to: ReplicaID?) -> Bool {
        let bytes = UnsafeRawBufferPointer(start: payload, count: Int(batch.payloadBytes))
        let isWhole = !checksPayloads || Self.checksum(payload, bytes: bytes.count) == batch.payloadChecksum
        if batch.lane.index == Limits.snapshotLane {
            demand(to != nil, "replica \(from.replica) sends a piece of a snapshot to all")
            counts.snapshotPieces += 1
            // A piece of a snapshot has no digest, and a chunk has its stream's name there.
            if isWatched, batch.digest != 0, let to { watch(chunk: batch, bytes, from: from.replica, to: to) }
        } else {
            if isWhole, isWatched {
                names.sent(batch, bytes, from: from.replica, isQueued: to != nil && from.port != nil)
            }
            if to != nil { counts.repairs += 1 }
        }
        trace?.note(queue.now, from.replica.index, "send batch \(batch.name) to \(to.map(\.description) ?? "all")")
        return isWhole
    }
    private func watch(chunk: BatchDescriptor, _ bytes: UnsafeRawBufferPointer, from: ReplicaID, to: ReplicaID) {
        let isValid = streams.read(chunk, bytes, from: from, to: to) { batch, payload in
            if !checksPayloads || Self.checksum(payload.baseAddress!, bytes: payload.count) == batch.payloadChecksum {
                names.sent(batch, payload, from: from, isQueued: true)
            }
        }
        demand(isValid, "replica \(from) sends replica \(to) a stream with a gap or a malformed batch")
    }
    func send(_ batch: BatchDescriptor, _ payload: UnsafeRawPointer, from: Endpoint, to: ReplicaID?, token: UInt32) {
        let bytes = UnsafeRawBufferPointer(start: payload, count: Int(batch.payloadBytes))
        let isWhole = watch(batch, payload, from: from, to: to)
        let index = pool.take(.batch, from: from.replica, batch: batch, copying: bytes)
        pool[index].history = from.history ?? 0
        framings.writeHeader(of: pool[index])
        if isWhole {
            encryption?.note(index, from: from.process!, to: to)
            dispatch(index, from: from, to: to)
            if archive != nil { keep(index, incarnation: from.incarnation) }
        } else {
            counts.refused[Refusal.payloadChecksum.rawValue] += 1
        }
        // The sender keeps its bytes as they are until they have left: compared then.
        let departure = Departure(datagram: index, payload: payload, token: token, incarnation: from.incarnation)
        let place: UInt32
        if let free = freeDepartures.popLast() {
            place = free
            departures[Int(place)] = departure
        } else {
            place = UInt32(departures.count)
            departures.append(departure)
        }
        let time = queue.now + random.tailed(4_000)
        queue.schedule(
            WorldEvent(.sent, at: time, replica: from.replica.index, incarnation: from.incarnation, index: place))
    }

    private func dispatch(_ index: UInt32, from sender: Endpoint, to: ReplicaID?) {
        let from = sender.replica.index
        counts.sent += 1
        if let pathTrouble, pathTrouble.swallows(pool[index], toAll: to == nil, now: queue.now) {
            counts.swallowed += 1
            return
        }
        if let to {
            demand(to.index != from && to.index < members, "replica \(from) sends to \(to)")
            guard !isCopy else {
                neighbour?.overhear(pool[index], from: addresses[ReplicaID(from)], to: to, at: queue.now)
                return
            }
            // As the transport does: a machine that has left is only told who the members are.
            if sender.others.contains(to) || [.members, .greeting].contains(pool[index].kind) {
                carry(index, to: MemberSet(only: to), isMulticast: false)
            }
        } else {
            var receivers = (isMulticast ? .first(members) : sender.others).subtracting(absent)
            for member in receivers
            where member.index == from
                || (pool[index].kind == .fragment && leftGroups[member.index].contains(sender.replica))
            {
                receivers.remove(member)
            }
            carry(index, to: receivers, isMulticast: isMulticast)
            neighbour?.overhear(pool[index], from: addresses[ReplicaID(from)], at: queue.now)
        }
    }
    /// Whole batches of older cluster versions go past the switch.
    private func carry(_ index: UInt32, to receivers: MemberSet, isMulticast: Bool) {
        let from = pool[index].from.index
        guard packetSwitch != nil, pool[index].kind != .batch else {
            for member in receivers { deliver(index, from: from, to: member.index) }
            return
        }
        guard
            let time = packetSwitch?.enter(
                bytes: pool[index].message.count, from: from, isMulticast: isMulticast, now: queue.now)
        else {
            counts.overflowed += 1
            return
        }
        pool.hold(index)
        pool[index].receivers = receivers
        queue.schedule(WorldEvent(.switched, at: time, index: index))
    }
    /// A datagram has reached the switch.
    func forward(_ index: UInt32) {
        let (datagram, now) = (pool[index], queue.now)
        for member in datagram.receivers {
            if let time = packetSwitch == nil
                ? now : packetSwitch?.leave(bytes: datagram.message.count, to: member.index, now: now)
            {
                deliver(index, from: datagram.from.index, to: member.index, after: time - now)
            } else {
                counts.overflowed += 1
            }
        }
        pool.release(index)
    }
    private func deliver(_ index: UInt32, from: Int, to: Int, after queued: UInt64 = 0) {
        if !isOpen(from: from, to: to) || random.chance(conditions.lossPerMillion) || drops?(pool[index], to) == true {
            counts.lost += 1
            return
        }
        var copies = 1
        while copies < 3, random.chance(conditions.duplicatePerMillion) { copies += 1 }
        counts.duplicated += copies - 1
        for _ in 0..<copies {
            if conditions.flipPerMillion > 0, random.chance(conditions.flipPerMillion) {
                if pool[index].kind == .fragment { counts.lost += 1 } else { mangle(index, to: to) }
                continue
            }
            var delay = conditions.isExact ? conditions.delayNanoseconds : random.tailed(conditions.delayNanoseconds)
            if !distances.isEmpty { delay += distances[from * members + to] }
            if random.chance(conditions.spikePerMillion) { delay += random.below(conditions.spikeNanoseconds) }
            if rates != nil {
                guard let wait = rates?.pass(bytes: pool[index].length + Limits.headerBytes, to: to, now: queue.now)
                else {
                    counts.overflowed += 1
                    continue
                }
                delay += wait
            }
            pool.hold(index)
            queue.schedule(WorldEvent(.delivery, at: queue.now + queued + delay, replica: to, index: index))
        }
    }

    /// A delivery is due. `endpoint` is `nil` where the receiver is down.
    package func arrive(_ index: UInt32, at endpoint: Endpoint?) -> Bool {
        guard let endpoint, encryption?.passes(index, at: endpoint) ?? true else {
            counts.lost += 1
            pool.release(index)
            return false
        }
        guard endpoint.accept(index) else {
            counts.overflowed += 1
            pool.release(index)
            return false
        }
        counts.delivered += 1
        return true
    }
    /// A batch has left its sender's memory, if that sender still lives.
    package func departed(_ place: UInt32, endpoint: Endpoint?) -> Bool {
        let departure = departures[Int(place)]
        freeDepartures.append(place)
        defer { pool.release(departure.datagram) }
        guard let endpoint, endpoint.incarnation == departure.incarnation else { return false }
        let length = pool[departure.datagram].length
        demand(
            checksPayloads || memcmp(departure.payload, pool[departure.datagram].bytes, length) == 0,
            "replica \(endpoint.replica) touched batch \(pool[departure.datagram].batch.name) while it was being sent")
        endpoint.left(token: departure.token)
        return true
    }
}

extension BatchDescriptor {
    /// What names it: lane, generation, sequence.
    package var name: String { "\(lane)/\(generation):\(sequence)" }
}
