// Which message arrives next in a random walk: the one on the channel with the highest priority.
import TriremeCore

/// Keeps the messages of a walk by channel: a sender, a receiving process and a topic. A channel keeps its priority until the walk
/// changes it, so a message can wait through a whole election or readmission. Uniform choices would almost never leave one waiting so long.
struct Scheduler {
    /// Kinds of message that are held back together.
    private enum Topic: Int, CaseIterable {
        case batch, proposal, status, prepare, promise, catchUp, snapshot, start

        init(_ kind: DatagramKind) {
            switch kind {
            case .batch: self = .batch
            // A topic that differs from that of statuses lets it overtake them, or stay far behind.
            case .shortVote: self = .catchUp
            case .propose, .close, .turnOrder: self = .proposal
            case .status: self = .status
            case .prepare, .handOver: self = .prepare
            case .promise, .reject: self = .promise
            case .entryRequest, .entries: self = .catchUp
            case .snapshotOffer: self = .snapshot
            default: self = .start
            }
        }
    }
    private struct Delivery {
        let message: MessageID
        let process: Int
        let channel: Int
        var hasArrived = false
        /// An old message passes a channel that is held.
        var isOld = false
    }

    private let members: Int
    private var random: CoreRandom
    /// By channel. Nothing arrives on a channel that is held.
    private var priorities: [UInt8]
    private var isHeld: [Bool]
    /// By topic: whether half of its messages are lost for all their receivers.
    private var losesMessages = Array(repeating: false, count: Topic.allCases.count)
    /// What has not arrived yet, oldest first.
    private var waiting: [Delivery] = []
    /// What has arrived or was lost. Any of it may come again.
    private var past: [Delivery] = []
    private var known: Set<MessageID> = []
    /// What was sent since the last change. A process asks again in every turn, which would never end.
    private var recent: Set<MessageID> = []
    /// By process: the questions of its last turn and its last status, which it repeats as time passes.
    private var questions: [[MessageID]]
    private var statuses: [MessageID?]

    init(members: Int, seed: UInt64) {
        self.members = members
        var random = CoreRandom(seed: seed)
        let channels = members * 2 * members * Topic.allCases.count
        priorities = (0..<channels).map { _ in UInt8(random.below(256)) }
        isHeld = Array(repeating: false, count: channels)
        questions = Array(repeating: [], count: 2 * members)
        statuses = Array(repeating: nil, count: 2 * members)
        self.random = random
    }

    private func channel(from sender: Int, to process: Int, _ topic: Topic) -> Int {
        (sender * 2 * members + process) * Topic.allCases.count + topic.rawValue
    }

    /// A process has taken a turn.
    mutating func sent(by sender: Int, _ node: Node) {
        questions[sender].removeAll()
        for number in node.sent {
            let message = node.vocabulary.messages[Int(number)]
            if [.recall, .readmit, .prepare, .entryRequest, .members].contains(message.kind) {
                questions[sender].append(number)
            }
            if message.kind == .status { statuses[sender] = number }
            if recent.insert(number).inserted { send(number, message, by: sender) }
        }
    }
    /// Both processes of each member that it is for may get it.
    private mutating func send(_ number: MessageID, _ message: Message, by sender: Int) {
        guard known.insert(number).inserted else { return resend { delivery, _ in delivery.message == number } }
        let isLost = losesMessages[Topic(message.kind).rawValue] && random.oneIn(2)
        for process in 0..<2 * members where message.to.contains(ReplicaID(process % members)) {
            let channel = channel(from: sender % members, to: process, Topic(message.kind))
            let delivery = Delivery(message: number, process: process, channel: channel)
            if isLost { past.append(delivery) } else { waiting.append(delivery) }
        }
    }

    /// The next delivery among the processes that run, or `nil` when only held channels have any.
    mutating func next(running: [Bool]) -> Step? {
        var best: Int?
        for (place, delivery) in waiting.enumerated()
        where running[delivery.process] && (delivery.isOld || !isHeld[delivery.channel]) {
            if best.map({ priorities[waiting[$0].channel] < priorities[delivery.channel] }) ?? true { best = place }
        }
        guard let best else { return nil }
        var delivery = waiting.remove(at: best)
        (delivery.hasArrived, delivery.isOld) = (true, false)
        past.append(delivery)
        return Step(delivery.process, .deliver(delivery.message))
    }

