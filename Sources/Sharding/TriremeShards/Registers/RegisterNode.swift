// A host's part in the registers: it runs the proposer on a queue, and joins it and the keeper to the hosts' network. Any thread.
import CTrireme
import Dispatch
import Synchronization
import TriremeCore
import TriremeServer

final class RegisterNode: @unchecked Sendable {
    /// Other releases read it: only add cases.
    private enum Message {
        case request(RegisterRequest)
        case reply(RegisterReply)
        /// From a keeper that has just started. Others that have just started answer it too, or they would all wait for each other.
        case requestInDoubt(RegisterRequest)
        case diskIsFull(host: Int)
        /// From a keeper whose file is a copy, and which waits for all answers. So other copies may answer it too.
        case requestOfCopy(RegisterRequest)
    }
    /// A host's answer to an empty message, which asks whether it has registers already.
    enum Fitness {
        static let hasRegisters: [UInt8] = [2]
        static let fit: [UInt8] = [3]
    }
    /// Only the queue uses it.
    private final class Handle: @unchecked Sendable {
        var call: KeeperCalls.ID?
        var isCancelled: Bool = false
    }

    /// Whether the proposer in doubt asks this host's own keeper. Only the queue uses it.
    private final class OwnKeeper {
        var isAsked: Bool = false
        /// Whether keepers with copied files are asked too.
        var asksCopies: Bool = false
    }

    private static let callsMaximum: Int = 1_024
    /// Remote clients leave room for the host's own callers, such as a leader that has to renew.
    private static let remoteCallsMaximum: Int = 768
    private static let messages: Wire<Message> = TransactionCoding.wire()

    var me: Keeper { Keeper(host: host, number: directory.incarnation) }
    let store: RegisterStore
    /// Whether somebody has used the registers at this host. The hosts set them up only then.
    let isWanted: Atomic<Bool> = Atomic(false)
    /// Why the hosts could not set them up or move them.
    let obstacle: Mutex<String?> = Mutex(nil)
    let doubt: Mutex<RestartDoubt>
    let fullDisks: FullDisks = FullDisks()
    let pause: RegisterPause
    private let newest: Mutex<(epoch: UInt64, since: ContinuousClock.Instant)>
    private let host: Int
    private let directory: DirectoryStore
    private let network: HostNetwork
    private let queue: DispatchQueue = DispatchQueue(label: "trireme-registers")
    // Only the queue uses these.
    private let proposer: RegisterProposer
    private let proposerInDoubt: RegisterProposer
    private let own: OwnKeeper = OwnKeeper()
    private var alarm: UInt64 = .max
    private var isStopped: Bool = false

    init(
        host: Int, _ file: RegisterFile, records: [RegisterKeeper.Record],
        _ directory: DirectoryStore, _ network: HostNetwork, _ oldCopy: OldCopyWatch
    ) {
        (self.host, self.directory, self.network) = (host, directory, network)
        pause = RegisterPause(network, refuseAfterMilliseconds: directory.file.refuseAfterMilliseconds)
        // Another directory may replace this one before the host has finished its start.
        newest = Mutex((directory.directory?.records.registers?.epoch ?? 0, .now))
        doubt = Mutex(RestartDoubt(hasStoredVotes: directory.isStored, isCopied: file.isCopied))
        if !directory.isStored { file.claim() }
        store = RegisterStore(Keeper(host: host, number: directory.incarnation), file, records: records) {
            network.tell([$1], .registers, Self.messages.encode(.reply($0)))
        }
        proposer = Self.proposer(at: host) { network.tell($1, .registers, Self.messages.encode(.request($0))) }
        proposerInDoubt = Self.proposer(at: host) { [own] request, hosts in
            for message: Message in [.requestInDoubt(request)] + (own.asksCopies ? [.requestOfCopy(request)] : []) {
                network.tell(hosts.filter { $0 != host || own.isAsked }, .registers, Self.messages.encode(message))
            }
        }
        network.answer(.registers) { [weak self] bytes, reply in
            switch try? Self.messages.decode(bytes) {
            case .request where self?.doubt.withLock({ $0.mayVote }) != true: break
            case .requestInDoubt where self?.doubt.withLock({ $0.isCopied }) != false: break
            case .requestOfCopy where self?.doubt.withLock({ $0.answersCopies }) != true: break
            case .request(let request), .requestInDoubt(let request), .requestOfCopy(let request):
                // ◆ Otherwise the next start would not notice the loss of the keeper's file.
                if directory.hasStoredRegisters, oldCopy.review() { self?.store.take(request) }
            case .reply(let reply): self?.receive(reply)
            case .diskIsFull(let other): self?.fullDisks.note(host: other)
            case nil: reply(self?.store.summary.wasSetUp == true ? Fitness.hasRegisters : Fitness.fit)
            }
        }
    }

