// Whether the directory and the registers have keepers to spare. `ok-to-stop`, readiness, the status and the metrics all ask here. Pure.

package struct KeeperVerdict: Sendable {
    /// Keepers of which a majority has to vote.
    private struct Group {
        let subject: String
        let keepers: [Keeper]
        let voters: [Keeper]

        init(_ subject: String, _ keepers: [Keeper], voting: Set<Keeper>) {
            (self.subject, self.keepers, voters) = (subject, keepers, keepers.filter(voting.contains))
        }

        var spare: Int { spare(without: -1) }
        func spare(without host: Int) -> Int { voters.count { $0.host != host } - keepers.count / 2 - 1 }
        func silent(besides host: Int = -1) -> [Int] {
            keepers.filter { !voters.contains($0) && $0.host != host }.map(\.host)
        }
    }

    private let directory: Group
    /// Two groups during a sweep, and none while the registers are gathered or unused.
    private let registers: [Group]
    private let isGathering: Bool

    package init(_ records: Directory.Records, directoryVoters: Set<Keeper>, registerVoters: Set<Keeper>) {
        directory = Group("directory", records.keepers, voting: directoryVoters)
        isGathering = records.registers?.isGathering == true
        let groups: [[Keeper]] = records.registers.map { $0.isGathering ? [] : [$0.present, $0.next] } ?? []
        registers = groups.filter { !$0.isEmpty }.map { Group("registers", $0, voting: registerVoters) }
    }

    /// A yes also lets the operator delete the host's data. So it needs a majority that has the votes, not only hosts that run ◆.
    package func refusalToStop(host: Int) -> String? {
        guard !isGathering else {
            return
                "the registers are being set up or recovered, and host \(host) may have their only copy: do not stop it yet, and see trireme host list"
        }
        // Every host has a copy of the directory, so nothing is lost with its only keeper. A cluster of two hosts always has just one.
        for group in registers + (directory.keepers.count > 1 ? [directory] : [])
        where group.keepers.contains(where: { $0.host == host }) && group.spare(without: host) < 0 {
            guard group.keepers.count > 1 else {
                return
                    "host \(host) is the only keeper of the registers: do not stop it yet; they get more keepers once three hosts run"
            }
            let silent: String = Configuration.list("host", group.silent(besides: host))
            return
                "without host \(host), the keepers of the \(group.subject) have no majority, since the votes of \(silent) do not count: do not stop it yet"
        }
        return nil
    }

    /// - Parameters:
    ///   - mayVote: false while the host does not know yet whether its data is an old copy.
    ///   - fullDisks: the hosts that cannot write their votes on registers.
    package func report(at me: Keeper, mayVote: Bool = true, fullDisks: [Int] = []) -> KeeperReport {
        let all: [Group] = registers + [directory]
        let lost: Group? = all.first { $0.keepers.contains { $0.host == me.host && $0 != me } }
        // Without a majority the wait would never end, and the host's shards need their clients.
        let obstacle: String? =
            all.contains { $0.spare < 0 }
            ? nil
            : lost.map {
                "this host has lost its votes on the \($0.subject), and waits until the other keepers have replaced them"
            }
        let doubt: String? =
            mayVote || registers.contains { $0.spare < 0 } || !registers.contains { $0.keepers.contains(me) }
            ? nil : "this host has just started, and compares its votes with the other hosts'"
        let weakest: Group? = registers.min { $0.spare < $1.spare }
        var warnings: [String] = isGathering ? ["registers: they are being set up or recovered, so calls wait"] : []
        if !fullDisks.isEmpty { warnings.append("registers: \(FullDisks.advice(for: fullDisks))") }
        for group in [directory, weakest].compactMap(\.self) where group.spare <= 0 && !group.silent().isEmpty {
            let result: String = group.spare < 0 ? "the keepers have no majority" : "no other keeper may stop"
            warnings.append(
                "\(group.subject): the votes of \(Configuration.list("host", group.silent())) do not count, so \(result)"
            )
        }
        return KeeperReport(
            spareForDirectory: directory.spare, spareForRegisters: isGathering ? -1 : weakest?.spare,
            obstacle: obstacle ?? doubt, warnings: warnings)
    }
}
