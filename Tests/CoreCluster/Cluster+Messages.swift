// Messages between the cores: what effects become, and what arrives.
import TriremeCore

extension Cluster {
    func carryOut(_ node: Node) {
        for i in 0..<node.effects.count {
            switch node.effects[i] {
            case .countVote: preconditionFailure("these logs are on disks")
            case .append(let item):
                node.log.append(.item(item))
                say("\(node.id): append \(item.text(members))")
            case .immediate(let message, let destination): send(message, from: node, destination)
            case .afterDurable(let index, let message, let destination):
                node.gate.append((index, message, destination))
            }
        }
        node.effects.removeAll()
        openGate(node)
    }

    func openGate(_ node: Node) {
        while let first = node.gate.first, first.index <= node.core.durable {
            node.gate.removeFirst()
            let parts = first.message.parts(from: node.core)
            for part in 0..<parts {
                let body = Packet.bytes {
                    first.message.encode(part: part, of: parts, from: node.core, to: first.destination, into: &$0)
                }
                let text =
                    switch first.message {
                    case .prepare(let prepare): "prepare \(prepare.ballot) from \(prepare.from)"
                    case .promise(let ballot, _):
                        "promise \(ballot)\(parts > 1 ? " part \(part + 1)/\(parts)" : "") votes " + votes(body)
                            + " commit \(node.core.learner.commitIndex)"
                    case .readmitAnswer(let question): answer(question, from: node, first.destination)
                    }
                send(first.message.kind, from: node.id, first.destination, body, text)
            }
        }
    }

    private func votes(_ body: [UInt8]) -> String {
        body.withUnsafeBytes { bytes in
            var r = WireReader(bytes)
            guard let header = PromiseHeader.decode(&r), header.votes > 0 else { return "none" }
            return (0..<header.votes).compactMap { _ in ReportedVote.decode(&r, members: quorums.members) }
                .map { "\($0.slot)@\($0.ballot)" }.joined(separator: " ")
        }
    }

    private func send(_ message: FreeMessage, from node: Node, _ destination: Destination) {
        let body = Packet.bytes { message.encode(from: node.core, to: destination, into: &$0) }
        let text =
            switch message {
            case .propose(let p):
                "propose \(p.ballot)\(p.half == .fast ? " half 0" : "") slot \(p.slot) \(p.entry.text(members))"
            case .close(let close): "closes \(close.ballot) slots \(close.first)…\(close.last)"
            case .reject(let reject): "reject \(reject.ballot), promised \(reject.promise)"
            case .entryRequest(let request): "asks for slots \(request.first)…\(request.last)"
            case .entries(let first, let count): "entries of slots \(first)…\(first + UInt64(count) - 1)"
            case .handOver(let handOver): "hands \(handOver.ballot) over to \(handOver.successor)"
            case .members: "tells of \(node.core.epochs.current)"
            case .readmit(let question): "asks to \(question.question)"
            case .readmitAnswer(let question): answer(question, from: node, destination)
            case .recall, .memory, .clock, .measurements, .memberRequest, .transits, .turnOrder: "\(message.kind)"
            }
        guard [.recall, .memory, .clock, .measurements].contains(message.kind) else {
            return send(message.kind, from: node.id, destination, body, text)
        }
        // The exchanges of a start, of clocks and of measurements go on beside what a transcript tells.
        for to in targets(destination, node.id) {
            send(Packet(kind: message.kind, from: node.id, to: to, body: body, text: text))
        }
    }
    private func answer(_ question: Readmit, from node: Node, _ destination: Destination) -> String {
        let answer = node.core.readmitAnswer(to: targets(destination, node.id)[0], question)
        return "answers \(question.question): promised \(answer.promise), slot \(answer.slot)"
    }

    func send(
        _ kind: DatagramKind, from: ReplicaID, _ destination: Destination, _ body: [UInt8], _ text: String
    ) {
        say("\(from) → \(name(destination)): \(text)")
        for to in targets(destination, from) {
            send(Packet(kind: kind, from: from, to: to, body: body, text: text))
        }
    }
    func send(_ batch: BatchDescriptor, from: ReplicaID, _ destination: Destination) {
        let text = "batch \(batch.lane)/\(batch.position)"
        say("\(from) → \(name(destination)): \(text)")
        for to in targets(destination, from) {
            send(Packet(kind: .batch, from: from, to: to, batch: batch, text: text))
        }
    }
    private func name(_ destination: Destination) -> String {
        if case .one(let id) = destination { return "\(id)" }
        return "all"
    }
    /// The number of messages under way is bounded, as a socket's buffer is.
    func send(_ packet: Packet) { if network.count < 5_000 { network.append(packet) } }

