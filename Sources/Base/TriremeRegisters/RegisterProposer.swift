// Reads and changes registers for one host, by CASPaxos (PROTOCOL §23). It has no I/O and no clock of its own.
import TriremeConfiguration

/// One thread uses it. Each call ends exactly once, with its `done`. Times are microseconds.
package final class RegisterProposer {
    package typealias Done = (Result<Register.Outcome, TriremeError>) -> Void
    private typealias Round = PaxosRound<RegisterBallot, RegisterState>

    private final class Operation {
        let name: RegisterName
        let edit: (Register?) -> Register.Edit
        let done: Done
        var id: KeeperCalls.ID = 0
        var rank: (ticket: UInt64, salt: UInt64) = (0, 0)
        /// What it has proposed so far, by the ID of each change. Any of these may be decided.
        var attempts: [UInt64: (state: RegisterState, epoch: UInt64)] = [:]

        init(_ name: RegisterName, _ edit: @escaping (Register?) -> Register.Edit, _ done: @escaping Done) {
            (self.name, self.edit, self.done) = (name, edit, done)
        }
    }

    package let calls: KeeperCalls
    private let wallClock: () -> UInt64
    private let identity: UInt64
    private var highestRound: UInt64 = 0
    /// This host's own changes of one register would only outbid each other. The first of each queue runs.
    private var queues: [RegisterName: [Operation]] = [:]
    /// What this proposer has last had decided.
    private var held: [RegisterName: RegisterVote] = [:]

    /// - Parameter wallClock: only lets a first ballot be high enough. Safety does not depend on it.
    package init(_ calls: KeeperCalls, wallClock: @escaping () -> UInt64) {
        (self.calls, self.wallClock, identity) = (calls, wallClock, calls.random.next())
    }

    /// - Parameter isOfSweep: the register also has to be decided in the present epoch.
    @discardableResult package func read(
        _ name: RegisterName, isOfSweep: Bool = false, timeout: UInt64, done: @escaping Done
    ) -> KeeperCalls.ID {
        let operation = open(Operation(name, { _ in .keep }, done), isOfSweep: isOfSweep, timeout: timeout)
        calls.begin(operation.id) { [self] in query(operation, isOfSweep: isOfSweep) }
        return operation.id
    }

    /// - Parameter edit: may run several times, also on a stale register. At most one of its results takes effect.
    @discardableResult package func change(
        _ name: RegisterName, timeout: UInt64, edit: @escaping (Register?) -> Register.Edit, done: @escaping Done
    ) -> KeeperCalls.ID {
        let operation = open(Operation(name, edit, done), isOfSweep: false, timeout: timeout)
        enqueue(operation)
        return operation.id
    }

    private func open(_ operation: Operation, isOfSweep: Bool, timeout: UInt64) -> Operation {
        operation.id = calls.open(operation.name, isOfSweep: isOfSweep, timeout: timeout) { [self] in
            finish(operation, .failure(.noRegisterQuorum(calls.keepers, isInDoubt: !operation.attempts.isEmpty)))
        }
        return operation
    }

    private func finish(_ operation: Operation, _ result: Result<Register.Outcome, TriremeError>) {
        calls.close(operation.id)
        let (wasRunning, rest) = (
            queues[operation.name]?.first === operation, queues[operation.name]?.filter { $0 !== operation }
        )
        queues[operation.name] = rest?.isEmpty == false ? rest : nil
        if wasRunning, let next = rest?.first { start(next) }
        operation.done(result)
    }

    // MARK: Reads

    /// It writes nothing while a quorum agrees, so readers do not disturb a holder.
    private func query(_ operation: Operation, isOfSweep: Bool) {
        let keepers = calls.keepers
        var (round, ballots) = (Round(calls.quorum(of: keepers)), [Keeper: RegisterBallot?]())
        func found(_ vote: RegisterVote?) {
            finish(operation, .success(Register.Outcome(isApplied: false, register: vote?.value.register)))
        }
        calls.ask(.query, for: operation.id) { [self] keeper, answer in
            guard case .vote(let vote) = answer else { return }
            ballots[keeper] = .some(vote?.ballot)
            guard round.notePromise(of: keeper, with: vote) else { return }
            let (highest, isCurrent) = (round.highest, round.highest?.ballot.epoch == keepers.epoch)
            if round.quorum.isMet(by: ballots.filter { $1 == highest?.ballot }.keys), isCurrent || !isOfSweep {
                return found(highest)
            }
            // ◆ A later read could miss a vote that only a minority has. So this read has it decided first.
            guard let highest, isCurrent, calls.keepers.epoch == keepers.epoch else { return enqueue(operation) }
            accept(highest, for: operation, refused: { [self] in enqueue(operation) }, decided: { found(highest) })
        }
    }

    // MARK: Changes

    private func enqueue(_ operation: Operation) {
        calls.suspend(operation.id)
        queues[operation.name, default: []].append(operation)
        if queues[operation.name]?.count == 1 { start(operation) }
    }

    private func start(_ operation: Operation) {
        // The ticket is above every round that this host has seen, so a clock that lags cannot jump the queue for long.
        operation.rank = (max(highestRound, wallClock()), calls.random.next())
        calls.begin(operation.id) { [self] in
            guard let last = held.removeValue(forKey: operation.name), last.ballot.epoch == calls.keepers.epoch else {
                return prepare(operation)
            }
            var ballot = last.ballot
            ballot.step += 1
            propose(operation, after: last.value, ballot, isFull: false)
        }
    }

    private func prepare(_ operation: Operation) {
        highestRound = max(highestRound &+ 1, wallClock())
        let keepers = calls.keepers
        let ballot = RegisterBallot(epoch: keepers.epoch, round: highestRound, salt: operation.rank.salt)
        var (round, isFull) = (Round(calls.quorum(of: keepers)), true)
        let hold = UInt32(calls.roundTrip * 5 / 4 + 2_000)
        calls.ask(.prepare(ballot, ticket: operation.rank.ticket, holdMicroseconds: hold), for: operation.id) {
            [self] keeper, answer in
            switch answer {
            case .promise(let vote, let lacksRoom):
                // A keeper that was down may count registers that are deleted.
                isFull = isFull && lacksRoom
                guard round.notePromise(of: keeper, with: vote) else { return }
                calls.measure(operation.id)
                // ◆ Both phases of a ballot need the quorums of its own epoch.
                guard calls.keepers.epoch == keepers.epoch else { return prepare(operation) }
                let base = round.highest?.value ?? RegisterState(nil, token: keepers.absentToken)
                propose(operation, after: base, ballot, isFull: isFull)
            case .outbid(let higher):
                highestRound = max(highestRound, higher.round)
                prepare(operation)
            default: calls.backOff(operation.id)
            }
        }
    }

    /// An edit that changes nothing is proposed too, since `base` may be stale or not decided ◆.
    private func propose(_ operation: Operation, after base: RegisterState, _ ballot: RegisterBallot, isFull: Bool) {
        var state = base
        let result = Result { () throws(TriremeError) in try apply(operation, to: &state, isFull: isFull) }
        let vote = RegisterVote(ballot: ballot, value: state)
        accept(vote, for: operation) { [self] in
            prepare(operation)
        } decided: { [self] in
            if held.count >= Register.maximumCount { held = [:] }
            // To create a register again, a proposer has to ask whether there is room.
            if state.value != nil { held[operation.name] = vote }
            finish(operation, result)
        }
    }

    private func apply(_ operation: Operation, to state: inout RegisterState, isFull: Bool) throws(TriremeError)
        -> Register.Outcome
    {
        if let won = state.changes.compactMap({ operation.attempts[$0.id] }).first {
            return Register.Outcome(isApplied: true, register: won.state.register)
        }
        // ◆ An earlier attempt must not take effect twice. Later changes may have pushed it out of the list, or a sweep its tombstone.
        for (attempt, epoch) in operation.attempts.values
        where attempt.token <= state.horizon && (state.hasForgottenChanges || epoch < calls.keepers.oldestEpoch) {
            throw TriremeError(
                .outcomeUnknown,
                "the keepers no longer know whether the change has taken effect: read the register to find out")
        }
        var value: [UInt8]?
        switch operation.edit(state.register) {
        case .keep: return Register.Outcome(isApplied: false, register: state.register)
        case .delete: break
        case .set(let new):
            try Register.check(new)
            guard state.value != nil || !isFull else {
                throw TriremeError(
                    .overloaded,
                    "the cluster has \(Register.maximumCount) registers, which is the most: delete one first; trireme host registers lists them"
                )
            }
            value = new
        }
        let id = calls.random.next()
        state.set(value, proposer: identity, id: id)
        operation.attempts[id] = (state, calls.keepers.epoch)
        return Register.Outcome(isApplied: true, register: state.register)
    }

    private func accept(
        _ vote: RegisterVote, for operation: Operation, refused: @escaping () -> Void, decided: @escaping () -> Void
    ) {
        precondition(vote.ballot.epoch == calls.keepers.epoch, "a ballot is proposed in another epoch than its own")
        var round = Round(calls.quorum(of: calls.keepers))
        calls.ask(.accept(vote.ballot, vote.value), for: operation.id) { [self] keeper, answer in
            switch answer {
            case .accepted:
                guard round.noteVote(of: keeper) else { return }
                calls.measure(operation.id)
                decided()
            case .outbid(let higher):
                highestRound = max(highestRound, higher.round)
                refused()
            default: calls.backOff(operation.id)
            }
        }
    }
}

extension TriremeError {
    static func noRegisterQuorum(_ keepers: RegisterKeepers, isInDoubt: Bool) -> TriremeError {
        guard keepers != .awaitingRecovery else {
            return TriremeError(
                .unavailable,
                "the hosts have lost the directory that named the registers' keepers, so nothing was changed: "
                    + "start every host that is left, and run trireme host recover")
        }
        let reason =
            keepers.isGathering
            ? "the hosts have not set the registers up in time"
            : "a majority of the registers' keepers (\(Configuration.list("host", keepers.quorum.hosts))) has not voted in time"
        return TriremeError(
            isInDoubt ? .outcomeUnknown : .unavailable,
            "\(reason), so \(isInDoubt ? "the change may still take effect" : "nothing was changed"): see trireme host list, "
                + "and run trireme host recover if keepers are lost for good")
    }
}
