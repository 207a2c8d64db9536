// Starts a member's thread, and waits for its end. Any thread.
import CTrireme
import Dispatch

/// The member stops with the last reference to this.
final class MemberThread: Sendable {
    private final class Body {
        let run: () -> Void
        init(_ run: @escaping () -> Void) { self.run = run }
    }
    /// A state machine or a disk that hangs must not hang the embedder's stop too.
    private static let stopTimeout: DispatchTimeInterval = .seconds(10)

    let shared: MemberShare
    private let ended: DispatchGroup = DispatchGroup()

    /// Returns once `run` has called its argument.
    init(
        _ shared: MemberShare, onFailure: (@Sendable (TriremeError) async -> Void)?,
        run: @escaping @Sendable (_ started: () -> Void) throws(TriremeError) -> Void
    ) async throws(TriremeError) {
        self.shared = shared
        ended.enter()
        let refusal: TriremeError? = await withCheckedContinuation { [ended] starter in
            let body = Unmanaged.passRetained(
                Body {
                    var (waiting, failure) = (Optional(starter), TriremeError?.none)
                    let expiry = Self.expireRequests(in: shared.inbox)
                    do throws(TriremeError) { try run { waiting.take()?.resume(returning: nil) } } catch {
                        failure = error
                    }
                    if let failure, waiting == nil { shared.log(.critical, "the member ends: \(failure.message)") }
                    shared.end(failure: failure)
                    expiry.cancel()
                    ended.leave()
                    if let waiting { return waiting.resume(returning: failure ?? shared.inbox.endReason) }
                    if let failure, let onFailure { Task { await onFailure(failure) } }
                })
            var thread = trm_thread()
            let result = trm_thread_start(
                &thread, { $0.map { Unmanaged<Body>.fromOpaque($0).takeRetainedValue() }?.run() }, body.toOpaque(),
                TRM_CPU_INHERIT,
                "trireme-\(shared.setup.settings.me)")
            guard result != 0 else { return trm_thread_detach(thread) }
            body.release()
            shared.end(failure: nil)
            ended.leave()
            starter.resume(
                returning: TriremeError(
                    .unsupportedMachine, "the member's thread could not be started (errno \(-result)); raise ulimit -u")
            )
        }
        if let refusal { throw refusal }
    }
    deinit { shared.inbox.close() }

    private static func expireRequests(in inbox: Inbox) -> any DispatchSourceTimer {
        let timer = DispatchSource.makeTimerSource(queue: DispatchQueue(label: "trireme-timeouts"))
        timer.setEventHandler { inbox.expire(now: trm_monotonic_nanoseconds()) }
        timer.schedule(deadline: .now(), repeating: .milliseconds(20))
        timer.activate()
        return timer
    }

    /// Afterwards another member may have the directory and the ports.
    func stop() {
        shared.inbox.close()
        _ = ended.wait(timeout: .now() + Self.stopTimeout)
    }
}
