// Runs a host's keeper of registers on its file. Any thread. One queue writes, so a disk that hangs stops no caller of this host.
import Dispatch
import Synchronization

final class RegisterStore: @unchecked Sendable {
    typealias Summary = (isEmpty: Bool, wasSetUp: Bool, crowdedEpoch: UInt64?)

    /// Proposers repeat their questions, which must not pile up before a slow disk.
    private static let waitingMaximum: Int = 4_096

    private let queue: DispatchQueue = DispatchQueue(label: "trireme-keeper")
    private let waiting: Mutex<[RegisterRequest]> = Mutex([])
    private let published: Mutex<Summary> = Mutex((true, false, nil))
    private let isRetrying: Atomic<Bool> = Atomic(false)
    private let hasFailed: Atomic<Bool> = Atomic(false)
    private let send: @Sendable (RegisterReply, _ host: Int) -> Void
    // Only the queue uses these.
    private var me: Keeper
    private var keeper: RegisterKeeper
    private var file: RegisterFile?

    /// It writes the file before it returns. So a missing file always means that votes may be lost ◆.
    ///
    /// - Parameter records: those of an earlier incarnation count in no quorum, and a recovery may still need them.
    init(
        _ me: Keeper, _ file: RegisterFile, records: [RegisterKeeper.Record],
        send: @escaping @Sendable (RegisterReply, Int) -> Void
    ) {
        (self.me, self.file, self.send) = (me, file, send)
        keeper = RegisterKeeper(me, records: records)
        _ = flush()
    }

    var summary: Summary { published.withLock { $0 } }

    /// False from a write that has failed to the next one that succeeds. The keeper is silent meanwhile.
    var canWrite: Bool { !hasFailed.load(ordering: .relaxed) }

    /// The requests that arrive during one write share the next one.
    func take(_ request: RegisterRequest) {
        let isFirst = waiting.withLock { waiting in
            if waiting.count < Self.waitingMaximum { waiting.append(request) }
            return waiting.count == 1
        }
        guard isFirst else { return }
        queue.async { [self] in
            let now = monotonicNanoseconds() / 1_000
            let replies = waiting.withLock { exchange(&$0, with: []) }.map {
                (keeper.reply(to: $0, now: now), $0.sender)
            }
            if flush() { for (reply, host) in replies { send(reply, host) } }
        }
    }

    /// Tries again to store what a full disk has refused, since no request may come that does so.
    func retry() {
        guard !canWrite, !isRetrying.exchange(true, ordering: .relaxed) else { return }
        queue.async { [self] in
            _ = flush()
            isRetrying.store(false, ordering: .relaxed)
        }
    }

    /// See ``RegisterFile/claim()``.
    func claimFile() { queue.async { [self] in file?.claim() } }

    func adopt(_ keepers: RegisterKeepers) {
        queue.async { [self] in
            keeper.adopt(keepers)
            _ = flush()
        }
    }

    /// Returns once no more replies name the former incarnation.
    func become(_ next: Keeper) async {
        await withCheckedContinuation { caller in
            queue.async { [self] in
                (me, keeper) = (next, RegisterKeeper(next, records: keeper.allRecords))
                // The next write is then of the whole file, with its header.
                file?.close()
                _ = flush()
                caller.resume()
            }
        }
    }

    /// Returns once the keeper's changes are durable.
    func withKeeper<Value: Sendable>(_ body: @escaping @Sendable (inout RegisterKeeper) -> Value)
        async throws(TriremeError)
        -> Value
    {
        let result: Value? = await withCheckedContinuation { caller in
            queue.async { [self] in
                let value = body(&keeper)
                caller.resume(returning: flush() ? value : nil)
            }
        }
        guard let result else {
            throw TriremeError(.storage, "the file of the registers cannot be written: check the host's disk")
        }
        return result
    }

    /// Afterwards the next process may have the file. It leaves a write behind that hangs.
    func stop() {
        let done = DispatchSemaphore(value: 0)
        queue.async { [self] in
            file.take()?.close()
            done.signal()
        }
        _ = done.wait(timeout: .now() + .seconds(5))
    }

    private func flush() -> Bool {
        published.withLock { [keeper] in $0 = (keeper.isEmpty, keeper.wasSetUp, keeper.crowdedEpoch) }
        guard let file else {
            _ = keeper.takeRecords()
            return false
        }
        let isStored: Bool = file.store(&keeper, incarnation: me.number)
        hasFailed.store(!isStored, ordering: .relaxed)
        return isStored
    }
}
