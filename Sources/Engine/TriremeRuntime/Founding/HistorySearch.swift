// Gets a new data directory its history (PROTOCOL §9, founding). The core gets no message and no tick meanwhile. The reactor's thread.
import TriremeCore
import TriremeStorage
import TriremeTransport

/// What a data directory has to store before its replica goes on.
public struct HistoryRecord: Equatable, Sendable {
    public var history: ClusterHistory
    /// Set where the replica joins: it is non-voting, and this generation is above those of its member's earlier machines.
    public var joiningAs: Generation?
}

/// It gives a ``HistoryAgreement`` its messages and timers, and asks the members before the replica joins them.
final class HistorySearch {
    private static let repeatNanoseconds: UInt64 = 20_000_000
    /// Founders that start together log nothing.
    private static let noticeNanoseconds: UInt64 = 2_000_000_000

    private let configuration: CoreConfiguration
    private let base: UInt64
    private let replacesMember: Bool
    private let quorums: Quorums
    /// Once too few have answered, silence does not end the wait either.
    private var waitsForQuorum: Bool = false
    private var random: CoreRandom
    private var agreement: HistoryAgreement
    private var inquiry: JoinInquiry?
    private var joiningAs: Generation?
    private var startedAt: UInt64?
    private var sendAt: UInt64 = 0
    /// The last message of each member, and when it came.
    private var heard: [ReplicaID: (message: FoundingMessage, at: UInt64)] = [:]
    private var toldObstacle: Sentence?
    private var askHost: () -> FoundingPermit = { .granted }
    private var permit: FoundingPermit = .granted

    /// The owner stores this record, and then calls ``noteStored()``. It does not change in between.
    private(set) var unstored: HistoryRecord?

    /// - Parameter restored: the snapshot that the directory begins with.
    init(stored: ClusterHistory, restored: SnapshotDescription?, _ settings: EngineSettings) {
        random = CoreRandom(seed: settings.seed ^ 0x48_4953_544F_5259)
        (configuration, base) = (settings.core, restored.map { max(1, $0.slot &+ $0.cut.timestamp) } ?? 0)
        (replacesMember, quorums) = (settings.replacesMember, settings.listedQuorums ?? settings.core.quorums)
        agreement = Self.agreement(from: stored, configuration, base, &random)
    }

    private static func agreement(
        from stored: ClusterHistory, _ core: CoreConfiguration, _ base: UInt64, _ random: inout CoreRandom
    ) -> HistoryAgreement {
        HistoryAgreement(stored: stored, me: core.me, founders: core.members, base: base, nonce: max(1, random.next()))
    }

    /// Call it before the first turn. The search repeats the question until it is answered.
    ///
    /// A restored directory asks nobody. Its host may have run empty before the restore, which would pass for a loss.
    func require(_ askHost: @escaping () -> FoundingPermit) {
        if base == 0 { (self.askHost, permit) = (askHost, .pending("")) }
    }

    var isJoining: Bool { agreement.stored.stage == .joining || agreement.existing != nil }
    var dueAt: UInt64 { joiningAs == nil ? min(sendAt, inquiry?.dueAt ?? .max) : sendAt }

    func take<Wire: Network & ~Copyable>(
        _ kind: DatagramKind, from member: ReplicaID, _ body: UnsafeRawBufferPointer, others: MemberSet, now: UInt64,
        network: inout Wire
    ) {
        // Its sender has no history yet either, and may have heard one that no longer has a member.
        if kind == .recall, Recall.decode(body)?.generation == .zero { return }
        if kind != .founding {
            agreement.noteHistory(network.lastHistory)
        } else if let message = FoundingMessage.decode(body) {
            heard[member] = (message, now)
            if permit == .granted || message.history.isSettled, agreement.take(message, from: member) { sendAt = now }
        }
        guard agreement.isDecided else { return }
        network.history = agreement.existing ?? agreement.wanted.id
        if agreement.existing != nil, inquiry == nil { inquiry = JoinInquiry(configuration, now: now) }
        if kind != .founding { inquiry?.noteLife(now: now) }
        inquiry?.take(kind, from: member, body, others: others, now: now)
        guard kind == .members else { return }
        // A member that has moved calls this machine. It is asked at its new address.
        var reader = WireReader(body)
        _ = reader.take(UInt64.self)
        let address: IPAddress = reader.takeMembershipAndFounders().membership.seats[member.index].address
        if reader.isComplete, address != 0 { network.move(member, to: address) }
    }

