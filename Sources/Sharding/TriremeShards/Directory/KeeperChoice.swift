// Which hosts decide the directory's next version. Pure. Any choice is safe, and a good one keeps a majority alive.

package struct KeeperChoice: Sendable {
    private static let most: Int = 5

    /// The hosts that do not answer now.
    var silent: Set<Int> = []
    /// Those of them that have been silent for longer than a restart takes.
    var lost: Set<Int> = []

    package init(silent: Set<Int> = [], lost: Set<Int> = []) { (self.silent, self.lost) = (silent, lost) }

    /// An odd number, from as many sites as possible. The present keepers stay where they can.
    func keepers(of directory: Directory) -> [Directory.Incarnation] {
        // A host stays a keeper while it is drained, so that the drain survives the death of another.
        var candidates = directory.records.hosts.compactMap { id, host in
            host.stage == .active || !directory.shards(of: id).isEmpty
                ? host.incarnation.map { Directory.Incarnation(host: id, number: $0) } : nil
        }
        let usable = candidates.count { !lost.contains($0.host) }
        let wanted = min(Self.most, max(usable, min(3, candidates.count)))
        let sites = Dictionary(directory.layout.members.map { ($0.id, $0.site) }) { first, _ in first }
        var chosen: [Directory.Incarnation] = []
        func rank(_ candidate: Directory.Incarnation) -> (Int, Int, Int, Int) {
            let isKeeper = directory.records.keepers.contains(candidate)
            let doubt = lost.contains(candidate.host) ? 2 : silent.contains(candidate.host) && !isKeeper ? 1 : 0
            return (doubt, chosen.count { sites[$0.host] == sites[candidate.host] }, isKeeper ? 0 : 1, candidate.host)
        }
        while chosen.count < wanted - (1 - wanted % 2), let best = candidates.min(by: { rank($0) < rank($1) }) {
            chosen.append(best)
            candidates.removeAll { $0 == best }
        }
        let answering = chosen.count { !silent.contains($0.host) }
        return 2 * answering > chosen.count ? chosen.sorted { $0.host < $1.host } : directory.records.keepers
    }
}
