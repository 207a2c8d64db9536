// Answers `trireme member` and `trireme backup`: through the socket in a running replica's directory, and through its admin address.
import Dispatch
import Glibc
import Logging
import TriremeControl
import TriremeCore
import TriremeRuntime
import TriremeStorage

/// One thread at a time uses the socket, and `queue` alone the tickets. It does not keep the replica alive.
package final class ReplicaControl: @unchecked Sendable {
    /// `nil` where there can be none: the replica runs without it.
    let socket: ControlSocket?
    /// Of a shard.
    package let lead: HostLead?
    private weak var replica: ReplicaHost?
    private let configuration: Configuration
    private let directory: String
    private let logger: Logger
    private let queue: DispatchQueue = DispatchQueue(label: "trireme-control")
    private var changes = Tickets<MemberErrand>()
    /// When a command last asked how its change has ended, while it has not heard that.
    private var awaitedAt: ContinuousClock.Instant?
    /// Their commands may be gone before they end.
    private var unlogged: [(errand: MemberErrand, log: ChangeLog)] = []
    private var lastSnapshotRequest: UInt64 = 0
    private var barriers = Tickets<(errand: BarrierErrand, since: ContinuousClock.Instant)>()
    private var comparisons: Tickets<ComparisonWait> = Tickets()
    private var images = Tickets<ImageErrand>()
    private var moments: MomentRequests = MomentRequests()
    private var trials: Tickets<BackupTrial> = Tickets()
    private var lastTrial: BackupTrial?

    package init(_ host: ReplicaHost, directory: String, logger: Logger, lead: HostLead?) {
        (replica, configuration, self.directory, self.logger, self.lead) = (
            host, host.configuration, directory, logger, lead
        )
        socket = ControlSocket.forServing(in: directory, group: host.configuration.controlGroup, warn: host.warn)
    }

    /// Answers a request that comes within so long.
    package func serve(milliseconds: Int32) {
        queue.sync {
            images.dropOld()
            if !unlogged.isEmpty, let replica { logEndedChanges(at: replica) }
        }
        guard let socket else {
            usleep(UInt32(milliseconds) * 1_000)
            return
        }
        socket.serve(milliseconds: milliseconds) { request in
            try queue.sync { try answerTrial(Self.words(request)) ?? answerAndLog(request, from: socket.caller) }
        } follow: { request, connection in
            guard let stream = queue.sync(execute: { stream(after: Self.words(request)) }) else { return }
            let kept = fcntl(connection, F_DUPFD_CLOEXEC, 0)
            // On another thread, since the reader sets the pace. The reader notices a backup that ends early.
            DispatchQueue.global().async {
                withoutSIGPIPE { _ = stream(kept) }
                close(kept)
            }
        }
    }

    /// For a replica that has ended: it may have been asked to remove itself, and that command waits for the answer.
    ///
    /// - Parameter serves: no other thread serves the socket.
    package func finish(serves: Bool) {
        let deadline = ContinuousClock.now + .seconds(3)
        while queue.sync(execute: { awaitedAt.map { .now < $0 + .seconds(1) } == true }), ContinuousClock.now < deadline
        {
            if serves { serve(milliseconds: 100) }
            // An answer to another host is sent from another thread.
            usleep(100_000)
        }
    }

    private static func words(_ request: String) -> [String] { request.split(separator: " ").map(String.init) }

    /// The backup that follows the answer to a request.
    private func stream(after words: [String]) -> ControlAnswer.Stream? {
        let image = words.count == 2 && words[0] == "image-bytes" ? images.remove(words[1])?.image : nil
        guard image != nil || words == ["snapshot-bytes"] else { return nil }
        return { [directory] descriptor in
            let place = BackupPlace.stream(descriptor, name: "the connection")
            do throws(StorageError) {
                if let image {
                    _ = try Backup.write(image, to: place) { _, _ in true }
                } else {
                    _ = try Backup.write(from: directory, to: place) { _, _ in true }
                }
                return nil
            } catch {
                return error.code == .damaged && image == nil ? Cause.snapshotReplaced.refusal().text : "\(error)"
            }
        }
    }

    private func answer(_ words: [String], at host: ReplicaHost) throws -> String {
        let report = host.board.report
        // An embedded replica answers until its service stops it. A backup that waits for it would keep transactions paused.
        guard !host.hasEnded || ["changed", "withdraw"].contains(words.first) else {
            throw ControlError("the replica has ended\(host.failure.map { " (\($0))" } ?? ""): ask another one")
        }
        func yes(_ holds: Bool) -> String { holds ? "yes" : "no" }
        switch words.first {
        case "dispute": return report.dispute ?? "no"
        case "survival": return host.survival
        case "ok-to-stop" where words.count == 2:
            let member: Int = Int(words[1]) ?? -1
            // The keepers may take seconds, in which a member may fail.
            if let refusal = try host.refusalToStop(member) ?? blocking({ await host.keepersRefusalToStop(member) })
                ?? host.refusalToStop(member)
            {
                throw ControlError(refusal)
            }
            return "yes"
        case "barrier":
            // A command with --allow-stale asks for no barrier.
            try host.checkBackupSource(allowsOutvoted: false)
            return barriers.add((host.beginBarrier(), .now))
        case "barrier-passed" where words.count == 2:
            let (errand, since) = try barriers.find(words[1])
            guard try !host.hasPassed(errand) else { return "yes" }
            // The barrier's own timeout runs on the thread that is stuck.
            guard report.isUnresponsive, .now > since + .seconds(5) else { return "no" }
            throw ControlError("this replica is not ready, since \(report.reason); back up another member")
        case "snapshot":
            try host.checkBackupSource(allowsOutvoted: true)
            return try askForSnapshot(at: host)
        case "snapshot-taken" where words.count == 2:
            return yes(try host.hasSnapshot(snapshotRequest(words[1])) && !report.isCopyingFeeds)
        case "snapshot-taken" where words.count == 3: return yes(try host.hasImage(images.find(words[2])))
        case "comparison": return comparisons.add(ComparisonWait(report))
        case "compared" where words.count == 2:
            guard let outcome = try comparisons.find(words[1]).outcome(report) else { return "no" }
            try host.checkBackupSource(allowsOutvoted: false)
            return outcome == .givenUp ? ComparisonWait.warning : "yes"
        case "image-bytes" where words.count == 2: return yes(try images.find(words[1]).image != nil)
        case "snapshot-bytes" where words.count == 1:
            try host.checkBackupSource(allowsOutvoted: true)
            return "yes"
        case "hold-upgrades", "release-upgrades":
            guard !host.isWitness || lead == nil else { return "witness" }
            try host.set(holdsUpgrades: words[0] == "hold-upgrades")
            return "\(ReplicaStatus(host.board.report).stateMachineVersion)"
        case "readmit":
            guard report.members[report.me].isAcceptor else {
                return "this replica is a learner, so nothing was changed"
            }
            guard report.role == .observer else { return "this replica's votes count, so nothing was changed" }
            host.allowReadmission()
            if report.isInNewestEpoch, report.quorums?.isAnyQuorum(alone: ReplicaID(report.me)) == true {
                return
                    "this replica alone is a quorum, so the others cannot readmit it: \(Advice.staleBackup.text)"
            }
            return "this replica's votes count again once the members that vote are a quorum, and have readmitted it"
        case "resync":
            let before = try host.beginResync(from: words.count > 1 ? Int(words[1]) ?? -1 : nil)
            return "\(before.done) \(before.givenUp)"
        case "resynced" where words.count == 3:
            var before = Resync.Counts()
            (before.done, before.givenUp) = (UInt64(words[1]) ?? 0, UInt64(words[2]) ?? 0)
            return try host.hasResynced(since: before) ? "yes" : "no"
        case "file":
            return ClusterFileText.sent(lead?.file ?? host.configurationInForce, isEmbedded: host.wording != .command)
                .line
        case "plan", "change":
            guard let change = ChangeWords(Array(words.dropFirst())) else { break }
            return try words[0] == "plan" ? plan(change, at: host) : begin(change, at: host)
        case "changed" where words.count == 2, "withdraw" where words.count == 2:
            let errand = try changes.find(words[1])
            if words[0] == "withdraw" { errand.withdraw() }
            awaitedAt = nil
            do {
                if try !host.isDone(errand) { awaitedAt = .now }
                return yes(awaitedAt == nil)
            } catch {
                return "\(error.code == .outcomeUnknown ? "unknown" : "failed") \(error)"
            }
        case "number" where words.count == 2:
            return try Self.member(at: words[1], of: host).map(String.init) ?? "-"
        case "changes": return report.ids.map { place(of: $0, report) }.joined(separator: "\t")
        case "hand-over": return "\(try handOver(to: words.count > 1 ? Int(words[1]) : nil, at: host))"
        default:
            if let answer = try moments.answer(words, at: host, askForSnapshot: { try askForSnapshot(at: host) }) {
                return answer
            }
        }
        throw ControlError(Cause.requestUnknown.refusal(after: "\"\(words.joined(separator: " "))\" "))
    }

    /// A path as one word of a request.
    package static func word(ofPath path: String) -> String {
        absolute(path).utf8.map { "\($0)" }.joined(separator: ",")
    }

    /// Only the socket takes these requests, since they name files of this host. Returns `nil` for others.
    private func answerTrial(_ words: [String]) throws -> String? {
        guard words.count > 1, let host = replica else { return nil }
        if words[0] == "backup-loaded" { return try trials.find(words[1]).outcome?.get() == nil ? "no" : "yes" }
        guard words[0] == "load-backup" else { return nil }
        guard lastTrial == nil || lastTrial?.outcome != nil else {
            throw ControlError("this replica is loading another backup: try again later")
        }
        let paths = words.dropFirst().map {
            String(decoding: $0.split(separator: ",").compactMap { UInt8($0) }, as: UTF8.self)
        }
        let trial = try BackupTrial(of: paths[0], keyFile: paths.dropFirst().first, at: host)
        lastTrial = trial
        return trials.add(trial)
    }

    private func askForSnapshot(at host: ReplicaHost) throws -> String {
        guard configuration.durability == .disk else { return "image " + images.add(try host.beginImage()) }
        lastSnapshotRequest = host.askForSnapshot()
        return "\(lastSnapshotRequest)"
    }
    private func snapshotRequest(_ word: String) throws -> UInt64 {
        guard let request = UInt64(word), request <= lastSnapshotRequest else {
            throw ControlError("the replica has restarted since it was asked for its snapshot: try again")
        }
        return request
    }

    private func plan(_ words: ChangeWords, at host: ReplicaHost) throws -> String {
        let request = try words.request(at: host)
        do {
            let plan = try host.plan(request, force: words.force)
            let member = words.isOfSeat ? "" : "\(plan.member.map(String.init) ?? "-") "
            return "\(plan.verdict.rawValue) \(member)\(plan.sentence)"
        } catch {
            guard error.code == .outcomeUnknown else { throw error }
            return "unknown \(error)"
        }
    }

    private func begin(_ words: ChangeWords, at host: ReplicaHost) throws -> String {
        guard let errand = try host.begin(host.plan(words.request(at: host), force: words.force)) else {
            return "holds"
        }
        awaitedAt = .now
        return changes.add(errand)
    }

    /// May look up a name.
    private static func member(at text: String, of host: ReplicaHost) throws -> Int? {
        let (address, report) = (try host.address(text), host.board.report)
        let ids = report.ids.filter { report.members[$0].address == address }
        guard ids.count < 2 else {
            throw ControlError("\(Configuration.list("member", ids)) share \(text): name one by its number")
        }
        if ids.isEmpty { try report.checkKnowsMembers() }
        return ids.first
    }

    private func place(of id: Int, _ report: ReplicaReport) -> String {
        let member = report.members[id]
        let entry = configuration.member(id)?.address ?? member.address.description
        guard member.address != 0 else { return "Member \(id) has no address: this machine cannot look up \(entry)." }
        let address = member.address.description
        let isChanged = member.seat.address != 0 || (IPAddress(entry) ?? member.address) != member.address
        return "Member \(id) " + (isChanged ? "is reached at \(address)" : "is at \(address)")
            + (entry == address ? "" : " (the cluster file says \(entry))")
            + (Self.progress(of: member).map { "; \($0)." } ?? ".")
    }

    private static func progress(of member: ReplicaReport.Member) -> String? {
        if member.awaitsSuccessor {
            return member.isAcceptor
                ? "it was replaced, and its new machine has not started" : "its machine has not started with --join"
        }
        if let defect = member.defect { return "it \(defect.text)" }
        guard member.isJoining else { return nil }
        let state = member.isHeard ? "has \(member.slotsBehind.grouped) slots left to catch up" : "is not heard"
        return "it joins as a \(member.nextRole), and \(state)"
    }

    /// Returns who was asked to take the order over.
    private func handOver(to wanted: Int?, at host: ReplicaHost) throws -> Int {
        let report = host.board.report
        guard let sequencer = report.sequencer else {
            throw ControlError("this replica hears no sequencer: ask another one, or wait for the election")
        }
        guard wanted != sequencer else { return sequencer }
        let others = report.ids.filter {
            $0 != sequencer && report.members[$0].isHeard && report.members[$0].isAcceptor
        }
        if let wanted, !others.contains(wanted) {
            throw ControlError(
                report.ids.contains(wanted)
                    ? "replica \(wanted) is \(report.members[wanted].isAcceptor ? "not heard" : "a learner"), so it cannot order"
                    : "\(wanted) is not one of the other members, which are \(others.map(String.init).joined(separator: ", "))"
            )
        }
        func rank(_ id: Int) -> (Int, UInt64) {
            let member = report.members[id]
            return (
                member.isSlow || member.isDeaf || !member.isHealthy ? 2 : id == report.me ? 1 : 0, member.slotsBehind
            )
        }
        guard let chosen = wanted ?? others.min(by: { rank($0) < rank($1) })
        else { throw ControlError("no other replica is heard, so nobody can take over") }
        if sequencer == report.me { host.handOver(to: chosen) } else { host.nominate(chosen) }
        return chosen
    }
}

