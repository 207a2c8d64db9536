// A change of the members as one line of the control protocol: VERB MEMBER VALUE FORCE [MORE], with "-" for what is absent.
import CTrireme
import TriremeControl
import TriremeCore

package struct ChangeWords: CustomStringConvertible {
    /// A member that was heard this recently may only be pausing.
    private static let healthyNanoseconds: UInt64 = 2_000_000_000

    package let verb: String
    package var member: Int?
    /// An address, or for "role" the role.
    package let value: String?
    /// The quorums as JSON, or for "add" the role.
    private let more: String?
    package var force: Bool = false

    /// Earlier releases know these two. Their requests have no last word, and their plans no member.
    package var isOfSeat: Bool { verb == "replace" || verb == "move" }

    package init(_ verb: String, _ member: Int?, _ value: String?, more: String? = nil) {
        self.verb = verb
        self.member = member
        self.value = value
        self.more = more?.filter { !$0.isWhitespace }
    }

    init?(_ words: [String]) {
        let given = words.map { $0 == "-" ? nil : $0 }
        guard (4...5).contains(words.count) else { return nil }
        self.init(words[0], given[1].map { Int($0) ?? -1 }, given[2], more: words.count == 5 ? given[4] : nil)
        force = words[3] == "force"
    }

    package var description: String {
        let words = [verb, member.map(String.init), value, force ? "force" : nil] + (isOfSeat ? [] : [more])
        return words.map { $0 ?? "-" }.joined(separator: " ")
    }

    /// May look up a name.
    func request(at host: ReplicaHost) throws -> ChangeRequest {
        switch (verb, member) {
        case (_, let id?) where isOfSeat:
            return .seat(try host.seatChange(id, address: value, keepsData: verb == "move"))
        case ("add", let id):
            return .add(address: try host.address(value ?? ""), role: try role(more), id: id)
        case ("remove", let id?):
            try checkIsMeant(id, at: host)
            return .assign(nil, to: id, quorums: try quorums(at: host, without: id))
        case ("role", let id?):
            let role = try role(value)
            return .assign(role, to: id, quorums: try quorums(at: host, without: id, with: role == .learner ? nil : id))
        case ("quorums", nil):
            if let quorums = try quorums(at: host) { return .quorums(quorums) }
        default: break
        }
        throw ControlError(Cause.requestUnknown.refusal(after: "\"\(self)\" "))
    }

    /// A script that removes a member and adds another one may be run twice. The new machine has the number by then.
    private func checkIsMeant(_ id: Int, at host: ReplicaHost) throws {
        let report = host.board.report
        guard report.ids.contains(id) else { return }
        let member = report.members[id]
        let place = member.address.description
        if let value {
            guard try host.address(value) != member.address else { return }
            throw ControlError(
                "member \(id) is at \(place) by now, and not at \(value), so nothing was changed: try again")
        }
        guard !force, member.silentNanoseconds < Self.healthyNanoseconds, member.nextRole != .vacant,
            member.seat.arrival.isReused(near: host.agreedTime ?? trm_realtime_nanoseconds() / 1_000)
        else { return }
        let isShared = report.ids.count { report.members[$0].address == member.address } > 1
        throw ControlError(
            "member \(id) runs at \(place), and got a removed member's number within the last day, so nothing was changed: if you mean that "
                + "machine, \(isShared ? "" : "run trireme member remove \(place), or ")add --force")
    }

    private func role(_ word: String?) throws -> MemberRole {
        guard let role = MemberRole(rawValue: word ?? "") else {
            throw ControlError("the role is \"\(word ?? "")\"; it must be voter, learner or witness")
        }
        return role
    }

    /// A rule such as "any 3" counts the voters and witnesses after the change.
    private func quorums(at host: ReplicaHost, without: Int? = nil, with: Int? = nil) throws
        -> Configuration.QuorumSystem?
    {
        guard let more else { return nil }
        let ids = host.board.report.shape.acceptors.members.filter { $0 != without } + (with.map { [$0] } ?? [])
        return try ClusterFile.quorums(more, among: ids.sorted())
    }
}