    // MARK: Changes

    /// The processes that run ask their open questions again, and perhaps repeat their statuses.
    mutating func retry(running: [Bool]) {
        let hasHeartbeats = random.oneIn(2)
        var (asked, told): (Set<MessageID>, Set<MessageID>) = ([], [])
        for process in running.indices where running[process] {
            asked.formUnion(questions[process])
            if hasHeartbeats, let status = statuses[process] { told.insert(status) }
        }
        recent.formUnion(asked)
        resend { delivery, _ in
            asked.contains(delivery.message) || (!delivery.hasArrived && told.contains(delivery.message))
        }
    }

    /// Most old messages of some topics arrive, whoever has restarted since: at one process, or at all where they have not arrived yet.
    mutating func replayOld(to process: Int?) {
        let topics = random.oneIn(2) ? .max : random.next() | random.next()
        // Numbers rise with time. Leaving the newer messages out lets an old exchange go on undisturbed.
        let newest = random.oneIn(3) ? .max : past.isEmpty ? 0 : random.pick(past).message
        let losses = random.pick([2, 8, 1_000])
        let first = waiting.count
        defer { for place in first..<waiting.count { waiting[place].isOld = true } }
        resend { delivery, random in
            (process.map { $0 == delivery.process } ?? !delivery.hasArrived) && delivery.message <= newest
                && topics >> (delivery.channel % Topic.allCases.count) & 1 == 1 && !random.oneIn(losses)
        }
    }
    private mutating func resend(where isChosen: (Delivery, inout CoreRandom) -> Bool) {
        var (random, chosen) = (random, [Delivery]())
        past.removeAll { delivery in
            guard isChosen(delivery, &random) else { return false }
            chosen.append(delivery)
            return true
        }
        waiting += chosen
        self.random = random
    }

    /// No channel is held or loses messages any more. Open questions are asked again, and these processes get every batch again.
    mutating func heal(running: [Bool], lagging: [Bool]) {
        isHeld = isHeld.map { _ in false }
        losesMessages = losesMessages.map { _ in false }
        recent.removeAll()
        retry(running: running)
        let first = waiting.count
        resend { delivery, _ in
            lagging[delivery.process] && delivery.channel % Topic.allCases.count == Topic.batch.rawValue
        }
        // A batch that comes early is lost.
        waiting[first...].sort { $0.message < $1.message }
    }
    /// What was sent to a process before it existed is lost, or arrives much later.
    mutating func setAside(for process: Int) {
        past += waiting.filter { $0.process == process }
        waiting.removeAll { $0.process == process }
    }

    /// Everything in flight is lost, or arrives much later.
    mutating func setAside() {
        past += waiting
        waiting.removeAll()
    }

    /// Draws all priorities again, and for each topic which of its channels are held and whether it loses messages.
    mutating func change(near member: Int, seed: UInt64) {
        random = CoreRandom(seed: seed)
        recent.removeAll()
        for channel in priorities.indices { priorities[channel] = UInt8(random.below(256)) }
        let all = MemberSet.first(members)
        // Half of the changes cut the same members off in every topic.
        let cutOff = random.oneIn(2) ? some(near: member) : MemberSet()
        let calm = random.pick([2, 4, 16])
        for topic in Topic.allCases {
            var (senders, receivers) = (cutOff, cutOff)
            losesMessages[topic.rawValue] = false
            if random.oneIn(topic == .start ? 4 * calm : calm) {
                switch random.below(4) {
                case 0: senders = all
                case 1: senders = some(near: member)
                case 2: receivers = some(near: member)
                default: losesMessages[topic.rawValue] = true
                }
            } else if topic == .start, !random.oneIn(4) {
                (senders, receivers) = (MemberSet(), MemberSet())
            }
            for sender in 0..<members {
                for process in 0..<2 * members {
                    isHeld[channel(from: sender, to: process, topic)] =
                        senders.contains(ReplicaID(sender)) || receivers.contains(ReplicaID(process % members))
                }
            }
        }
    }
    /// This member, another one, or any set.
    private mutating func some(near member: Int) -> MemberSet {
        MemberSet(
            bits: random.pick([1 << member, 1 << random.below(UInt64(members)), UInt16(random.below(1 << members))]))
    }
}