    private static func proposer(at host: Int, send: @escaping (RegisterRequest, [Int]) -> Void) -> RegisterProposer {
        let calls = KeeperCalls(
            host: host, seed: .random(in: .min ... .max), now: { monotonicNanoseconds() / 1_000 }, send: send)
        return RegisterProposer(calls, wallClock: wallClock)
    }

    private func receive(_ reply: RegisterReply) {
        onQueue { [self] in
            $0.calls.receive(reply)
            proposerInDoubt.calls.receive(reply)
        }
    }

    func announceFullDisk(to hosts: [Int]) {
        network.tell(hosts, .registers, Self.messages.encode(.diskIsFull(host: host)))
    }

    static func wallClock() -> UInt64 { trm_realtime_nanoseconds() / 1_000 }

    /// Whether a call may get a quorum here, by what the gossip says.
    var isReady: Bool {
        guard let known = directory.directory, let keepers = known.records.registers, !keepers.isGathering else {
            return true
        }
        guard !known.hasRemoved(host: me.host), !hasLostItsKeepers else { return false }
        return keepers.quorum.isMet(
            by: (keepers.present + keepers.next).filter { network.health(of: $0.host) != .dead })
    }

    /// Whether a directory with a lower epoch has replaced this host's own. Other hosts may then ask other keepers.
    var hasLostItsKeepers: Bool {
        let followed = newest.withLock { $0.epoch }
        return directory.directory?.records.registers?.epoch ?? 0 < followed
    }

    func follow(_ directory: Directory) {
        guard let keepers = directory.records.registers else { return }
        store.adopt(keepers)
        newest.withLock { if keepers.epoch > $0.epoch { $0 = (keepers.epoch, .now) } }
        onQueue { $0.calls.learn(keepers) }
    }
    func age(of epoch: UInt64) -> Duration { newest.withLock { $0.epoch == epoch ? .now - $0.since : .zero } }

    func stop() {
        onQueue { [self] in
            isStopped = true
            $0.calls.cancelAll()
            proposerInDoubt.calls.cancelAll()
        }
        store.stop()
    }

    /// - Parameter edit: `nil` for a read.
    func call(
        _ text: String, timeout: Duration, limit: Int = callsMaximum, edit: (@Sendable (Register?) -> Register.Edit)?
    )
        async throws(TriremeError)
        -> Register.Outcome
    {
        let (name, timeout) = (try Register.name(text), timeout.wholeNanoseconds / 1_000)
        guard directory.directory?.hasRemoved(host: me.host) != true else {
            throw TriremeError(.stopped, "host \(me.host) was removed from the cluster: use another one")
        }
        isWanted.store(true, ordering: .relaxed)
        guard !hasLostItsKeepers else {
            throw TriremeError(
                .unavailable,
                "another directory has replaced the one that named the registers' keepers, so nothing was changed: "
                    + "start every host that is left, and run trireme host recover")
        }
        if edit != nil { await pause.beginChange() }
        defer { if edit != nil { pause.endChange() } }
        do {
            return try await run { proposer, done in
                guard proposer.calls.count < limit else {
                    let advice =
                        "\(limit) calls of registers are in flight at this host: wait for some, and try again"
                    done(.failure(TriremeError(.overloaded, advice)))
                    return nil
                }
                return edit.map { proposer.change(name, timeout: timeout, edit: $0, done: done) }
                    ?? proposer.read(name, timeout: timeout, done: done)
            }
        } catch {
            if [.unavailable, .outcomeUnknown].contains(error.code), case let full = fullDisks.hosts, !full.isEmpty {
                let result: String =
                    error.code == .unavailable ? "nothing was changed" : "the change may still take effect"
                throw TriremeError(
                    error.code, "the call has got no majority, so \(result); \(FullDisks.advice(for: full))",
                    cause: error)
            }
            guard error.code == .unavailable, directory.directory?.records.registers?.isGathering != false,
                let obstacle = obstacle.withLock({ $0 })
            else { throw error }
            throw TriremeError(.unavailable, "the registers are not set up, so nothing was changed: \(obstacle)")
        }
    }

    func scan(_ keepers: RegisterKeepers, _ begin: @escaping @Sendable (RegisterScan) -> Void)
        async throws(TriremeError)
        -> RegisterContents
    {
        try await run { proposer, done in
            proposer.calls.learn(keepers)
            begin(RegisterScan(proposer, done: done))
            return nil
        }
    }

