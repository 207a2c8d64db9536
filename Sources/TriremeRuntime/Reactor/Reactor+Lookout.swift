// What the reactor does beside its turns, a hundred times a second: it takes other threads' wishes, and tells them and the log how things stand.
import CTrireme
import TriremeCore
import TriremeStorage
import TriremeTransport

struct Lookout {
    /// How fresh reports are. No timeout depends on it.
    static let everyNanoseconds: UInt64 = 10_000_000
    /// For what takes system calls.
    private static let slowNanoseconds: UInt64 = 100_000_000
    private(set) var dueAt: UInt64 = 0
    private var slowAt: UInt64 = 0
    var reporter: Reporter

    init(_ reporter: Reporter) { self.reporter = reporter }

    /// Whether the slow part is due, too.
    fileprivate mutating func begin(now: UInt64) -> Bool {
        dueAt = now + Self.everyNanoseconds
        guard now >= slowAt else { return false }
        slowAt = now + Self.slowNanoseconds
        return true
    }
}

extension Reactor {
    func lookOut<Device: ReactorDevice & ~Copyable>(
        _ lookout: inout Lookout, _ engine: inout Engine<Device, UDPNetwork>, _ ring: OpaquePointer,
        _ neighbours: Neighbours, _ pages: inout CountersPublisher, now: UInt64
    ) {
        if lookout.begin(now: now) {
            if let line = neighbours.application.reviewExecution(now: now) { options.tell(.info(line)) }
            let mayTell = engine.network.level >= Versions.introductionLevel && options.engine.core.members > 1
            addresses.exchange(&engine.network, mayTell: mayTell, now: now)
            engine.network.refreshKernelDrops()
            pages.count(systemCalls: UDPNetwork.refreshCalls)
        }
        engine.askForSnapshot(request: snapshotRequest)
        if isReadmissionAsked { engine.allowReadmission() }
        if let donor = takeResync() { engine.beginResync(from: donor) }
        if let successor = takeHandOver() { engine.step(.handOver(to: successor)) }
        if isRetirementAsked { engine.step(.retire) }
        engine.log.device.slowDown(by: diskSlowdownFactor)
        pursueErrands(&engine, fetchedBytes: lookout.reporter.report.progressBytes, now: now)
        if let stranger = engine.network.strangers.takeNotice(now: now) {
            options.tell(.warning(StrangerAdvice.sentence(stranger, at: engine.network.options)))
        }
        if let change = engine.network.takePathChange(now: now) { options.tell(.warning(PathAdvice.sentence(change))) }
        lookout.reporter.report(&engine, board: board, now: now)
        pages.publish(
            lookout.reporter.report, engine: &engine, ring: ring, application: neighbours.application, now: now)
    }

    private func pursueErrands<Device: ReactorDevice & ~Copyable>(
        _ engine: inout Engine<Device, UDPNetwork>, fetchedBytes: UInt64, now: UInt64
    ) {
        let open = errands.withLock { errands in
            errands.dropFinished()
            return errands
        }
        if let event = open.seat?.pursue(engine.core, now: now) { engine.step(event) }
        for barrier in open.barriers { barrier.pursue(engine.core, fetchedBytes: fetchedBytes, now: now) }
        for errand in open.images {
            errand.note(
                isWriting: engine.snapshots.inFlight != nil, failures: engine.snapshots.failures.report, now: now)
            guard let file = engine.snapshotInMemory(from: errand.slot(executed: engine.core.executor.slot)),
                let image = engine.log.device.image(of: file, options)
            else { continue }
            errand.finish(image)
        }
    }
}
