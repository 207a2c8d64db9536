// Assembles the production gateway and host for one life of a member, and checks its state after each batch and each restore. The host
// executes on the caller's thread.
import Trireme
import TriremeCore
import TriremeExecution
import TriremeRuntime

final class CheckedExecution {
    /// The user's state machine, or its partitions.
    let state: [AnyStateMachine]
    /// A replica would warn and try again. A test has to fail.
    private(set) var snapshotFailure: String?
    /// The member's monotonic clock.
    var now: UInt64 = 0
    private let member: Int
    private let agreement: Agreement
    private let recorder: Recorder = Recorder()
    private let machine: StateMachines
    private var settings: ExecutionSettings
    private(set) var host: StateMachineHost?
    private var last: (batch: BatchDescriptor, slot: UInt64)?
    private var restoredSlot: UInt64 = 0

    init(_ blueprint: Blueprint, member: Int, agreement: Agreement, log: RunLog, schemas: SchemaSettings) throws {
        (self.member, self.agreement) = (member, agreement)
        state = try blueprint.make()
        machine = blueprint.observe(state, recorder)
        settings = ExecutionSettings(ExecutionChoice(.fused, partitions: state.count, processors: 1))
        // There is no other thread.
        nonisolated(unsafe) let log = log
        settings.replies = ReplyRules { log.fail($0.text) }
        (settings.schemas, settings.failure) = (schemas, log.latch)
    }

    func assemble(pool: BufferPool, engine: EngineSettings) -> ReplicaParts {
        settings.clock = { [unowned self] in now }
        settings.observe = { [unowned self] in observe($0) }
        let parts = ReplicaParts(machine, pool: pool, engine: engine, execution: settings)
        host = parts.host
        return parts
    }

    private func observe(_ step: HostStep) {
        switch step {
        case .batch(let batch, _, let place, _, _): last = (batch, place.slot)
        case .batchTaken:
            guard let (batch, slot) = last.take(), !settings.failure.isSet else { return }
            agreement.note(recorder.take(), of: batch, slot: slot, by: member, state: state)
        case .snapshotFailed(let error): snapshotFailure = "the state machine cannot write its snapshot: \(error)"
        case .restore(let slot): restoredSlot = slot
        case .restored(isWhole: true):
            agreement.checkInvariants(
                of: member, state: state, wholeSlot: restoredSlot, "after it has restored a snapshot")
        case .restored, .collecting, .collected, .reads, .answered, .digestAsked, .digestGiven, .version, .snapshot:
            break
        }
    }

    /// What a consumer of this member's events would get; `nil` where the oldest ones are gone.
    var feed: [[UInt8]]? {
        guard let reader = host?.feedBoard.reader(of: .events, after: .start) else { return nil }
        var events: [[UInt8]] = []
        while true {
            switch reader.next() {
            case .entry(_, let value): events.append(Array(value))
            case .atEnd: return events
            case .trimmed, .keepsNothing, .loading, .withheld, .unreadable: return nil
            }
        }
    }
}