    private func targets(_ destination: Destination, _ from: ReplicaID) -> [ReplicaID] {
        if case .one(let id) = destination { return [id] }
        return (0..<members).map(ReplicaID.init).filter { $0 != from }
    }

    // MARK: Arrival

    func deliver(_ packet: Packet) {
        arrive(packet)
        if nodes[packet.to.index].isUp { finish(nodes[packet.to.index]) }
    }

    private func arrive(_ packet: Packet) {
        let node = nodes[packet.to.index]
        guard node.isUp else { return }
        switch packet.kind {
        case .batch: if let batch = packet.batch { receive(batch, node) }
        case .repair:
            packet.body.withUnsafeBytes {
                guard let request = BatchRequest.decode($0) else { return }
                for sequence in request.first...min(request.last, request.first + 31) {
                    let name = BatchName(lane: request.lane, generation: request.generation, sequence: sequence)
                    guard let batch = node.batches[name] else { return }
                    send(batch, from: node.id, .one(packet.from))
                }
            }
        default:
            packet.body.withUnsafeBytes { step(node, .message(packet.kind, from: packet.from, body: $0)) }
        }
    }

    private func receive(_ batch: BatchDescriptor, _ node: Node) {
        if batch.lane == node.id, batch.generation == node.generation { return }
        guard batch.lane.index < node.core.membership.width else { return }
        switch node.core.lanes.arriving(
            batch.lane, batch.generation, batch.sequence, committed: node.core.learner.committed[batch.lane.index])
        {
        case .next:
            let track = node.core.lanes.track(batch.lane, batch.generation)
            let before =
                track.flatMap {
                    $0.appended == 0
                        ? 0 : node.core.lanes.position(batch.lane, batch.generation, $0.appended)?.digest
                } ?? 0
            guard
                batch.digest
                    == BatchDescriptor.chain(
                        before, checksum: batch.payloadChecksum, payloadBytes: batch.payloadBytes)
            else { return }
            append(batch, node)
            var next = BatchName(batch)
            next.sequence += 1
            if let following = node.early.removeValue(forKey: next) { receive(following, node) }
        case .early:
            node.early[BatchName(batch)] = batch
            node.core.note(.batchExists(batch.lane, batch.generation, batch.sequence))
        case .duplicate, .refused: break
        }
    }

    /// Asks everybody for what the lanes lack, every four milliseconds.
    func ask(_ node: Node) {
        guard now >= node.askedAt + 4_000_000 else { return }
        for lane in 0..<node.core.membership.width {
            var requests: [BatchRequest] = []
            node.core.lanes.forEach(ReplicaID(lane)) { track in
                guard track.isMissing, track.generation >= node.core.executor.cut[lane].generation,
                    !(lane == node.id.index && track.generation == node.generation)
                else { return }
                requests.append(
                    BatchRequest(
                        lane: ReplicaID(lane), generation: track.generation, first: track.appended + 1,
                        last: track.appended + min(track.wanted - track.appended, 32)))
            }
            for request in requests {
                node.askedAt = now
                send(
                    .repair, from: node.id, .all, Packet.bytes { request.encode(into: &$0) },
                    "asks for batches \(request.lane)/\(request.generation):\(request.first)…\(request.last)")
            }
        }
    }

    /// Delivers, in order, what is under way and matches, with one turn of each receiver; what that gives rise to stays under
    /// way.
    @discardableResult
    func deliver(where matches: (Packet) -> Bool = { _ in true }) -> Int {
        let chosen = network.filter(matches)
        network.removeAll(where: matches)
        for packet in chosen { arrive(packet) }
        for node in nodes where node.isUp && chosen.contains(where: { $0.to == node.id }) { finish(node) }
        return chosen.count
    }

    /// Until nothing is under way and all disks have caught up.
    func settle(rounds: Int = 100, where matches: (Packet) -> Bool = { _ in true }) {
        for _ in 0..<rounds {
            for i in 0..<members { makeDurable(i) }
            if deliver(where: matches) == 0, nodes.allSatisfy({ !$0.isUp || $0.isDurable }) { return }
            network.removeAll { !matches($0) }
        }
    }

    /// Time passes while everything matching is delivered and every disk keeps up.
    func run(milliseconds: Int, where matches: (Packet) -> Bool = { _ in true }) {
        for _ in 0..<milliseconds {
            advance(milliseconds: 1)
            settle(rounds: 4, where: matches)
        }
    }
}
