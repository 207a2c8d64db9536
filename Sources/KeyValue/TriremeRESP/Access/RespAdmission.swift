// One event loop's connections that are not admitted yet, and the checks of their secrets. Owned by the event loop's thread.
import NIOCore
import Synchronization
import Trireme
import TriremeAccess

final class RespAdmission: @unchecked Sendable {
    let access: any RespAccess
    let policy: AdmissionPolicy
    let hasTLS: Bool
    private let eventLoop: any EventLoop
    private let refusals: RefusalLog
    private var guards: UnknownCallers<RespGuard>
    /// By the connection's id.
    private var checks: [UInt64: (Access.Verdict) -> Void] = [:]
    /// Other threads must not give work to an event loop that has ended.
    private let isClosed: Mutex<Bool> = Mutex(false)

    /// Nil if everybody is admitted at once.
    init?(_ configuration: RespConfiguration, _ eventLoop: any EventLoop, _ refusals: RefusalLog) {
        guard configuration.restrictsAccess, let access = configuration.access else { return nil }
        self.access = access
        self.eventLoop = eventLoop
        self.refusals = refusals
        policy = configuration.admission
        guards = policy.makeWaitingList()
        hasTLS = access.serverTLS != nil
    }

    func close() { isClosed.withLock { $0 = true } }

    /// Any thread may call it.
    func execute(_ work: @escaping @Sendable () -> Void) { isClosed.withLock { if !$0 { eventLoop.execute(work) } } }

    func add(_ new: RespGuard, from address: SocketAddress?) {
        guards.add(new, id: ObjectIdentifier(new), from: address?.ipAddress)?.close(because: .crowded)
    }

    func remove(_ old: RespGuard) { guards.remove(ObjectIdentifier(old)) }

    /// - Returns: nil if the check takes time. The event loop then calls `later`, unless the check is cancelled.
    func check(name: [UInt8], secret: [UInt8], id: UInt64, later: @escaping (Access.Verdict) -> Void) -> Access.Verdict?
    {
        let verdict = access.check(name: name, secret: secret) { verdict in
            self.execute { self.checks.removeValue(forKey: id)?(verdict) }
        }
        if verdict == nil { checks[id] = later }
        return verdict
    }

    func cancelCheck(id: UInt64) { checks[id] = nil }

    func note(_ refusal: RefusalLog.Kind, from address: SocketAddress?, detail: String? = nil) {
        refusals.note(refusal, from: "\(address?.ipAddress ?? "?"):\(address?.port ?? 0)", detail: detail)
    }
}
