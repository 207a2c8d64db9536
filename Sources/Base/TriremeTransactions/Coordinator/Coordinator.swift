// Runs a caller's transactions. It keeps nothing that the shards need: when it dies, they finish by themselves.
import Synchronization
import TriremeBasics
import TriremeConfiguration
import TriremeRequests

/// It knows commands only as bytes with keys.
package final class Coordinator: Sendable {
    package struct Command: Sendable {
        /// One at least. One shard has to own them all.
        package let ranges: [Int]
        package let bytes: [UInt8]
        let mayWrite: Bool
        package init(ranges: [Int], bytes: [UInt8], mayWrite: Bool = true) {
            (self.ranges, self.bytes, self.mayWrite) = (ranges, bytes, mayWrite)
        }
    }
    package enum Outcome: Sendable {
        /// A shard's outputs are missing where somebody else has sent it the commit, or its answer was lost.
        case committed(replies: [[UInt8]], outputs: [TransactionPart])
        case declined(TransactionPart)
    }
    enum Decision {
        case committed(replies: [[UInt8]], outputs: [TransactionPart])
        case refused(TransactionRefusal, shard: Int)
    }

    package let rounds: TransactionRounds
    /// By how many microseconds a shard's time was ahead of this host's clock when it last refused a deadline.
    private let leads: Mutex<[Int: UInt64]> = Mutex([:])
    /// The shards that have answered a probe, and every step since.
    private let proven: Mutex<Set<Int>> = Mutex([])

    /// The shards whose locks have queues.
    private let queuing: Mutex<Set<Int>> = Mutex([])

    package init(_ router: ShardRouter, _ encoder: TransactionCoding.Encoder) {
        rounds = TransactionRounds(router, encoder)
    }

    /// - Throws: `outcomeUnknown` where the transaction may have committed. After every other error it has no effect.
    package func transact(_ commands: [Command], timeout: Duration) async throws(TriremeError) -> Outcome {
        guard !commands.isEmpty else { return .committed(replies: [], outputs: []) }
        var retries = Retries(timeout: timeout)
        // The first attempt prepares all shards at once, and waits nowhere.
        var hasMetLock = false
        while true {
            let shares = try shares(of: commands)
            for share in shares { try await awaitShard(share.shard, &retries) }
            if shares.count > 1 { try admit(commands, at: shares.map(\.shard)) }
            let isInTurn = hasMetLock ? await hasQueues(shares.map(\.shard), timeout: retries.timeLeft) : false
            // Copies can tear only what writes to several shards.
            let canTear = shares.count { $0.commands.contains { commands[$0.index].mayWrite } } > 1
            let isCounted = canTear ? await hasQueues(shares.map(\.shard), timeout: retries.timeLeft) : false
            let header = header(for: shares.map(\.shard), commandCount: commands.count, isCounted: isCounted)
            let prepares = shares.enumerated().map {
                isInTurn
                    ? TransactionStep.prepareInTurn(header, member: $0, commands: $1.commands)
                    : .prepare(header, member: $0, commands: $1.commands)
            }
            switch try await decide(header, prepares, timeout: retries.timeLeft ?? timeout) {
            case .committed(let replies, let outputs): return .committed(replies: replies, outputs: outputs)
            case .refused(.declined(let reply), _): return .declined(reply)
            case .refused(let refusal, let shard):
                if case .moved(let runs) = refusal { rounds.router.atlas.learn(runs) }
                let (error, mayPass) = refusal.explanation(of: "the transaction", at: shard, commands: commands.count)
                if refusal == .locked, !exchange(&hasMetLock, with: true), retries.repeatAtOnce() { continue }
                guard mayPass, await retries.pause(hasQueued: isInTurn) else { throw error }
            }
        }
    }

    func hasQueues(_ shards: [Int], timeout: Duration?) async -> Bool {
        for shard in shards where !queuing.withLock({ $0.contains(shard) }) {
            guard (try? await rounds.ask(.queues, of: shard, .local, timeout: timeout)) == ShardInquiry.yes else {
                return false
            }
            queuing.withLock { _ = $0.insert(shard) }
        }
        return true
    }

    func header(for shards: [Int], commandCount: Int, isCounted: Bool = false) -> TransactionHeader {
        // The wall clock is only a first guess at the shards' time.
        let end = Tasks.wallClock &+ TransactionHeader.lifeMicroseconds
        let members = leads.withLock { leads in
            shards.map { TransactionHeader.Member(shard: $0, deadline: end &+ leads[$0, default: 0]) }
        }
        return TransactionHeader(
            id: isCounted ? TransactionHeader.ID.random().counted : .random(), members: members,
            commandCount: commandCount)
    }

    /// One attempt, with one prepare for each member.
    func decide(_ header: TransactionHeader, _ prepares: [TransactionStep], timeout: Duration)
        async throws(TriremeError) -> Decision
    {
        let clock = Tasks.wallClock
        let result =
            prepares.contains(where: \.waitsInTurn)
            ? await rounds.runInTurn(header, timeout: timeout, prepares: prepares)
            : await rounds.run(header, timeout: timeout, first: prepares)
        switch result.verdict {
        case .commit(let replies): return .committed(replies: replies, outputs: result.outputs)
        case .abort(let refusal, let shard):
            if refusal == .abandoned, let failure = result.failure { throw Self.withoutEffect(failure) }
            if case .untimely(let now) = refusal { leads.withLock { $0[shard] = now &- clock } }
            return .refused(refusal, shard: shard)
        case .forgotten, nil:
            // The shards would do the same a second later.
            if result.verdict == nil { Tasks.start { [rounds] in await rounds.finish(header, timeout: .seconds(1)) } }
            proven.withLock { $0.subtract(header.members.map(\.shard)) }
            throw TriremeError(
                .outcomeUnknown,
                "a shard has not given its vote in time, so the transaction may have committed, or may commit later: repeat it only if the service refuses a second copy"
                    + (result.failure.map { " (\($0.message))" } ?? ""), cause: result.failure)
        }
    }

    /// A prepare for a shard that is down or not upgraded would leave keys locked in the others. So in doubt it has to answer a read first.
    private func awaitShard(_ shard: Int, _ retries: inout Retries) async throws(TriremeError) {
        guard (try? rounds.router.link(to: shard))?.isConnected != true || !proven.withLock({ $0.contains(shard) })
        else { return }
        do throws(TriremeError) {
            guard try await rounds.ask(.probe, of: shard, timeout: retries.timeLeft) == ShardInquiry.yes else {
                throw TriremeError.takesNoTransactions(shard)
            }
        } catch { throw Self.withoutEffect(error) }
        proven.withLock { _ = $0.insert(shard) }
        retries.beginAttempt()
    }
    /// Every shard gets all replies with the commit. One that lacks a new command may lack its reply, and would keep its locks.
    private func admit(_ commands: [Command], at shards: [Int]) throws(TriremeError) {
        do throws(TriremeError) {
            for shard in shards where !rounds.router.atlas.wasRemoved(shard) {
                let link = try rounds.router.link(to: shard)
                for command in commands { try link.admit(command.bytes) }
            }
        } catch { throw Self.withoutEffect(error) }
    }
    private static func withoutEffect(_ error: TriremeError) -> TriremeError {
        let reason: Sentence = (error.cause as? AbandonedRead)?.reason ?? error.sentence
        return TriremeError(error.code, "the transaction had no effect: " + reason, cause: error)
    }

    private func shares(of commands: [Command]) throws(TriremeError) -> [(shard: Int, commands: [TransactionPart])] {
        var shares: [Int: [TransactionPart]] = [:]
        for (index, command) in commands.enumerated() {
            let owners = command.ranges.map(rounds.router.atlas.owner)
            if let other = owners.first(where: { $0 != owners[0] }) {
                throw TriremeError(
                    .invalidArgument,
                    "the transaction had no effect, since one of its commands needs keys of the shards \(owners[0]) and \(other): give those keys one {tag}"
                )
            }
            shares[owners[0], default: []].append(TransactionPart(index: index, bytes: command.bytes))
        }
        return shares.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }
}
