// Finds a `sessionEnded` with a wrong signature, which no replica would call. A lock would then stay taken for good.
import TriremeStateMachine

enum MistypedHooks {
    static let signature: String =
        "mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, in context: inout Context)"

    /// Why the service must not start. It calls each form on a copy, and sees whether the default answers.
    static func fault<Service: ReplicatedService>(of service: Service, _ wires: ServiceWires<Service>) -> String? {
        // A copy of a state with a class would share that.
        guard wires.state.isPureValue else { return nil }
        typealias Call = (inout Service, inout ServiceContext<Service>) -> Void
        let runtime: ServiceRuntime<Service> = ServiceRuntime(wires, initialDigest: 0, signal: nil)
        func isWritten(_ call: Call) -> Bool {
            var copy: Service = service
            var events: EventWriter = EventWriter()
            let (hooks, cause): (DefaultedHooks, EventWriter.Cause) = (DefaultedHooks(), events.cause)
            withUnsafeMutablePointer(to: &events) { events in
                DefaultedHooks.$current.withValue(hooks) {
                    var context: ServiceContext<Service> = ServiceContext(
                        position: .none, now: 0, session: 0, version: Service.newestVersion, runtime: runtime,
                        events: events, cause: cause)
                    call(&copy, &context)
                }
            }
            return hooks.all.isEmpty
        }
        let slips: [Call] = [
            { $0.sessionEnded(0, in: &$1) },
            { service, _ in service.sessionEnded(0, reason: .closed) },
            { service, _ in service.sessionEnded(0) },
            { $0.sessionEnded(session: 0, reason: .closed, in: &$1) },
            { $0.sessionEnded(session: 0, in: &$1) },
            { $0.sessionEnded(0, reason: .closed, context: &$1) },
            { $0.sessionEnded(0, .closed, in: &$1) },
            { service, _ in service.sessionEnded(0, reason: .closed, at: Moment(timestamp: 0)) },
            { $0.sessionEnded(0, reason: .closed, in: $1) },
        ]
        defer { extendLifetime(runtime) }
        // In this order, a service without a slip runs none of its code. The copy is not migrated, so that code might trap.
        guard slips.contains(where: isWritten), !isWritten({ $0.sessionEnded(0, reason: .closed, in: &$1) }) else {
            return nil
        }
        return
            "\(Service.self) has a sessionEnded that no replica would call, since its signature differs: write \(signature); in a cluster that "
            + "has run already, let it act only from a new version on"
    }
}

extension ReplicatedService {
    /// Says that the service has no such slip.
    @_documentation(visibility: internal) @_disfavoredOverload
    public mutating func sessionEnded(_ session: UInt64, in context: inout Context) { DefaultedHooks.note(#function) }
    /// Says that the service has no such slip.
    @_documentation(visibility: internal) @_disfavoredOverload
    public mutating func sessionEnded(_ session: UInt64, reason: SessionEnd) { DefaultedHooks.note(#function) }
    /// Says that the service has no such slip.
    @_documentation(visibility: internal) @_disfavoredOverload
    public mutating func sessionEnded(_ session: UInt64) { DefaultedHooks.note(#function) }
    /// Says that the service has no such slip.
    @_documentation(visibility: internal) @_disfavoredOverload
    public mutating func sessionEnded(session: UInt64, reason: SessionEnd, in context: inout Context) {
        DefaultedHooks.note(#function)
    }
    /// Says that the service has no such slip.
    @_documentation(visibility: internal) @_disfavoredOverload
    public mutating func sessionEnded(session: UInt64, in context: inout Context) { DefaultedHooks.note(#function) }
    /// Says that the service has no such slip.
    @_documentation(visibility: internal) @_disfavoredOverload
    public mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, context: inout Context) {
        DefaultedHooks.note(#function)
    }
    /// Says that the service has no such slip.
    @_documentation(visibility: internal) @_disfavoredOverload
    public mutating func sessionEnded(_ session: UInt64, _ reason: SessionEnd, in context: inout Context) {
        DefaultedHooks.note(#function)
    }
    /// Says that the service has no such slip.
    @_documentation(visibility: internal) @_disfavoredOverload
    public mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment) {
        DefaultedHooks.note(#function)
    }
    /// Says that the service has no such slip.
    @_documentation(visibility: internal) @_disfavoredOverload
    public mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, in context: borrowing Context) {
        DefaultedHooks.note(#function)
    }
}
