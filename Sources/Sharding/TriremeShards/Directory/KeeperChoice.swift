// Which hosts decide the directory's next version. Pure. Any choice is safe, and a good one keeps a majority alive.

package struct KeeperChoice: Sendable {
    private static let most: Int = 5

    /// The hosts that do not answer now.
    var silent: Set<Int> = []
    /// Those of them that have been silent for longer than a restart takes.
    var lost: Set<Int> = []

    package init(silent: Set<Int> = [], lost: Set<Int> = []) { (self.silent, self.lost) = (silent, lost) }

    /// A host stays a keeper while it is drained, so that the drain survives the death of another.
    private func candidates(in directory: Directory) -> [Directory.Incarnation] {
        directory.records.hosts.compactMap { id, host in
            host.stage == .active || !directory.shards(of: id).isEmpty
                ? host.incarnation.map { Directory.Incarnation(host: id, number: $0) } : nil
        }
    }

    /// Where the registers should move; `nil` where they stay. They follow the directory's keepers, but not from five to three
    /// after one death: three survive no more deaths than the four that are left, and the move would delay every site.
    func nextRegisterKeepers(of directory: Directory) -> [Keeper]? {
        guard let registers = directory.records.registers, !registers.isGathering else { return nil }
        let (wanted, target) = (directory.records.keepers, registers.next.isEmpty ? registers.present : registers.next)
        let mayStay =
            Set(wanted).isSubset(of: target) && Set(target).isSubset(of: candidates(in: directory))
            && target.count { silent.contains($0.host) } <= 1
            && (Self.survivesEachSite(target, in: directory) || !Self.survivesEachSite(wanted, in: directory))
        return wanted == target || mayStay ? nil : wanted
    }

    private static func survivesEachSite(_ keepers: [Keeper], in directory: Directory) -> Bool {
        Dictionary(grouping: keepers) { directory.layout.member($0.host)?.site }.values.allSatisfy {
            2 * $0.count < keepers.count
        }
    }

    /// An odd number, from as many sites as possible. The present keepers stay where they can.
    func keepers(of directory: Directory) -> [Directory.Incarnation] {
        var candidates = candidates(in: directory)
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
        // Three that outlast any site are better than five that do not.
        chosen = [chosen, Array(chosen.prefix(3))].first { Self.survivesEachSite($0, in: directory) } ?? chosen
        let answering = chosen.count { !silent.contains($0.host) }
        return 2 * answering > chosen.count ? chosen.sorted { $0.host < $1.host } : directory.records.keepers
    }
}
