// Loads a typed service's snapshot beside the running state, to prove that it can be loaded. Any one thread.
import TriremeStateMachine
import TriremeWire

/// It needs no initial state, and executes nothing.
struct BlankMachine<Service: ReplicatedService>: StateMachine {
    private struct Unproven: Error, CustomStringConvertible { let description: String }

    private let runtime: ServiceRuntime<Service>
    private var loader: StateLoader<Service>?
    private var service: Service?

    init(_ wires: ServiceWires<Service>) { runtime = ServiceRuntime(wires, initialDigest: 0, signal: nil) }

    /// Throws unless a restart could use these bytes.
    ///
    /// - Parameter digest: of the state that wrote them; `nil` where another one is accepted.
    static func prove(_ snapshot: UnsafeRawBufferPointer, digest: UInt64?, _ wires: ServiceWires<Service>) throws {
        var blank = Self(wires)
        var reader = SnapshotReader(snapshot)
        do { try blank.restore(from: &reader) } catch { throw Unproven(description: "it would not load (\(error))") }
        guard let digest, blank.digest != digest else { return }
        throw Unproven(
            description:
                "it would load with another digest (let each representation keep all that the digest covers, or set Configuration.acceptsLossyRestore)"
        )
    }

    var newestVersion: Int { Service.newestVersion }
    var schemaLink: AnyObject? { runtime }
    var digest: UInt64 { service.map(runtime.digest) ?? 0 }

    func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        preconditionFailure("a blank machine executes nothing")
    }
    func snapshot(to writer: inout SnapshotWriter) { preconditionFailure("a blank machine writes nothing") }

    mutating func migrateState(toVersion version: Int) {
        guard var state = service.take() else { return }
        runtime.migrate(&state, to: version)
        service = state
    }

    mutating func restore(from reader: inout SnapshotReader) throws { try continueRestore(from: &reader) }

    mutating func continueRestore(from reader: inout SnapshotReader) throws {
        loader = loader ?? runtime.makeLoader()
        if service == nil { service = try loader?.take(from: &reader, isLast: reader.isLast) }
        if reader.isLast { try runtime.restore(from: &reader) }
    }
}
