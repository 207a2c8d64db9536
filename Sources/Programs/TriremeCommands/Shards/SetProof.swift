// Refuses backups of shards that do not fit together, unless the operator accepts that.
import ArgumentParser
import Trireme
import TriremeShards
import TriremeStorage
import TriremeTerminal

struct AcceptedLossOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Take the files of all shards although they disagree on these ranges, such as 0-99,200.",
            valueName: "ranges"))
    var acceptLoss: String?
    @Flag(help: "Take the files of all shards although some have transactions that others lack.")
    var acceptTorn = false
    @Flag(
        help:
            "Take the files of all shards although they are of different moments, and a write may lack an earlier one.")
    var acceptSkew = false

    var accepted: AcceptedLoss {
        get throws {
            AcceptedLoss(ranges: try KeyRanges(words: acceptLoss ?? "none"), transactions: acceptTorn, skew: acceptSkew)
        }
    }
}

package struct AcceptedLoss: Sendable {
    let ranges: KeyRanges
    let transactions: Bool
    /// Files of different moments. Files that contradict each other are such files too.
    let skew: Bool

    static let everything: AcceptedLoss = AcceptedLoss(ranges: KeyRanges(0..<KeyRange.count), transactions: true)

    package init(ranges: KeyRanges = KeyRanges([]), transactions: Bool = false, skew: Bool = false) {
        (self.ranges, self.transactions, self.skew) = (ranges, transactions, skew || transactions || !ranges.isEmpty)
    }
}

package struct SetProof {
    /// `nil` where a file may be of a newer release, or of a state machine that only begins like ours.
    private let proof: CopyProof?

    /// - Parameter isCollected: the files were made one by one, so a shard may have been removed between two of them.
    package init(_ set: BackupSet, in directory: String, key: String?, isCollected: Bool = false) throws {
        let shards: [CopyProof.Shard] = try set.shards.compactMap { part in
            var reader: FactsReader?
            let path = BackupSet.file(ofShard: part.shard, in: directory)
            try Backup.readPayload(of: BackupPlace.file(path).encrypted(withKeyFile: key)) { piece, level in
                if reader == nil { reader = FactsReader(level: level) }
                return reader?.take(piece) == true
            }
            guard let facts = (reader ?? FactsReader(level: 1)).facts else {
                Terminal.complain(
                    "this program cannot read the ranges and votes in \(path), so it does not check that the files fit together"
                )
                return nil
            }
            return CopyProof.Shard(part.shard, founding: KeyRanges(spans: part.ranges), facts: facts)
        }
        proof = shards.count == set.shards.count ? CopyProof(shards, removed: isCollected ? set.removed : []) : nil
    }

    /// The highest number of a shard that has got ranges.
    var lastOwner: Int { proof?.lastOwner ?? 0 }

    /// What does not fit, in words; `nil` for a whole set.
    package var fault: String? {
        guard let proof else { return nil }
        let pairs = proof.torn.prefix(4).map { "shards \($0) and \($1)" }.joined(separator: ", of ")
        let faults = [
            proof.missing.isEmpty ? nil : "no file has the ranges \(proof.missing.brief)",
            proof.disputed.isEmpty ? nil : "the files disagree on who has the ranges \(proof.disputed.brief)",
            proof.torn.isEmpty ? nil : "the files of \(pairs) have half of a transaction",
            proof.early.first.map {
                "the file of shard \($0.shard) may be older than the removal of shard \($0.removed), and so lack half of a transaction"
            },
        ].compactMap(\.self)
        return faults.isEmpty ? nil : faults.joined(separator: ", and ")
    }

    package func check(accepting loss: AcceptedLoss) throws {
        guard let proof, let fault else { return }
        let (ranges, isTorn) = (proof.missing.union(proof.disputed), !proof.torn.isEmpty || !proof.early.isEmpty)
        guard !ranges.subtracting(loss.ranges).isEmpty || isTorn && !loss.transactions else {
            return Terminal.complain("as accepted, \(fault)")
        }
        let options =
            (ranges.isEmpty ? [] : ["--accept-loss \(ranges)"]) + (isTorn ? ["--accept-torn"] : [])
        throw CLIError(
            "\(fault): back up all shards in one run at a host that reaches all others, or while no range moves and no transaction writes; or accept that with \(options.joined(separator: " "))"
        )
    }
}