    /// Reads all registers. Without their values, a pass takes one round trip for a whole page.
    func reading(_ keepers: RegisterKeepers, withValues: Bool) async throws(TriremeError) -> RegisterReading {
        try await run { proposer, done in
            proposer.calls.learn(keepers)
            weak var running: RegisterScan?
            let scan = RegisterScan(proposer) {
                done($0.map { RegisterReading(contents: withValues ? $0 : nil, stamp: running?.stamp) })
            }
            running = scan
            if withValues { scan.read(isSweep: false) } else { scan.spread() }
            return nil
        }
    }

    /// Returns once a quorum of the keepers that are asked has every value.
    func spread(_ keepers: RegisterKeepers, asksOwnKeeper: Bool, needsAll: Bool = false) async throws(TriremeError) {
        _ = try await run { [self] (_, done: @escaping RegisterScan.Done) in
            // A scan that has failed may have left reads behind.
            proposerInDoubt.calls.cancelAll()
            (own.isAsked, own.asksCopies, proposerInDoubt.calls.needsAll) = (asksOwnKeeper, needsAll, needsAll)
            proposerInDoubt.calls.learn(keepers)
            RegisterScan(proposerInDoubt, done: done).spread()
            return nil
        }
    }

    /// Returns the newest keepers, and those of them that vote.
    func callRoll(of keepers: RegisterKeepers, besides absent: Int) async throws(TriremeError) -> (
        RegisterKeepers?, Set<Keeper>
    ) {
        try await run { [network] proposer, done in
            proposer.calls.learn(keepers)
            proposer.calls.callRoll(
                asking: { $0 != absent && network.health(of: $0) != .dead }, timeout: 1_500_000,
                done: { done(.success(($0, $1))) })
            return nil
        }
    }

    /// The highest that the directory or a keeper has named.
    func newestEpoch() async throws(TriremeError) -> UInt64 {
        try await run { proposer, done in
            done(.success(proposer.calls.keepers.epoch))
            return nil
        }
    }

    /// - Parameter body: returns the call that a cancellation of the task ends.
    private func run<Value: Sendable>(
        _ body:
            @escaping @Sendable (RegisterProposer, _ done: @escaping (Result<Value, TriremeError>) -> Void) ->
            KeeperCalls.ID?
    ) async throws(TriremeError) -> Value {
        let handle = Handle()
        return try await withTaskCancellationHandler {
            await withCheckedContinuation { (caller: CheckedContinuation<Result<Value, TriremeError>, Never>) in
                onQueue { [self] proposer in
                    guard !handle.isCancelled else {
                        return caller.resume(
                            returning: .failure(
                                TriremeError(.notSubmitted, "\(.cancelled): nothing was changed")))
                    }
                    guard !isStopped else {
                        return caller.resume(
                            returning: .failure(TriremeError(.stopped, "the host has stopped: use another one")))
                    }
                    handle.call = body(proposer) { caller.resume(returning: $0) }
                }
            }
        } onCancel: {
            onQueue { proposer in
                handle.isCancelled = true
                handle.call.map(proposer.calls.cancel)
            }
        }.get()
    }

    /// No timer runs while no call is open.
    private func onQueue(_ body: @escaping @Sendable (RegisterProposer) -> Void) {
        queue.async { [self] in
            body(proposer)
            guard case let due = min(proposer.calls.alarm, proposerInDoubt.calls.alarm), due < alarm else { return }
            alarm = due
            let wait = (due * 1_000).elapsed(since: monotonicNanoseconds())
            queue.asyncAfter(deadline: .now() + .nanoseconds(Int(wait))) { [weak self] in
                guard let self, alarm == due else { return }
                alarm = .max
                onQueue { [self] in
                    $0.calls.tick()
                    proposerInDoubt.calls.tick()
                }
            }
        }
    }
}

extension RegisterNode: RegisterDesk {
    private static let calls: Wire<RegisterCall> = TransactionCoding.wire()
    private static let replies: Wire<RegisterCall.Reply> = TransactionCoding.wire()

    func answer(_ bytes: [UInt8], mayWrite: Bool) async -> [UInt8] {
        do throws(TriremeError) {
            guard let asked = try? Self.calls.decode(bytes) else {
                throw TriremeError(
                    .unsupportedVersion, "this host does not understand the call of a register: upgrade the host")
            }
            var edit: (@Sendable (Register?) -> Register.Edit)?
            if case .compareAndSet(let token, let value) = asked.action {
                guard mayWrite else {
                    throw TriremeError(
                        .notPermitted,
                        "this user may only read, and a change needs the permission write: ask for a user that has it")
                }
                edit = try Register.comparison(token: token, value: value)
            }
            let timeout = min(.milliseconds(asked.timeoutMilliseconds), RegisterCall.timeoutMaximum)
            return Self.replies.encode(
                .done(try await call(asked.name, timeout: timeout, limit: Self.remoteCallsMaximum, edit: edit)))
        } catch {
            return Self.replies.encode(.failed(code: error.code.description, message: error.message))
        }
    }
}
