// What one process appends, sends, decides and executes, as lines of a ``StepLog``. It judges nothing.
import TriremeCore
import TriremeRuntime
import TriremeStorage

package final class ProcessSteps: CoreObserver {
    private let name: String
    private let member: ReplicaID
    private let log: StepLog
    /// Its disk, and what the world has done that the specification lacks.
    private let setting: String
    /// What the start has read. A start that fails writes nothing.
    private var found: [String] = []
    /// The explorer lets a core count its records from 0 again. So many came before that.
    package var earlierRecords: LogIndex = 0
    private var commitIndex: UInt64 = 0
    /// An answer to a prepare has arrived when all its parts have.
    private var heardParts: [String: Set<Int>] = [:]
    private var rounds: (begun: UInt64, passed: UInt64) = (0, 0)
    // Most statuses repeat these, and a message that was sent once may arrive any number of times.
    private var votes: VoteRun = .none
    private var marks: VoteMarks = .none
    private var fastPath: (ballot: Ballot, from: UInt64) = (.none, 0)
    private var statusCounter: UInt64 = 0
    /// The commands of a batch share one line.
    private var lastReply: String = ""

    package init(of member: ReplicaID, setting: String, log: StepLog) {
        (name, self.member, self.setting, self.log) = (log.nameNextProcess(), member, setting, log)
    }

    private func write(_ line: String) { log.write(name + " " + line) }

    package func read(_ event: RecoveryEvent) {
        switch event {
        case .batch(let batch, _, _): read(batch)
        case .item(let item): read(item)
        case .snapshot, .damagedBatch, .mark: break
        }
    }
    package func read(_ batch: BatchDescriptor) { found.append(text(batch)) }
    package func read(_ item: LogItem) { if let record = text(item) { found.append(record) } }

    /// From now on each record that the disk completes gets a line. It comes from the disk's bytes, and not from the engine.
    package func watch(_ image: DiskImage) {
        image.stored = { [self] bytes in
            var offset: Int = 0
            while offset < bytes.count, let base = bytes.baseAddress?.advanced(by: offset) {
                let header: RecordHeader? = RecordHeader(base)
                if let header, header.kind == .batch { write("stored " + text(header.content)) }
                if let header, header.kind == .items {
                    for item in header.items(base) { if let record = text(item) { write("stored " + record) } }
                }
                offset += header?.recordBytes ?? Limits.pageBytes
            }
        }
    }

    /// A client of this process has got the reply to a command.
    ///
    /// - Parameter batch: the command's, if the client can tell.
    package func replied(inSlot slot: UInt64, batch: BatchDescriptor? = nil) {
        let line: String =
            "reply \(slot)" + (batch.map { " \($0.lane) \($0.generation.rawValue) \($0.sequence)" } ?? "")
        if exchange(&lastReply, with: line) != line { write(line) }
    }

    package func repaired(_ batch: BatchDescriptor, core: borrowing ReplicaCore) {
        append(text(batch), at: core.appended)
    }
    private func append(_ record: String, at index: LogIndex) { write("append \(earlierRecords + index) \(record)") }

    package func started(as generation: Generation, core: borrowing ReplicaCore) {
        log.readers.remove(member)
        write("open \(member) \(generation.rawValue) \(setting)")
        for record in exchange(&found, with: []) { write("found " + record) }
        install(core.snapshot.slot, core.snapshot.cut)
        writeCommits("log", core)
        write("start")
    }

    package func stepped(_ event: Event?, effects: borrowing Effects, from first: Int, core: borrowing ReplicaCore) {
        var source = "votes"
        switch event {
        case .appended(let batch), .appendedLone(let batch, _): append(text(batch), at: core.appended)
        case .durable(let index): write("durable \(earlierRecords + index)")
        case .snapshotDurable(let slot, let cut): write("snapshot \(slot)\(StepLog.text(cut))")
        case .snapshotInstalled(let slot, let cut, _): install(slot, cut)
        case .readmitted where !core.recalling.mayHaveLostVows: write("readmitted")
        case .message(.entries, _, _): source = "entries"
        case .message(.promise, let from, let body):
            var reader = WireReader(body)
            guard let header = PromiseHeader.decode(&reader) else { break }
            let line = "hears \(StepLog.text(header.ballot)) \(from)"
            // A repeated answer may be another one, whose parts do not complete the first.
            let answer = "\(line) \(header.commitIndex) \(header.parts)"
            heardParts[answer, default: []].insert(Int(header.part))
            if heardParts[answer, default: []].count >= header.parts { write(line) }
        default: break
        }
        var index = core.appended
        for i in first..<effects.count where item(effects[i], core) != nil { index -= 1 }
        for i in first..<effects.count {
            if let item = item(effects[i], core) {
                index += 1
                if let record = text(item) { append(record, at: index) }
            } else if case .immediate(let message, _) = effects[i] {
                write(message)
            }
        }
        writeCommits(source, core)
    }

    /// They are written with the effects, since the own vote for a proposal is appended before the proposal leaves.
    private func write(_ message: FreeMessage) {
        switch message {
        case .propose(let it): write("propose " + text(it.slot, it.ballot, it.half, it.entry))
        case .turnOrder(let order):
            let proposers = order.proposers.enumerated().map { " \($1):\(order.starts[$0].rawValue)" }.joined()
            write("turns \(StepLog.text(order.ballot)) \(order.from)\(proposers)")
        default: break
        }
    }

    private func item(_ effect: Effect, _ core: borrowing ReplicaCore) -> LogItem? {
        switch effect {
        case .append(let item): item
        case .countVote(let slot): core.acceptor.vote(for: slot)
        case .immediate, .afterDurable: nil
        }
    }

    private func install(_ slot: UInt64, _ cut: Cut) {
        write("install \(slot)\(StepLog.text(cut))")
        commitIndex = max(commitIndex, slot)
    }

    private func writeCommits(_ source: String, _ core: borrowing ReplicaCore) {
        while commitIndex < core.learner.commitIndex {
            commitIndex += 1
            write("commit \(commitIndex) \(core.learner.history.entry(commitIndex).map(log.name) ?? 0) \(source)")
        }
    }

    package func sent(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer) {
        var reader = WireReader(body)
        let founders = log.founding.members
        if kind == .status, let status = StatusMessage.decode(body, members: founders) {
            write(status)
        } else if kind == .shortVote, let short = ShortVote.decode(body) {
            write(short.votes)
        } else if kind == .prepare, let prepare = Prepare.decode(body) {
            write("prepare \(StepLog.text(prepare.ballot))")
        } else if kind == .promise, let header = PromiseHeader.decode(&reader) {
            for _ in 0..<header.votes {
                guard let vote = ReportedVote.decode(&reader, members: founders) else { break }
                write("lists " + text(vote.slot, vote.ballot, vote.half, vote.entry))
            }
            guard header.part + 1 == header.parts else { return }
            write("answer \(StepLog.text(header.ballot)) \(max(header.from, header.commitIndex + 1))")
        }
    }

    private func write(_ run: VoteRun) {
        guard !run.isEmpty, exchange(&votes, with: run) != run else { return }
        write("report \(StepLog.text(run.ballot)) \(run.first) \(run.last)")
    }

    private func write(_ status: StatusMessage) {
        statusCounter = status.number.counter
        write(status.votes)
        let ballot = status.marks.ballot
        for i in 0..<status.marks.count {
            let (slot, mark) = (status.marks.first + UInt64(i), status.marks.values[i])
            guard !mark.isNone, mark != marks.mark(slot, in: ballot) else { continue }
            write(
                "mark \(slot) \(StepLog.text(ballot))"
                    + (mark.half.map { " \($0.rawValue) \(mark.rawValue >> 2)" } ?? ""))
        }
        marks = status.marks
        if status.anyFrom > 0, fastPath != (status.sequencing, status.anyFrom) {
            fastPath = (status.sequencing, status.anyFrom)
            write("any \(StepLog.text(fastPath.ballot)) \(fastPath.from)")
        }
        let echoes = log.readers.filter { $0 != member && status.echoes[$0.index].counter > 0 }.map {
            " \($0):\(status.echoes[$0.index].generation.rawValue):\(status.echoes[$0.index].counter)"
        }
        // A learner's echo counts in no quorum. A member that has lost its disk must send none.
        guard !echoes.isEmpty, !status.flags.contains(.observes) || status.flags.contains(.hasForgotten) else { return }
        write("echo \(status.epoch) \(max(status.highestVoted, status.commitIndex))\(echoes.joined())")
    }

    package func executes(_ step: ExecutionStep) {
        switch step {
        case .batches(let slot, let lane, let generation, let first, let last, _):
            write("execute \(slot) \(lane) \(generation.rawValue) \(first) \(last)")
        case .endOfSlot(let slot): write("executed \(slot)")
        }
    }

    package func reviewed(_ now: ReadRounds, core: borrowing ReplicaCore) {
        if now.begun > rounds.begun { write("read \(now.begun) \(statusCounter + 1)") }
        if now.passed > rounds.passed { write("serve \(now.passed)") }
        rounds = (now.begun, now.passed)
        if now.isOpen { log.readers.insert(member) } else { log.readers.remove(member) }
    }

    private func text(_ batch: BatchDescriptor) -> String {
        "batch \(batch.lane) \(batch.generation.rawValue) \(batch.sequence)"
    }

    private func text(_ slot: UInt64, _ ballot: Ballot, _ half: Half, _ entry: Entry) -> String {
        "\(slot) \(StepLog.text(ballot)) \(half.rawValue) \(log.name(entry))"
    }

    /// Nil for the records that the specification lacks.
    private func text(_ item: LogItem) -> String? {
        switch item {
        case .promise(let ballot): "promise \(StepLog.text(ballot))"
        case .vote(let slot, let ballot, let half, let entry): "vote " + text(slot, ballot, half, entry)
        case .closed(let slot, let ballot): "vow \(slot) \(StepLog.text(ballot))"
        case .outstanding, .decided, .versions, .closedStarts, .members, .decidedEntry: nil
        }
    }
}
