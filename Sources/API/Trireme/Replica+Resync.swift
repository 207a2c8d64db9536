// A replica whose state differs from the others', and how it gets theirs (PROTOCOL §5, comparing states).
import TriremeCore
import TriremeRuntime

extension Replica {
    /// Replaces this replica's state by another member's, when ``ReplicaStatus/divergence`` says that it differs. Returns when that is done.
    /// The replica executes nothing meanwhile. By default a replica that a majority has outvoted does this once by itself.
    ///
    /// - Parameter donor: the member whose state is right, where no majority agrees; `nil`: one of the majority.
    /// - Throws: `invalidArgument` where no state is known to be better, `unavailable` where no donor is heard, `stopped` where the replica
    ///   ends or the task is cancelled.
    public func resync(from donor: Int? = nil) async throws(TriremeError) {
        let before = try wordedForSwift { () throws(TriremeError) in try host.beginResync(from: donor) }
        while try !wordedForSwift({ () throws(TriremeError) in try host.hasResynced(since: before) }) {
            do { try await Task.sleep(for: .milliseconds(10)) } catch {
                throw TriremeError(.stopped, "nobody waits for the resync any more; it goes on", cause: error)
            }
        }
    }
}

extension ReplicaHost {
    /// - Returns: what ``hasResynced(since:)`` needs.
    package func beginResync(from donor: Int?) throws(TriremeError) -> Resync.Counts {
        let report = board.report
        if let refusal = Self.refusalOfResync(from: donor, report) { throw TriremeError(.invalidArgument, refusal) }
        reactor.send(.resync(from: donor.map { ReplicaID($0) }))
        return report.resyncs
    }
    package func hasResynced(since before: Resync.Counts) throws(TriremeError) -> Bool {
        let counts = board.report.resyncs
        guard counts.done == before.done else { return true }
        guard counts.givenUp == before.givenUp else { throw TriremeError(.unavailable, Resync.failure) }
        guard !hasEnded else { throw TriremeError(.stopped, failure ?? "the replica has ended during its resync") }
        return false
    }

    /// A resync discards a state, so a slip must not discard the right one.
    package static func refusalOfResync(from donor: Int?, _ report: ReplicaReport) -> Sentence? {
        let others = report.ids.filter { $0 != report.me }
        func list(_ members: [Int]) -> String { members.map(String.init).joined(separator: ", ") }
        let outvoted = others.filter { report.members[$0].isOutvoted }
        if let donor, !others.contains(donor) {
            return "\(donor) is not one of the other members, which are \(list(others))"
        }
        if let witness = [report.me, donor ?? report.me].first(where: report.shape.stateless.members.contains) {
            return
                "replica \(witness) is a witness, which has no state, so nothing was changed: name a voter or a learner"
        }
        if let donor, outvoted.contains(donor) {
            return
                "a majority has outvoted the state of replica \(donor), so nothing was changed: resync that replica instead"
        }
        if let donor {
            let differs = report.members[donor].state.differs || report.members[report.me].isOutvoted
            return differs
                ? nil
                : "the state of replica \(donor) is not known to differ from this replica's, so nothing was changed"
        }
        guard !report.knowsMajority, !report.isRepairing else { return nil }
        guard report.members.contains(where: \.state.differs) else {
            return "no member's state is known to differ from this replica's, so nothing was changed"
        }
        guard report.members.contains(where: \.stateWithoutEvents.differs) else {
            return
                "only the events differ, so nothing was changed: name the member whose events are right with \(.from)"
        }
        guard outvoted.isEmpty || report.members[report.me].isOutvoted else {
            return
                "this replica's state is not outvoted, so nothing was changed: resync replica \(list(outvoted)) instead"
        }
        return
            "no majority of the members is known to agree on a state: bring back any that are down, or name the member whose state is right "
            + "with \(.from)"
    }

    func checkHasState() throws(TriremeError) {
        guard isWitness else { return }
        throw TriremeError(.invalidArgument, "this replica is a witness, which has no state: ask a voter or a learner")
    }

    /// A state that a majority has outvoted must not become the beginning of a new cluster.
    ///
    /// - Parameter allowsOutvoted: the caller takes whatever is here. That does not hold where the configuration refuses clients too.
    package func checkBackupSource(allowsOutvoted: Bool) throws(TriremeError) {
        try checkHasState()
        let report = board.report
        guard report.isRefusing || !allowsOutvoted && report.members[report.me].isOutvoted else { return }
        throw TriremeError(
            .unavailable,
            "this replica's state has differed from other members', so it may be wrong: back up another member")
    }
}
