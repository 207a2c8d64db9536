// Looks for silent members at their names' present addresses. A lookup may take seconds, so it runs away from the reactor.
import CTrireme
import Dispatch
import Glibc
import TriremeControl
import TriremeRuntime

/// Used on one queue only.
final class AddressKeeper: @unchecked Sendable {
    /// At rest, reviews come once a second. This wait is shorter, so that each of them can look names up.
    private static let lookUpNanoseconds: UInt64 = 900_000_000
    private let reactor: Reactor
    private let path: String
    private var book: AddressBook
    private var saved: AddressBook
    private let isNamed: [Bool]
    /// A replica that catches up may have a newer file than the changes that it reads.
    private var wasCurrent = false
    private var lookUpAt: UInt64 = 0
    private var attempts = 0
    private var sought: Set<Int> = []

    init(_ reactor: Reactor, entries: [String]) {
        self.reactor = reactor
        path = reactor.options.dataDirectory + "/addresses"
        var text: String?
        // The file only helps to find members that have moved, so the replica runs without it.
        do { text = try SmallFile(path: path).readText() } catch {
            reactor.options.tell(.warning("member: \(error.message)"))
        }
        book = AddressBook(entries: entries, text: text ?? "")
        saved = book
        isNamed = entries.map { !$0.isEmpty && HostName.isNeeded($0) }
    }

    /// Allocates nothing while all members are heard at the numbers of the cluster's file.
    func review() {
        let report = reactor.board.report
        for member in report.members.indices where member != report.me && report.members[member].role != .vacant {
            note(member, report)
        }
        wasCurrent =
            report.readiness == .ready
            && (report.members[report.me].isVoting || report.members[report.me].role == .learner)
        if book != saved, !reactor.hasEnded, write(book.text) { saved = book }
        guard trm_monotonic_nanoseconds() >= lookUpAt else { return }
        for member in report.members.indices
        where !report.members[member].isHeard && report.members[member].role != .vacant { seek(member, report) }
        attempts += 1
        lookUpAt = trm_monotonic_nanoseconds() + Self.lookUpNanoseconds
    }

    private func note(_ member: Int, _ report: ReplicaReport) {
        let now = report.members[member]
        let isOther = reactor.options.network.members.first { $0.id.index == member }?.address != now.seat.address
        book.note(seatAddress: now.seat.address, of: member, outdatesEntry: wasCurrent && isOther)
        guard now.isHeard else { return }
        if isNamed[member] || now.seat.address != 0,
            let name = reactor.addresses.introduction(of: member, at: now.address).hostName
        {
            book.note(hostName: name, of: member)
        }
        if sought.remove(member) != nil {
            reactor.options.tell(.info("member: replica \(member) is reached at \(now.address)"))
        }
    }

    private func seek(_ member: Int, _ report: ReplicaReport) {
        let found = book.places(of: member).compactMap {
            try? HostName.onlyAddress($0, "", prefersV6: report.members[report.me].address.isV6)
        }.filter {
            $0 != report.members[member].address
                && MemberChangePlan.refusal(of: $0, for: member, report, force: true) == nil
        }
        guard !found.isEmpty else { return }
        sought.insert(member)
        reactor.addresses.seek(member, at: found[attempts % found.count])
    }

    /// A failure is tried again with the next review.
    private func write(_ text: String) -> Bool { SmallFile(path: path).write(Array(text.utf8)) }
}