    func turn<Wire: Network & ~Copyable>(
        others: MemberSet, now: UInt64, wallClock: UInt64, network: inout Wire, tally: inout Tally
    ) {
        let waited: UInt64 = now - (startedAt ?? now)
        startedAt = startedAt ?? now
        if case .pending = permit, now >= sendAt { reviewPermit() }
        if permit == .granted, waited >= configuration.timing.listenNanoseconds { agreement.noteSilence() }
        if joiningAs == nil {
            joiningAs = inquiry?.turn(others: others, now: now, wallClock: wallClock, network: &network)
            if joiningAs != nil, inquiry?.hasFoundLife == false { searchAgain(network: &network) }
            // A join closes the member's former directory for good. That may only be unmounted, and too few others may be left without it.
            if joiningAs != nil, !replacesMember, waitsForQuorum || inquiry?.isUnanswered == false,
                inquiry?.hasFound(quorums) == false
            {
                (joiningAs, inquiry, waitsForQuorum) = (nil, JoinInquiry(configuration, now: now), true)
                tell(Self.tooFewAnswers, tally: &tally)
            }
            if joiningAs != nil, inquiry?.isUnanswered == true, !others.isEmpty { tally.note(Self.unanswered) }
        }
        if unstored == nil { unstored = nextRecord }
        guard now >= sendAt else { return }
        sendAt = now + Self.repeatNanoseconds
        guard !agreement.isDecided else { return }
        for member in others where permit == .granted || isJoining {
            network.send(.founding, to: member) { agreement.message(to: member).encode(into: &$0) }
        }
        if waited >= Self.noticeNanoseconds { tellWait(others: others, now: now, tally: &tally) }
    }

    /// Returns the record once it is final.
    func noteStored() -> HistoryRecord? {
        guard let record = unstored.take() else { preconditionFailure("no record was to be stored") }
        guard !record.history.isSettled else { return record }
        agreement.noteStored(record.history)
        sendAt = 0
        return nil
    }

    private func reviewPermit() {
        guard unstored == nil, !agreement.isDecided else { return }
        permit = askHost()
        guard case .denied = permit, agreement.stored.stage != .joining else { return }
        let joining = ClusterHistory(.joining)
        (unstored, agreement) = (
            HistoryRecord(history: joining), Self.agreement(from: joining, configuration, base, &random)
        )
    }

    /// The history that was heard has no member any more.
    private func searchAgain<Wire: Network & ~Copyable>(network: inout Wire) {
        (joiningAs, inquiry, network.history) = (nil, nil, nil)
        // ◆ Only members that came later call an only founder. So its cluster has grown, even if they are silent now.
        if configuration.members == 1 { unstored = unstored ?? HistoryRecord(history: ClusterHistory(.joining)) }
        agreement = Self.agreement(from: unstored?.history ?? agreement.stored, configuration, base, &random)
    }

    private var nextRecord: HistoryRecord? {
        guard let existing = agreement.existing else {
            return agreement.wanted == agreement.stored ? nil : HistoryRecord(history: agreement.wanted)
        }
        return joiningAs.map { HistoryRecord(history: ClusterHistory(.settled, id: existing), joiningAs: $0) }
    }

    /// Logs each obstacle once.
    private func tellWait(others: MemberSet, now: UInt64, tally: inout Tally) {
        let recent = heard.filter { now - $0.value.at < Self.noticeNanoseconds }.mapValues(\.message)
        let silent = MemberSet(others.members.filter { recent[ReplicaID($0)] == nil })
        let unfit = MemberSet(recent.filter { $1.history.stage == .joining || $1.base != base }.map(\.key.index))
        let obstacle: Sentence
        if case .denied(let reason) = permit {
            obstacle = reason
        } else if isJoining {
            obstacle =
                "join: no member with data answers, so this replica waits. Start the other members. If the cluster has never run, stop this "
                + "replica, and empty its directory. Then \(.run) \(.restore) there if the clusterID is from a backup, and else start with \(.format)"
        } else if case .pending(let reason) = permit {
            obstacle = reason
        } else if !unfit.isEmpty {
            obstacle =
                "founding: \(unfit.words) cannot found the cluster with this replica. Either all founders start empty with \(.format), or all are "
                + "restored from the same backup. Empty the directory that differs, and do there what you did at the others"
        } else if !silent.isEmpty {
            obstacle =
                "founding: this replica waits for \(silent.words), since a silent founder may have the cluster's data. Start all founders, and "
                + "check the network if they run"
        } else {
            return
        }
        tell(obstacle, tally: &tally)
    }
    private func tell(_ obstacle: Sentence, tally: inout Tally) {
        if exchange(&toldObstacle, with: obstacle) != obstacle { tally.note(obstacle) }
    }

    private static var tooFewAnswers: Sentence {
        "join: the cluster exists already, and too few members with data answer, so this empty replica waits. Start the others, or restart it with "
            + "its volume mounted. If only its cluster file is old, empty its directory, and start with \(.join). If most members' data is lost, \(Advice.rescue)"
    }

    private static var unanswered: Sentence {
        "join: no member says what it remembers, so this machine's clock alone numbers its incarnations; if the others refuse it as replaced, "
            + "empty its directory, and join again while they are up"
    }
}
