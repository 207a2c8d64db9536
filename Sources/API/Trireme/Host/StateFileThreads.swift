// What a replica needs for a state machine with ``StateFiles``, and what it refuses beside one.
import TriremeCore
import TriremeExecution
import TriremeRuntime
import TriremeStateMachine
import TriremeStorage

/// The starter's thread makes both, so they are not pinned. A database's threads inherit the CPUs of the thread that opens it.
final class StateFileThreads: Sendable {
    private let changing: Relay
    private let reading: Relay

    init(prefix: String, failure: FailureLatch) throws(TriremeError) {
        let changing = try Relay(name: prefix + "-state")
        do { reading = try Relay(name: prefix + "-serve") } catch {
            changing.close()
            throw error
        }
        self.changing = changing
        changing.post { failure.bindToThread() }
    }

    func files(in dataDirectory: String, blockBytes: Int) -> SnapshotFiles {
        SnapshotFiles(
            FileStore(on: StateFolder(in: dataDirectory), blockBytes: blockBytes), changing: changing, reading: reading)
    }
    func close() { for thread in [changing, reading] { thread.close() } }

    static var refusalOfWitness: String {
        "a state machine with files works without witnesses, since a witness would have to store all files too: make that member a voter"
    }

    /// Refuses what does not work with files.
    static func check(_ machine: StateMachines, _ configuration: Configuration) throws(TriremeError) {
        let hasWitness = (0..<Limits.members).contains { configuration.member($0)?.role == .witness }
        let refusals: [(applies: Bool, reason: String)] = [
            (
                configuration.durability == .memory,
                "durability is \"memory\", and a state machine with files needs a disk: set it to \"disk\""
            ),
            (hasWitness, refusalOfWitness),
            (
                configuration.execution == .fused,
                "execution is \"fused\", and a state machine with files may wait for its disk: leave that setting out"
            ),
            (
                machine.types != nil,
                "a typed service keeps its state in memory, and this one has stateFiles: write a raw state machine"
            ),
        ]
        if let refusal = refusals.first(where: \.applies) { throw TriremeError(.invalidConfiguration, refusal.reason) }
    }
}

extension Relay: FileThread {
    package func finishJobs() { while backlog > 0 { flush(milliseconds: 1_000) } }
}