extension ReplicaControl: Control {
    /// A command asks these many times while it waits, and they change nothing.
    private static let questions: Set<String> = MomentRequests.steps.union([
        "plan", "changed", "resynced", "barrier", "barrier-passed", "snapshot-taken", "comparison", "compared",
    ])
    /// These need no administrator.
    package static let reads: [Substring] = ["survival", "changes", "ok-to-stop", "file", "number", "dispute"]
    private static let stepsOfBackup: Set<String> = ["moment", "snapshot", "snapshot-bytes", "image-bytes"]

    package func onlyReads(_ request: String) -> Bool {
        Self.reads.contains(request.split(separator: " ").first ?? "")
    }

    package func answer(_ request: String, from caller: String) async throws -> ControlAnswer {
        try await withCheckedThrowingContinuation { continuation in
            queue.async { [self] in
                continuation.resume(
                    with: Result {
                        let line = try answerAndLog(request, from: caller)
                        return stream(after: Self.words(request)).map(ControlAnswer.stream) ?? .line(line)
                    })
            }
        }
    }

    private func answerAndLog(_ request: String, from caller: String) throws -> String {
        guard let host = replica else { throw ControlError("the replica has ended: ask another one") }
        let words = Self.words(request)
        guard !onlyReads(request), !Self.questions.contains(words.first ?? "") else {
            return try answer(words, at: host)
        }
        let what = Self.stepsOfBackup.contains(words.first ?? "") ? "backup (\(request))" : request
        let log = ChangeLog(logger: logger, caller: caller, request: what)
        let line = try log.answer { try answer(words, at: host) }
        if words.first == "change", let errand = try? changes.find(line) { unlogged.append((errand, log)) }
        return line
    }

    private func logEndedChanges(at host: ReplicaHost) {
        unlogged.removeAll { errand, log in
            do {
                guard try host.isDone(errand) else { return false }
                log.note("it is done")
            } catch {
                log.note("\(error)")
            }
            return true
        }
    }
}
