// Steps, messages and records in words.
import TriremeCore

extension Replay {
    func name(_ process: Int) -> String {
        (process < bounds.members ? "" : "the thawed ") + "replica \(process % bounds.members)"
    }

    /// What a turn did at a node that had this role and this commit index before.
    func outcome(at node: Node, role: Role, commitIndex: UInt64) -> String {
        var text = node.appended.map { "; logs \(vocabulary.records[Int($0)].text(bounds.founders))" }.joined()
        if node.core.election.role != role { text += "; is \(node.core.election.role)" }
        for slot in stride(from: commitIndex + 1, through: node.core.learner.commitIndex, by: 1) {
            text +=
                "; slot \(slot) is decided: \(node.core.decidedEntry(slot)?.text(bounds.founders) ?? "in a snapshot")"
        }
        return text + (node.isReplaced ? "; ends, since it was replaced" : "")
    }
    /// The messages in flight from this place on.
    func sentText(from first: Int) -> String {
        (first..<underWay.count).map { place in
            let message = vocabulary.messages[Int(underWay[place])]
            return "; sends #\(place) to \(message.to): \(message.text(bounds.founders))"
        }.joined()
    }

    func title(_ step: Step) -> String {
        let replica = name(step.process)
        switch step.choice {
        case .deliver(let number):
            let message = vocabulary.messages[Int(number)]
            return "\(replica) receives \(message.text(bounds.founders)) from \(message.from)"
        case .durable:
            let record = nodes[step.process].map { $0.record($0.durable).text(bounds.founders) } ?? "nothing"
            return "\(replica) has on its disk: \(record)"
        case .crash: return "\(replica) crashes and starts again"
        case .loss: return "\(replica) crashes, loses its disk and starts again"
        case .replacement: return "\(replica) is asked for a new epoch"
        case .freeze: return "\(replica) freezes, and another machine joins in its place"
        case .eviction: return "\(replica) is asked to replace the next member"
        case .change(let change): return "\(replica) is asked for the change \(change)"
        case .join: return "\(replica) joins with an empty disk"
        case .heartbeat: return "\(replica) sends a heartbeat"
        case .snapshot: return "\(replica) takes a snapshot"
        case .candidacy: return "\(replica) takes a ballot"
        case .batch: return "\(replica) seals a batch"
        case .read: return "\(replica) gets a read"
        case .note: return "\(replica) notes what is decided"
        case .patience: return "\(replica) waits for no further answers"
        case .carry: return "\(replica) carries its oldest records forward"
        case .release: return "\(replica) lets go of its oldest records"
        case .wait: return "\(replica) waits for an eighth of the stuck timeout"
        case .forgetOrder: return replica
        }
    }
}

extension Entry {
    func text(_ members: Int) -> String {
        switch kind {
        case .nothing: "nothing"
        case .configuration: versions.description
        case .members: membership(at: 0).description
        case .cut:
            "cut [\((0..<cut.width(atLeast: members)).map { "\(cut[$0])" }.joined(separator: " "))] at \(cut.timestamp)"
        }
    }
}

extension Record {
    func text(_ members: Int) -> String {
        switch self {
        case .batch(let batch): "batch \(batch.lane)/\(batch.position)"
        case .item(.promise(let ballot)): "promise \(ballot)"
        case .item(.vote(let slot, let ballot, let half, let entry)):
            "vote \(ballot)\(half.text) slot \(slot) \(entry.text(members))"
        case .item(.outstanding(let outstanding)): outstanding.description
        case .item(.versions(let versions)): "in force: \(versions)"
        case .item(.closedStarts(let member, let generation)): "closed the starts of \(member) before \(generation)"
        case .item(.members(let members)): members.description
        case .item(.closed(let slot, let ballot)): "vow \(ballot) slot \(slot)"
        case .item(.decided(let first, let last)): "decided \(first)…\(last)"
        case .item(.decidedEntry(let slot, let entry)): "decided entry slot \(slot) \(entry.text(members))"
        }
    }
}

extension Half {
    var text: String { self == .fast ? " half 0" : "" }
}

extension Message {
    func text(_ members: Int) -> String {
        if let batch { return "batch \(batch.lane)/\(batch.position)" }
        return body.withUnsafeBytes { bytes in
            var reader = WireReader(bytes)
            switch kind {
            case .propose:
                return Propose.decode(bytes, members: members).map {
                    "propose \($0.ballot)\($0.half.text) slot \($0.slot) \($0.entry.text(members))"
                } ?? "a malformed proposal"
            case .prepare:
                return Prepare.decode(bytes).map { "prepare \($0.ballot) from slot \($0.from)" }
                    ?? "a malformed prepare"
            case .close:
                return Close.decode(bytes).map { "close \($0.ballot) slots \($0.first)…\($0.last)" }
                    ?? "a malformed close"
            case .turnOrder:
                return TurnOrder.decode(bytes).map { "turns of \($0.proposers) in \($0.ballot) from slot \($0.from)" }
                    ?? "malformed turns"
            case .shortVote:
                return ShortVote.decode(bytes).map {
                    "short vote in \($0.votes.ballot) for slots \($0.votes.first)…\($0.votes.last)"
                } ?? "a malformed short vote"
            case .promise: return promiseText(&reader, members)
            case .status: return StatusMessage.decode(bytes, members: members).map(statusText) ?? "a malformed status"
            case .reject:
                return Reject.decode(bytes).map { "reject \($0.ballot), promised \($0.promise)" }
                    ?? "a malformed reject"
            case .entries:
                return EntriesHeader.decode(&reader).map { "entries of \($0.count) slots from \($0.first) on" }
                    ?? "malformed entries"
            case .snapshotOffer:
                return SnapshotOffer.decode(bytes, members: members).map { "snapshot of slot \($0.name.slot)" }
                    ?? "a malformed snapshot"
            case .readmit: return Readmit.decode(bytes).map { "question: \($0.question)" } ?? "a malformed question"
            case .readmitAnswer:
                return ReadmitAnswer.decode(bytes, members: members).map {
                    "answer to \($0.asked.question): promised \($0.promise), slot \($0.slot)"
                } ?? "a malformed answer"
            default: return "\(kind)"
            }
        }
    }

    private func promiseText(_ reader: inout WireReader, _ members: Int) -> String {
        guard let header = PromiseHeader.decode(&reader) else { return "a malformed promise" }
        var text = "promise \(header.ballot), decided to \(header.commitIndex)"
        for _ in 0..<header.votes {
            guard let vote = ReportedVote.decode(&reader, members: members) else { break }
            text += ", voted \(vote.ballot)\(vote.half.text) slot \(vote.slot) \(vote.entry.text(members))"
        }
        return text
    }
    private func statusText(_ status: StatusMessage) -> String {
        let votes =
            status.votes.isEmpty
            ? "no votes" : "votes in \(status.votes.ballot) for slots \(status.votes.first)…\(status.votes.last)"
        var marks = ""
        for i in 0..<status.marks.count where !status.marks.values[i].isNone {
            let half = status.marks.values[i].half
            marks += ", \(half == nil ? "closed" : "voted")\(half?.text ?? "") slot \(status.marks.first + UInt64(i))"
        }
        if !marks.isEmpty { marks = ", in \(status.marks.ballot)" + marks }
        let any = status.anyFrom > 0 ? ", any \(status.sequencing) from slot \(status.anyFrom)" : ""
        return "status: \(votes)\(marks)\(any), decided to \(status.commitIndex)"
    }
}
