// Where every exploration begins: all replicas have started once and have heard from each other that nothing is remembered.
import TriremeCore

enum Founding {
    /// Nodes as they are then. What they told each other meanwhile is lost.
    static func nodes(_ bounds: Bounds, _ vocabulary: Vocabulary, steps: PathSteps? = nil) -> [Node] {
        let all = (0..<bounds.members).map { Node(ReplicaID($0), bounds, vocabulary) }
        let nodes = all.prefix(bounds.founders)
        var messages: [MessageID] = []
        for node in all { node.pathSteps = steps }
        for node in nodes {
            steps?.noteStart(of: node)
            node.finishTurn(node.whatIsTold)
            messages += node.sent
        }
        var next = 0
        while next < messages.count {
            let message = messages[next]
            next += 1
            for node in nodes where vocabulary.messages[Int(message)].to.contains(node.id) {
                node.take(.deliver(message))
                messages += node.sent.filter { !messages.contains($0) }
            }
        }
        for node in nodes {
            while node.durable < node.log.count { node.take(.durable) }
            precondition(node.core.recalling.isProven && node.finding == nil, "a founding that finds no end")
        }
        return all
    }
}
