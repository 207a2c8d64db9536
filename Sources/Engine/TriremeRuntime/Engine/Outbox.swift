// The core's effects on their way out. Records go to the log. Messages are encoded, held until their records are durable, and sent.
import TriremeCore
import TriremeStorage
import TriremeTransport

struct Outbox: ~Copyable {
    private let pinned = Pinned()
    private let message: UnsafeMutableRawBufferPointer
    private var effects = Effects()
    private var gate = Gate()
    /// The members of this epoch are reached at their addresses.
    private var addressed = Membership(epoch: 0)
    private var followed: (members: MemberSet, width: Int) = (MemberSet(), 0)
    private var terms: PacingTerms
    private var pacedEpoch: UInt32?
    private var callAt: UInt64 = 0
    var observer: (any CoreObserver)?

    init(terms: PacingTerms = PacingTerms()) {
        self.terms = terms
        message = .allocate(byteCount: Limits.controlBodyBytes, alignment: 16)
    }
    deinit { message.deallocate() }

    /// Each turn. A member's address in the order counts more than the cluster file, which may be older (PROTOCOL §10, members).
    mutating func followMembers<Wire: Network & ~Copyable>(core: borrowing ReplicaCore, network: inout Wire) {
        if (core.membership.all, core.membership.width) != followed {
            followed = (core.membership.all, core.membership.width)
            network.follow(members: followed.members, seats: followed.width)
        }
        if core.membership.acceptors != terms.acceptors || core.epochs.current.epoch != pacedEpoch {
            (terms.acceptors, terms.quorums) = (core.membership.acceptors, core.membership.quorums)
            pacedEpoch = core.epochs.current.epoch
            network.pace(by: terms)
        }
        // A replica that catches up reads epochs that are older than its file.
        guard core.epochs.newestEpoch != addressed.epoch, core.epochs.newestEpoch >= core.configuration.listed.epoch
        else { return }
        let next = core.epochs.newest
        // A member may have been found elsewhere since the order gave it an address.
        for member in MemberSet.first(core.membership.width)
        where next.seats[member.index].address != addressed.seats[member.index].address {
            network.move(member, to: next.seats[member.index].address)
        }
        addressed = next
    }

    /// Each turn. An old copy of an only founder serves alone unless it is called, also where its number has gone to another machine.
    mutating func callFormerFounder<Wire: Network & ~Copyable>(
        core: borrowing ReplicaCore, network: inout Wire, now: UInt64
    ) {
        guard addressed.seats[0].address != 0, now >= callAt, core.configuration.members == 1 else { return }
        callAt = now + core.configuration.timing.callNanoseconds
        var writer = WireWriter(message)
        FreeMessage.members.encode(from: core, to: .all, into: &writer)
        network.callFormerFounder(writer.bytes)
    }

    mutating func collect(_ event: @_addressable Event, from core: inout ReplicaCore) {
        let first = effects.count
        core.step(event, into: &effects)
        observer?.stepped(event, effects: effects, from: first, core: core)
    }
    mutating func collectEndOfTurn(from core: inout ReplicaCore, isLogBusy: Bool) {
        let first = effects.count
        core.endTurn(into: &effects, isLogBusy: isLogBusy)
        observer?.stepped(nil, effects: effects, from: first, core: core)
    }
    /// Most steps leave nothing to carry out.
    var hasWork: Bool { effects.count > 0 || gate.isWaiting }
    /// Carries out the collected effects, in order.
    mutating func carryOut<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        core: borrowing ReplicaCore, retention: inout LogRetention, log: inout Log<Device>, network: inout Wire,
        counters: inout EngineCounters
    ) {
        for i in 0..<effects.count {
            switch effects[i] {
            case .append(let item): retention.append(item, core: core, log: &log)
            case .countVote(let slot):
                precondition(!log.device.isDurable, "a vote without its cut would go to a disk")
                if !log.countItem() {
                    _ = log.append(.vote(slot: slot, ballot: .none, half: .classic, entry: .nothing))
                }
                retention.note(slot, at: log.lastOffset, snapshotSlot: core.snapshot.slot)
            case .immediate(let message, let destination):
                send(message, to: destination, core: core, network: &network, counters: &counters)
            case .afterDurable(let index, let message, let destination):
                gate.hold(message, to: destination, until: index)
            }
        }
        effects.removeAll()
        if gate.isWaiting { release(core: core, network: &network, counters: &counters) }
    }

    /// Lets messages go whose records are durable.
    private mutating func release<Wire: Network & ~Copyable>(
        core: borrowing ReplicaCore, network: inout Wire, counters: inout EngineCounters
    ) {
        while let (binding, destination) = gate.release(durable: core.durable) {
            let parts = binding.parts(from: core)
            for part in 0..<parts {
                var writer = WireWriter(message)
                binding.encode(part: part, of: parts, from: core, to: destination, into: &writer)
                if binding.kind == .prepare { counters.elections = core.election.candidacies }
                transmit(binding.kind, writer, to: destination, isAlone: core.membership.isAlone, &network)
            }
        }
    }

    private func send<Wire: Network & ~Copyable>(
        _ free: FreeMessage, to destination: Destination, core: borrowing ReplicaCore, network: inout Wire,
        counters: inout EngineCounters
    ) {
        var writer = WireWriter(message)
        free.encode(from: core, to: destination, into: &writer)
        let kind = free.kind
        if kind == .propose { counters.proposalsSent += 1 }
        transmit(kind, writer, to: destination, isAlone: core.membership.isAlone, &network)
    }

    private func transmit<Wire: Network & ~Copyable>(
        _ kind: DatagramKind, _ message: borrowing WireWriter, to destination: Destination, isAlone: Bool,
        _ network: inout Wire
    ) {
        observer?.sent(kind, message.bytes)
        switch destination {
        case .all: if !isAlone { network.multicast(kind, message.bytes) }
        case .one(let member): network.send(kind, message.bytes, to: member)
        }
    }

    func send<Wire: Network & ~Copyable>(_ lone: LoneBatch, to destination: Destination, network: inout Wire) {
        var writer = WireWriter(message)
        lone.encode(into: &writer)
        transmit(.loneBatch, writer, to: destination, isAlone: false, &network)
    }

    func sendShortVote<Wire: Network & ~Copyable>(
        core: inout ReplicaCore, network: inout Wire, counters: inout EngineCounters
    ) {
        var writer = WireWriter(message)
        let receivers = core.writeShortVote(into: &writer)
        guard !receivers.isEmpty else { return }
        counters.shortVotesSent += 1
        observer?.sent(.shortVote, writer.bytes)
        // Among two members it has to share the datagram of a batch or a cut.
        if receivers == core.membership.others, receivers.count > 1 || core.election.role == .sequencer {
            return network.multicast(.shortVote, writer.bytes)
        }
        for member in receivers { network.send(.shortVote, writer.bytes, to: member) }
    }

    func sendStatus<Wire: Network & ~Copyable>(
        core: inout ReplicaCore, network: inout Wire, counters: inout EngineCounters
    ) {
        let isForAll = core.isStatusDue
        guard isForAll || core.waitsForStatus != nil else { return }
        let destination = isForAll ? Destination.all : .one(core.waitsForStatus!)
        var writer = WireWriter(message)
        core.writeStatus(isForAll: isForAll, into: &writer)
        counters.statusesSent += 1
        transmit(.status, writer, to: destination, isAlone: core.membership.isAlone, &network)
    }
}
