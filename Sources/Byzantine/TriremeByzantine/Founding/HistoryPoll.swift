// Gets a new data directory its history, although f members may lie (docs/internals/byzantine-protocol.md#founding). Pure.
import TriremeCore

/// A ``HistoryAgreement`` believes any one member. This type takes each of its steps only once enough members bear it out.
///
/// The owner stores ``unstored``, and then calls ``noteStored(_:)``. It starts its core once the history ``isConfirmed``.
package struct HistoryPoll {
    /// A member's last message counts for so long.
    private static let memoryNanoseconds: UInt64 = 2_000_000_000

    private let me: Int
    private let members: Int
    private let base: UInt64
    private let nonce: UInt64
    /// `nil` once the directory has its history.
    private var agreement: HistoryAgreement?
    private var heard: [Int: (message: FoundingMessage, at: UInt64)] = [:]
    private var stored: ClusterHistory

    /// - Parameters:
    ///   - base: names the state with which this member would found the cluster.
    ///   - nonce: random, and not 0.
    package init(stored: ClusterHistory, me: Int, members: Int, base: UInt64, nonce: UInt64) {
        (self.stored, self.me, self.members, self.base, self.nonce) = (stored, me, members, base, nonce)
        agreement = newAgreement
    }

    private var faults: Int { (members - 1) / 3 }
    private var newAgreement: HistoryAgreement? {
        guard !stored.isSettled else { return nil }
        return HistoryAgreement(stored: stored, me: ReplicaID(me), founders: members, base: base, nonce: nonce)
    }

    // MARK: Messages

    package func message(to member: Int) -> FoundingMessage {
        agreement?.message(to: ReplicaID(member)) ?? FoundingMessage(stored)
    }
    func hears(_ member: Int) -> Bool { heard[member] != nil }

    /// Returns whether the sender should get a message now.
    @discardableResult package mutating func take(_ message: FoundingMessage, from member: Int, now: UInt64) -> Bool {
        precondition(member != me && (0..<members).contains(member), "the link names the sender")
        // No founding draws the ID 0, which stands for those of earlier releases.
        guard message.history != ClusterHistory(.pledged) else { return false }
        heard[member] = (message, now)
        guard !message.history.isSettled else { return false }
        let isNews: Bool = agreement?.take(message, from: ReplicaID(member)) == true
        // A founder has lost a pledge that member 0 has counted. The new agreement collects the pledges again.
        if agreement?.isDecided == true, !haveAllPledged { agreement = newAgreement }
        return isNews
    }

    package mutating func forgetSilentMembers(now: UInt64) {
        heard = heard.filter { now - $0.value.at < Self.memoryNanoseconds }
    }

    private func others(where holds: (FoundingMessage) -> Bool) -> [Int] {
        heard.filter { holds($0.value.message) }.keys.sorted()
    }
    private func all(_ holds: (FoundingMessage) -> Bool) -> Bool { others(where: holds).count == members - 1 }

    // MARK: Decisions

    /// The history that f + 1 others have stored. One of them is honest.
    private var existing: UInt64? {
        heard.values.map(\.message.history).first { history in
            history.isSettled && others { $0.history == history }.count > faults
        }?.id
    }
    /// No other member had a history when this process began. So no earlier directory of this member has voted.
    private var mayPledge: Bool { all { $0.isOfFounder && $0.base == base && $0.echo == nonce } }
    private var haveAllPledged: Bool { stored.stage == .pledged && all { $0.history.id == stored.id } }

    /// What the directory has to store next.
    package var unstored: ClusterHistory? {
        guard let wanted = agreement?.wanted else { return nil }
        if let existing { return ClusterHistory(.settled, id: existing) }
        if haveAllPledged, wanted.isSettled || !others(where: \.history.isSettled).isEmpty {
            return ClusterHistory(.settled, id: stored.id)
        }
        return wanted.stage == .pledged && wanted != stored && mayPledge ? wanted : nil
    }

    /// Whether that history was founded without this directory. An earlier directory of this member may have voted there.
    package func joins(_ history: ClusterHistory) -> Bool {
        history.isSettled && stored != ClusterHistory(.pledged, id: history.id)
    }

    package mutating func noteStored(_ history: ClusterHistory) {
        precondition(!stored.isSettled, "a settled history never changes")
        stored = history
        if history.isSettled { agreement = nil } else { agreement?.noteStored(history) }
    }

    /// The member votes only once another honest one has stored its history. That one then prevents every further pledge.
    package var isConfirmed: Bool { stored.isSettled && others { $0.history == stored }.count > faults }

    // MARK: The operator

    /// Why the member waits, and the step that goes on.
    ///
    /// - Parameter dropsDatagrams: a silent member's datagrams keep coming, and do not decrypt.
    package func obstacle(dropsDatagrams: Bool) -> String {
        let holders: [Int] = others(where: \.history.isSettled)
        let emptyCount: Int = others(where: \.history.isEmpty).count + (stored.isEmpty ? 1 : 0)
        let unfit: [Int] = others { !$0.isOfFounder || $0.base != base }
        let silent: [Int] = (0..<members).filter { $0 != me && !hears($0) }
        if stored.isSettled, let existing, existing != stored.id { return StallWatch.otherHistory }
        if !holders.isEmpty, emptyCount > faults {
            return "only \(Self.names(holders)) \(holders.count == 1 ? "has" : "have") the cluster's data, and "
                + StallWatch.lostDisks
        }
        if holders.isEmpty, stored.stage != .joining, !unfit.isEmpty {
            return "\(Self.names(unfit)) cannot found the cluster with it: every founder needs format: true, and the "
                + "same backup or initial state; empty the directory that differs, and start it like the others"
        }
        if !silent.isEmpty {
            return "it waits for \(Self.names(silent))"
                + (dropsDatagrams
                    ? ", and " + StallWatch.droppedDatagrams
                    : ", which may have the cluster's data: start all members, and check the network if they run")
        }
        if holders.isEmpty, stored.stage == .joining {
            return
                "no member has the cluster's data: if the cluster has never run, empty this directory and start with "
                + "format: true; else found a new cluster from a backup"
        }
        return
            "the founders have not agreed yet: if that lasts, one has lost its directory or lies, so start all again "
            + "in new directories"
    }

    private static func names(_ members: [Int]) -> String {
        (members.count == 1 ? "member " : "members ") + members.map(String.init).joined(separator: ", ")
    }
}

extension ClusterHistory {
    /// Whether the directory has agreed to no history.
    var isEmpty: Bool { stage == .empty || stage == .joining }
}

extension FoundingMessage {
    /// Whether its sender may still found a history.
    fileprivate var isOfFounder: Bool { history.stage == .empty || history.stage == .pledged }
}
