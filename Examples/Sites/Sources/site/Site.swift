// A counter and an observed-remove set that every site changes by itself. Each site's shard has that site's changes alone.
import TriremeShards

struct Site: ShardedService {
    enum Command {
        case count(Int)
        case add(String)
        /// It names the additions that its caller has seen, so a concurrent one survives it.
        case remove(String, seen: [Int: Int])
    }
    /// What this site knows of one element.
    struct Element {
        var additions: Int = 0
        /// By shard: how many of that shard's additions this site has removed.
        var removed: [Int: Int] = [:]
    }
    struct Share {
        var count: Int = 0
        var elements: [String: Element] = [:]
    }
    var share: Share = Share()

    // A site submits to its own replica, so no key chooses a shard.
    static func key(of command: Command) -> ShardKey { "" }
    static func key(ofQuery element: String?) -> ShardKey { "" }

    mutating func execute(_ command: Command, in context: inout Context) -> Int {
        switch command {
        case .count(let amount): share.count &+= amount
        case .add(let name): share.elements[name, default: Element()].additions += 1
        case .remove(let name, let seen):
            share.elements[name, default: Element()].removed.merge(seen, uniquingKeysWith: max)
        }
        return share.count
    }
    /// - Parameter element: `nil` for all.
    func answer(_ element: String?) -> Share {
        guard let element else { return share }
        return Share(count: share.count, elements: share.elements[element].map { [element: $0] } ?? [:])
    }
}

/// The shares of all sites together. Their order does not matter.
struct Whole {
    private(set) var count: Int = 0
    /// By element and then by shard.
    private(set) var added: [String: [Int: Int]] = [:]
    private var removed: [String: [Int: Int]] = [:]

    mutating func fold(_ share: Site.Share, of shard: Int) {
        count &+= share.count
        for (name, element) in share.elements {
            added[name, default: [:]][shard] = element.additions
            removed[name, default: [:]].merge(element.removed, uniquingKeysWith: max)
        }
    }

    /// Those with an addition that no site has removed.
    var members: [String] {
        added.filter { name, counts in counts.contains { $0.value > removed[name]?[$0.key] ?? 0 } }.keys.sorted()
    }
}
