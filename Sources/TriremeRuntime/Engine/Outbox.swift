// The core's messages on their way to the network: encoded, held until their records are durable, and sent to where the members are.
import TriremeCore
import TriremeTransport

struct Outbox: ~Copyable {
    private let members: Int
    private let message: UnsafeMutableRawBufferPointer
    private var gate = Gate()
    /// The members of this epoch are reached at their addresses.
    private var addressed = Membership(epoch: 0)

    init(members: Int) {
        self.members = members
        message = .allocate(byteCount: Limits.controlBodyBytes, alignment: 16)
    }
    deinit { message.deallocate() }

    /// Each turn. A member's address in the order counts more than the cluster file, which may be older (PROTOCOL §10, members).
    mutating func followMembers<Wire: Network & ~Copyable>(core: borrowing ReplicaCore, network: inout Wire) {
        guard core.epochs.newestEpoch != addressed.epoch else { return }
        let next = core.epochs.newest
        // A member may have been found elsewhere since the order gave it an address.
        for member in 0..<members where next.seats[member].address != addressed.seats[member].address {
            network.move(ReplicaID(member), to: next.seats[member].address)
        }
        addressed = next
    }

    mutating func hold(_ message: BindingMessage, to destination: Destination, until index: LogIndex) {
        gate.hold(message, to: destination, until: index)
    }
    var isHolding: Bool { gate.isWaiting }
    /// Lets messages go whose records are durable.
    mutating func release<Wire: Network & ~Copyable>(
        core: inout ReplicaCore, network: inout Wire, counters: inout EngineCounters
    ) {
        while let (message, destination) = gate.release(durable: core.durable) {
            send(message, to: destination, core: &core, network: &network, counters: &counters)
        }
    }

    func send<Wire: Network & ~Copyable>(
        _ free: FreeMessage, to destination: Destination, core: inout ReplicaCore, network: inout Wire,
        counters: inout EngineCounters
    ) {
        var writer = WireWriter(message, level: network.level)
        let kind: DatagramKind
        switch free {
        case .propose(let proposal):
            proposal.encode(into: &writer, members: members)
            kind = .propose
            counters.proposalsSent += 1
        case .reject(let reject):
            reject.encode(into: &writer)
            kind = .reject
        case .close(let close):
            close.encode(into: &writer)
            kind = .close
        case .entryRequest(let request):
            request.encode(into: &writer)
            kind = .entryRequest
        case .entries(let first, let count):
            core.encodeEntries(first: first, count: count, into: &writer)
            kind = .entries
        case .handOver(let handOver):
            handOver.encode(into: &writer)
            kind = .handOver
        case .members:
            core.encodeMembers(into: &writer)
            kind = .members
        case .measurements:
            core.encodeMeasurements(into: &writer)
            kind = .measurements
        case .clock(let reading):
            reading.encode(into: &writer)
            kind = .clock
        case .recall(let recall):
            recall.encode(into: &writer)
            kind = .recall
        case .memory(let member, let asked):
            core.encodeMemory(of: member, asked: asked, into: &writer)
            kind = .memory
        case .readmit(let question):
            question.encode(into: &writer)
            kind = .readmit
        case .readmitAnswer(let question): return answer(question, to: destination, core: &core, network: &network)
        }
        transmit(kind, writer, to: destination, &network)
    }

    private func send<Wire: Network & ~Copyable>(
        _ binding: BindingMessage, to destination: Destination, core: inout ReplicaCore, network: inout Wire,
        counters: inout EngineCounters
    ) {
        switch binding {
        case .prepare(let prepare):
            // It may have become forgetful while its promise was on the way to the disk (PROTOCOL §9 ◆).
            guard !core.isForgetful else { return }
            var writer = WireWriter(message, level: network.level)
            prepare.encode(into: &writer)
            counters.elections = core.election.candidacies
            transmit(.prepare, writer, to: destination, &network)
        case .promise(let ballot, let from):
            let parts = core.promiseParts(ballot: ballot, from: from)
            for part in 0..<parts {
                var writer = WireWriter(message, level: network.level)
                core.encodePromise(ballot: ballot, from: from, part: part, parts: parts, into: &writer)
                transmit(.promise, writer, to: destination, &network)
            }
        case .readmitAnswer(let question): answer(question, to: destination, core: &core, network: &network)
        }
    }

    private func answer<Wire: Network & ~Copyable>(
        _ question: Readmit, to destination: Destination, core: inout ReplicaCore, network: inout Wire
    ) {
        guard case .one(let asker) = destination else { return }
        var writer = WireWriter(message, level: network.level)
        core.readmitAnswer(to: asker, question).encode(into: &writer, members: members)
        transmit(.readmitAnswer, writer, to: destination, &network)
    }

    private func transmit<Wire: Network & ~Copyable>(
        _ kind: DatagramKind, _ message: borrowing WireWriter, to destination: Destination, _ network: inout Wire
    ) {
        // The entry that raises the level goes out before the level is in force.
        let level = network.level
        network.level = message.level
        defer { network.level = level }
        switch destination {
        case .all: if members > 1 { network.multicast(kind, message.bytes) }
        case .one(let member): network.send(kind, message.bytes, to: member)
        }
    }

    func sendStatus<Wire: Network & ~Copyable>(
        core: inout ReplicaCore, network: inout Wire, counters: inout EngineCounters
    ) {
        let isForAll = core.isStatusDue
        guard isForAll || core.waitsForStatus != nil else { return }
        let destination = isForAll ? Destination.all : .one(core.waitsForStatus!)
        // The level may have risen in this turn. A status that tells of that slot tells the state machine's version, too.
        var writer = WireWriter(message, level: min(core.versions.level, Versions.newestLevel))
        core.writeStatus(isForAll: isForAll, into: &writer)
        counters.statusesSent += 1
        transmit(.status, writer, to: destination, &network)
    }
}
