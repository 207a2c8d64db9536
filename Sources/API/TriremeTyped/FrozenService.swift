// A typed service's state at one slot, for another thread.
import TriremeStateMachine
import TriremeWire

/// Remembers that a service's state was large, since finding that out again may call a slow `representation`. The thread that executes.
final class StateSize {
    var wasLarge: Bool = false
}

final class FrozenService<Service: ReplicatedService>: FrozenState {
    /// Encoding so many takes about as long as starting a thread and waiting for it.
    static var largeBytes: Int { 256 << 10 }
    /// A proof keeps the bytes and a second state in memory.
    private static var provenBytesMaximum: Int { 8 << 20 }

    private let wires: ServiceWires<Service>
    private var wire: Wire<Service> { wires.state }
    private let terms: ServiceTerms
    private let hasDefaultDigest: Bool
    private let size: StateSize
    /// The thread that uses it also frees it.
    private var parts: (service: Service, timers: Timers, participant: TypedParticipant.Copy?)?

    init(_ service: Service, _ runtime: ServiceRuntime<Service>, size: StateSize, hasDefaultDigest: Bool) {
        self.size = size
        (wires, terms, self.hasDefaultDigest) = (runtime.wires, runtime.terms, hasDefaultDigest)
        parts = (service, runtime.timers, runtime.participant.copy)
    }

    var isLarge: Bool {
        guard let parts else { return false }
        return 16 * parts.timers.count > Self.largeBytes || isServiceLarge
            || TypedParticipant.isLonger(parts.participant, than: Self.largeBytes)
    }
    var hasSlowDigest: Bool { hasDefaultDigest && isServiceLarge }
    var leastBytes: Int { parts.map { wire.leastTableBytes(of: $0.service) } ?? 0 }
    private var isServiceLarge: Bool {
        size.wasLarge = size.wasLarge || parts.map { wire.isLonger($0.service, than: Self.largeBytes) } == true
        return size.wasLarge
    }

    func takeDigest() -> UInt64 {
        defer { parts = nil }
        return digest
    }

    private var digest: UInt64 {
        parts.map { $0.service.digest &+ $0.timers.digest &+ TypedParticipant.digest(of: $0.participant) } ?? 0
    }

    func write(to sink: @escaping (UnsafeRawBufferPointer) -> Bool) throws {
        guard terms.provesSnapshots, parts.map({ wire.isLonger($0.service, than: Self.provenBytesMaximum) }) == false
        else { return try encode(to: sink) }
        let expected = terms.acceptsLossyRestore ? nil : digest
        var bytes: [UInt8]? = []
        try encode { piece in
            let goesOn = sink(piece)
            if goesOn, (bytes?.count ?? 0) + piece.count <= Self.provenBytesMaximum {
                bytes?.append(contentsOf: piece)
            } else {
                bytes = nil
            }
            return goesOn
        }
        try bytes?.withUnsafeBytes { try BlankMachine.prove($0, digest: expected, wires) }
    }

    private func encode(to sink: @escaping (UnsafeRawBufferPointer) -> Bool) throws {
        guard let (timers, participant) = parts.map({ ($0.timers, $0.participant) }) else { return }
        defer { parts = nil }
        try wire.write(consuming: &parts!.service, isOrdered: terms.ordersTables, to: sink)
        var rest = SnapshotWriter(capacity: 1)
        try timers.write(to: &rest)
        try TypedParticipant.write(participant, to: &rest)
        _ = rest.withBytes(sink)
    }
}
