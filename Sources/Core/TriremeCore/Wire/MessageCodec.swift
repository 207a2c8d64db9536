// From the core's effects to bytes, for the engine, the explorer and the tests alike. Some messages take their content from the core when they leave.

extension FreeMessage {
    public var kind: DatagramKind {
        switch self {
        case .propose: .propose
        case .reject: .reject
        case .close: .close
        case .entryRequest: .entryRequest
        case .entries: .entries
        case .handOver: .handOver
        case .members: .members
        case .memberRequest: .memberRequest
        case .measurements: .measurements
        case .transits: .transits
        case .turnOrder: .turnOrder
        case .clock: .clock
        case .recall: .recall
        case .memory: .memory
        case .readmit: .readmit
        case .readmitAnswer: .readmitAnswer
        }
    }

    public func encode(from core: borrowing ReplicaCore, to destination: Destination, into w: inout WireWriter) {
        switch self {
        case .propose(let proposal): proposal.encode(into: &w, members: core.founders)
        case .reject(let reject): reject.encode(into: &w)
        case .close(let close): close.encode(into: &w)
        case .entryRequest(let request): request.encode(into: &w)
        case .entries(let first, let count): core.encodeEntries(first: first, count: count, into: &w)
        case .handOver(let handOver): handOver.encode(into: &w)
        case .members: core.encodeMembers(into: &w)
        case .memberRequest(let request): request.encode(epoch: core.epoch, into: &w)
        case .measurements: core.encodeMeasurements(into: &w)
        case .transits(let transits): transits.encode(into: &w)
        case .turnOrder(let order): order.encode(into: &w)
        case .clock(let reading): reading.encode(into: &w)
        case .recall(let recall): recall.encode(into: &w)
        case .memory(let member, let asked): core.encodeMemory(of: member, asked: asked, into: &w)
        case .readmit(let question): question.encode(into: &w)
        case .readmitAnswer(let question):
            guard case .one(let asker) = destination else { preconditionFailure("an answer goes to whoever asked") }
            core.readmitAnswer(to: asker, question).encode(into: &w, members: core.founders)
        }
    }
}

extension BindingMessage {
    public var kind: DatagramKind {
        switch self {
        case .prepare: .prepare
        case .promise: .promise
        case .readmitAnswer: .readmitAnswer
        }
    }

    /// How many datagrams it takes, now that its record is durable; 0 where it must not leave any more.
    public func parts(from core: borrowing ReplicaCore) -> Int {
        switch self {
        // It may have lost its votes while its promise was on the way to the disk (PROTOCOL §9 ◆).
        case .prepare: core.isForgetful && !core.isResolving ? 0 : 1
        case .promise(let ballot, let from): core.promiseParts(ballot: ballot, from: from)
        case .readmitAnswer: 1
        }
    }

    public func encode(
        part: Int, of parts: Int, from core: borrowing ReplicaCore, to destination: Destination,
        into w: inout WireWriter
    ) {
        switch self {
        case .prepare(let prepare): prepare.encode(into: &w)
        case .promise(let ballot, let from):
            core.encodePromise(ballot: ballot, from: from, part: part, parts: parts, into: &w)
        case .readmitAnswer(let question):
            FreeMessage.readmitAnswer(question).encode(from: core, to: destination, into: &w)
        }
    }
}
