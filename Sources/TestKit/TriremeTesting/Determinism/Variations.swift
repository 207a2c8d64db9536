// The ways in which one process executes the same steps.
import Trireme
import TriremeCore

struct Variations {
    /// Executes the first so many steps, and returns a result for each. It may stop after one with a mistake.
    typealias Way = (_ count: Int) throws -> [StepResult]
    /// Steps that are executed while one snapshot is written, at most, and what a piece of it should have.
    private static let stepsDuringSnapshot = 4
    private static let pieceBytes = 16
    private static let piecesMaximum = 10_000_000

    let blueprint: Blueprint
    let steps: [Step]
    let version: Int

    /// The first execution, which all others are held against.
    func plain() throws -> (results: [StepResult], state: [AnyStateMachine]) {
        var execution = try Execution(blueprint, version: version)
        return (steps.indices.flatMap { execution.execute(steps[$0...$0]) }, execution.state)
    }

    var all: [(variation: DeterminismFailure.Variation, way: Way)] {
        [
            (.batches, { try batched($0) { _ in 2 } }),
            (.batches, { try batched($0) { _ in 256 } }),
            (.batches, { try batched($0) { 1 + Int($0.below(12)) } }),
            (.packing, { try batched($0, .init(isPacked: true)) { _ in 1 } }),
            (.packing, { try batched($0, .init(isPacked: true)) { _ in 256 } }),
            // Every member keeps the replies of a session.
            (.otherMember, { try batched($0, .init(isOwn: false)) { _ in 1 } }),
            (.otherMember, { try batched($0, .init(isOwn: false, isWanted: false)) { _ in 1 } }),
            (.restore, { try restored($0, overOldState: false) }),
            (.restoreOverOldState, { try restored($0, overOldState: true) }),
            (.snapshotInPieces, restoredInPieces),
        ]
    }

    private func batched(_ count: Int, _ delivery: Execution.Delivery = .init(), size: (inout CoreRandom) -> Int)
        throws -> [StepResult]
    {
        var (execution, random, results) = (
            try Execution(blueprint, version: version), CoreRandom(seed: 1), [StepResult]()
        )
        while results.count < count {
            let rest = steps[results.count..<count].prefix(size(&random))
            let length = rest.first?.command?.bytes.count
            let batch = rest.prefix { $0.command != nil && (!delivery.isPacked || $0.command?.bytes.count == length) }
            results += execution.execute(batch.isEmpty ? rest.prefix(1) : batch, delivery)
        }
        return results
    }

    // MARK: Snapshots

    /// A new instance that has restored a snapshot of this one.
    func copy(of state: [AnyStateMachine]) throws -> [AnyStateMachine] {
        let target = try blueprint.make()
        try restore(try snapshot(of: state) {}, into: target, pieces: 1)
        return target
    }

    private func restored(_ count: Int, overOldState: Bool) throws -> [StepResult] {
        var (execution, results) = (try Execution(blueprint, version: version), [StepResult]())
        var old = try blueprint.make()
        for step in 0..<count {
            results += execution.execute(steps[step...step])
            let target = try overOldState ? old : blueprint.make()
            do {
                try restore(try snapshot(of: execution.state) {}, into: target, pieces: 1)
            } catch {
                results[step].mistake = "\(error)"
                break
            }
            old = exchange(&execution.state, with: target)
            results[step].state = execution.summary
        }
        return results
    }

    /// The instance that writes the snapshot runs ahead meanwhile. Then the restored one goes on from where the snapshot began.
    private func restoredInPieces(_ count: Int) throws -> [StepResult] {
        var (execution, results) = (try Execution(blueprint, version: version), [StepResult]())
        for step in 0..<count {
            results += execution.execute(steps[step...step])
            var (ahead, next) = (execution, steps[(step + 1)...].indices.prefix(Self.stepsDuringSnapshot))
            execution.state = try blueprint.make()
            do {
                let bytes = try snapshot(of: ahead.state) {
                    if let step = next.popFirst() { _ = ahead.execute(steps[step...step]) }
                }
                // The writer of files goes on, and must leave those of the snapshot as they are.
                if ahead.state[0].stateFiles != nil {
                    _ = ahead.execute(steps[step...step])
                    _ = try snapshot(of: ahead.state) {}
                }
                try restore(bytes, into: execution.state, pieces: 2 + step % 7)
            } catch {
                results[step].mistake = "\(error)"
                break
            }
            results[step].state = execution.summary
        }
        return results
    }

    private struct Mistake: Error, CustomStringConvertible { let description: String }

    /// Returns the bytes of each partition.
    ///
    /// - Parameter betweenPieces: is not called for a state machine that writes everything at once.
    private func snapshot(of state: [AnyStateMachine], betweenPieces: () -> Void) throws(Mistake) -> [[UInt8]] {
        var bytes = state.map { _ in [UInt8]() }
        func write(_ place: Int, _ piece: (inout SnapshotWriter) throws -> SnapshotProgress) throws -> Bool {
            var writer = SnapshotWriter(version: version)
            let progress = try piece(&writer)
            bytes[place] += writer.bytes
            return progress == .unfinished
        }
        defer { for partition in state { partition.endSnapshot() } }
        do {
            var unfinished = try state.indices.filter { place in
                try write(place) { try state[place].snapshotter.beginSnapshot(to: &$0) }
            }
            for _ in 0..<Self.piecesMaximum {
                if unfinished.isEmpty { return bytes }
                betweenPieces()
                unfinished = try unfinished.filter { place in
                    try write(place) {
                        try state[place].snapshotter.continueSnapshot(to: &$0, budgetBytes: Self.pieceBytes)
                    }
                }
            }
        } catch {
            throw Mistake(description: "the snapshot after it throws: \(error)")
        }
        throw Mistake(description: "the snapshot after it is not finished after \(Self.piecesMaximum) pieces")
    }

    private func restore(_ snapshots: [[UInt8]], into state: [AnyStateMachine], pieces: Int) throws(Mistake) {
        defer { blueprint.folders.removeAll() }
        do {
            for (bytes, partition) in zip(snapshots, state) {
                try partition.snapshotter.beginRestore()
                var read = 0
                for piece in 1...pieces {
                    let end = bytes.count * piece / pieces
                    var reader = SnapshotReader(Array(bytes[read..<end]), isLast: piece == pieces, version: version)
                    try partition.snapshotter.continueRestore(from: &reader)
                    read = end - reader.leftBytes
                }
                guard read == bytes.count else {
                    throw SnapshotError.malformed("\(bytes.count - read) bytes are left over")
                }
                try partition.endRestore()
            }
        } catch {
            throw Mistake(description: "the restore after it fails: \(error)")
        }
    }
}
