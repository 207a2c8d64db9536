// Writes a path of the explorer as the simulator writes its runs, for Tests/Proof/accept.py. Paths have interleavings that no seed draws.
import TriremeCore
import TriremeSimulator

package final class PathSteps {
    private let log: StepLog
    private let announces: Bool
    /// By member: how many disks it has had.
    private var disks: [Int]

    /// The lines have the path that the walk has kept, and not the stretches that it has taken back.
    package static func writeWalk(seed: UInt64, to sink: @escaping (String) -> Void) {
        var walk = Walk(seed: seed)
        walk.run()
        sink("- run walks \(seed)")
        let bounds = walk.replay.bounds
        let replay = Replay(bounds, walk.replay.vocabulary, narrates: false, steps: PathSteps(bounds, sink: sink))
        for step in walk.replay.path { try? replay.take(step) }
        sink("- end")
    }

    /// It follows the whole path, whatever the explorer's own checks find on the way.
    package static func write(_ path: String, _ bounds: Bounds, to sink: @escaping (String) -> Void) throws(ReplayError)
    {
        sink("- run replay 1")
        defer { sink("- end") }
        let replay = Replay(
            bounds, Vocabulary(members: bounds.members), narrates: false, steps: PathSteps(bounds, sink: sink))
        for word in path.split(whereSeparator: \.isWhitespace) { try replay.take(replay.step(String(word))) }
    }

    private init(_ bounds: Bounds, sink: @escaping (String) -> Void) {
        log = StepLog(cluster: 0, founding: bounds.quorums, sink: sink)
        (announces, disks) = (bounds.announced > 0, Array(repeating: 1, count: bounds.members))
    }

    func noteEmptyDisk(of node: Node) {
        disks[node.id.index] += 1
        node.disk = disks[node.id.index]
    }

    /// Call it once the node's core has read the log.
    func noteStart(of node: Node) {
        let steps = ProcessSteps(
            of: node.id, setting: "\(node.disk)" + (announces ? " announces" : ""), log: log)
        for record in node.durableRecords.dropFirst(node.retention.first) {
            switch record {
            case .batch(let batch): steps.read(batch)
            case .item(let item): steps.read(item)
            }
        }
        steps.started(as: node.generation, core: node.core)
        node.steps = steps
    }
}
