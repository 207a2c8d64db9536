// Runs a caller's transactions. It keeps nothing that the shards need: when it dies, they finish by themselves.
import Glibc
import Synchronization

final class Coordinator<Service: ShardedService>: Sendable {
    private let router: ShardRouter
    private let coder: ServiceCoder<Service>
    private let rounds: TransactionRounds
    /// By how many microseconds a shard's time was ahead of this host's clock when it last refused a deadline.
    private let leads: Mutex<[Int: UInt64]> = Mutex([:])
    /// The shards that have answered a probe, and every step since.
    private let proven: Mutex<Set<Int>> = Mutex([])

    init(_ router: ShardRouter, _ coder: ServiceCoder<Service>) {
        (self.router, self.coder, rounds) = (router, coder, TransactionRounds(router, commands: coder.wires.command))
    }

    func transact(_ commands: [Service.Command], timeout: Duration) async throws(TriremeError) -> TransactionOutcome<
        Service.Reply
    > {
        let shares = try shares(of: commands)
        guard !shares.isEmpty else { return .committed([]) }
        var retries = Retries(timeout: timeout)
        while true {
            for share in shares { try await awaitShard(share.shard, &retries) }
            let clock = Self.wallClock
            let members = leads.withLock { leads in
                shares.map {
                    TransactionHeader.Member(
                        shard: $0.shard,
                        deadline: clock &+ leads[$0.shard, default: 0] &+ TransactionHeader.lifeMicroseconds)
                }
            }
            let header = TransactionHeader(
                id: .init(.random(in: .min ... .max)), members: members, commandCount: commands.count)
            let prepares = shares.enumerated().map {
                TransactionStep.prepare(header, member: $0, commands: $1.commands)
            }
            let (verdict, failure) = await rounds.run(header, timeout: retries.timeLeft ?? timeout, first: prepares)
            switch verdict {
            case .commit(let replies):
                return .committed(try replies.map { (bytes) throws(TriremeError) in try decode(bytes) })
            case .abort(.declined(let reply), _): return .declined(command: reply.index, try decode(reply.bytes))
            case .abort(let refusal, let shard):
                if let failure { throw Self.withoutEffect(failure) }
                if case .untimely(let now) = refusal { leads.withLock { $0[shard] = now &- clock } }
                let (error, mayPass) = Self.explain(refusal, of: shard, commands: commands.count)
                guard mayPass, await retries.pause() else { throw error }
            case .forgotten, nil:
                // The shards would do the same a second later.
                if verdict == nil { Task { [rounds] in await rounds.finish(header, timeout: .seconds(1)) } }
                proven.withLock { $0.subtract(shares.map(\.shard)) }
                throw TriremeError(
                    .outcomeUnknown,
                    "a shard has not given its vote in time, so the transaction may have committed, or may commit later: repeat it only if the service refuses a second copy"
                        + (failure.map { " (\($0.message))" } ?? ""), cause: failure)
            }
        }
    }

    /// A prepare for a shard that is down or not upgraded would leave keys locked in the others. So in doubt it has to answer a read first.
    private func awaitShard(_ shard: Int, _ retries: inout Retries) async throws(TriremeError) {
        do throws(TriremeError) {
            let link = try router.link(to: shard)
            guard !link.isConnected || !proven.withLock({ $0.contains(shard) }) else { return }
            let probe = TransactionCoding.probe(beside: coder.wires.query)
            guard try await !link.read(probe, .linearizable, timeout: retries.timeLeft).reply.isEmpty else {
                throw TriremeError.takesNoTransactions(shard)
            }
        } catch { throw Self.withoutEffect(error) }
        proven.withLock { _ = $0.insert(shard) }
        retries.beginAttempt()
    }
    private static func withoutEffect(_ error: TriremeError) -> TriremeError {
        let reason = error.message.replacing(": the read had no effect", with: "")
        return TriremeError(error.code, "the transaction had no effect: \(reason)", cause: error)
    }

    private func shares(of commands: [Service.Command]) throws(TriremeError) -> [(
        shard: Int, commands: [TransactionPart]
    )] {
        guard commands.count <= TransactionHeader.commandsMaximum else {
            throw TriremeError(
                .invalidArgument,
                "the transaction has \(commands.count) commands; \(TransactionHeader.commandsMaximum) are possible: split it"
            )
        }
        var (shares, users) = ([Int: [TransactionPart]](), [UInt64: Int]())
        for (index, command) in commands.enumerated() {
            let key = Service.key(of: command)
            if let earlier = users.updateValue(index, forKey: key.lock) {
                throw TriremeError(
                    .invalidArgument,
                    "commands \(earlier) and \(index) of the transaction have the same key or tag, and each needs its own: make one command of the two"
                )
            }
            shares[router.map.shard(of: key), default: []].append(
                TransactionPart(index: index, bytes: coder.wires.command.encode(command)))
        }
        return shares.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    private func decode(_ reply: [UInt8]) throws(TriremeError) -> Service.Reply {
        do { return try coder.wires.reply.decode(reply) } catch { throw ServiceCoder<Service>.unreadableReply(error) }
    }

    private static func explain(_ refusal: TransactionRefusal, of shard: Int, commands: Int) -> (
        TriremeError, mayPass: Bool
    ) {
        func error(_ code: TriremeError.Code, _ reason: String) -> TriremeError {
            TriremeError(code, "the transaction had no effect, since \(reason)")
        }
        return switch refusal {
        case .locked:
            (
                error(
                    .conflict,
                    "one of its keys in shard \(shard) stayed locked: try again, and check that all shards run"), true
            )
        case .paused:
            (
                error(.conflict, "a backup has paused the transactions of shard \(shard): try again when it is done"),
                true
            )
        case .abandoned, .untimely:
            (error(.unavailable, "it did not reach shard \(shard) in time: check that shard, and try again"), true)
        case .full:
            (
                error(
                    .overloaded,
                    "shard \(shard) keeps too many records of transactions: check its clocks, and that its hosts reach all shards"
                ), true
            )
        case .mixedVersions:
            (
                error(
                    .unsupportedVersion,
                    "its shards have different versions of the service in force: finish the upgrade in all of them"),
                true
            )
        case .unknownCommand(let index):
            (
                error(
                    .unsupportedVersion,
                    "shard \(shard) does not know its command \(index): give every member a program with that command's version"
                ), false
            )
        case .unfitReply(let index):
            (
                error(
                    .commandTooLarge,
                    "the reply to command \(index) does not decode, or has more than the \(TransactionHeader.replyBytesMaximum / commands) bytes that each of \(commands) commands may have: make it smaller"
                ), false
            )
        case .malformed, .declined:
            (error(.invalidArgument, "shard \(shard) finds other keys in it: check that it runs this service"), false)
        }
    }

    /// Only a first guess at the shards' time.
    private static var wallClock: UInt64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return UInt64(truncatingIfNeeded: time.tv_sec &* 1_000_000 &+ time.tv_nsec / 1_000)
    }
}
