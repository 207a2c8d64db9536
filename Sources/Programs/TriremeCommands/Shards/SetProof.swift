// Refuses backups of shards that do not fit together, unless the operator accepts that.
import ArgumentParser
import Trireme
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

    var accepted: AcceptedLoss {
        get throws { AcceptedLoss(ranges: try KeyRanges(words: acceptLoss ?? "none"), transactions: acceptTorn) }
    }
}

package struct AcceptedLoss {
    let ranges: KeyRanges
    let transactions: Bool

    package init(ranges: KeyRanges = KeyRanges([]), transactions: Bool = false) {
        (self.ranges, self.transactions) = (ranges, transactions)
    }
}

package struct SetProof {
    private let proof: CopyProof

    package init(_ set: BackupSet, in directory: String, key: String?) throws {
        proof = CopyProof(
            try set.shards.map { part in
                var reader: FactsReader?
                let place = try BackupPlace.file(BackupSet.file(ofShard: part.shard, in: directory)).encrypted(
                    withKeyFile: key)
                try Backup.readPayload(of: place) { piece, level in
                    if reader == nil { reader = FactsReader(level: level) }
                    return reader?.take(piece) == true
                }
                return CopyProof.Shard(
                    part.shard, founding: KeyRanges(spans: part.ranges), facts: reader?.facts ?? CopyFacts())
            })
    }

    /// What does not fit, in words; `nil` for a whole set.
    package var fault: String? {
        let pairs = proof.torn.prefix(4).map { "shards \($0) and \($1)" }.joined(separator: ", of ")
        let faults = [
            proof.missing.isEmpty ? nil : "no file has the ranges \(proof.missing.brief)",
            proof.disputed.isEmpty ? nil : "the files disagree on who has the ranges \(proof.disputed.brief)",
            proof.torn.isEmpty ? nil : "the files of \(pairs) have half of a transaction",
        ].compactMap(\.self)
        return faults.isEmpty ? nil : faults.joined(separator: ", and ")
    }

    package func check(accepting loss: AcceptedLoss) throws {
        guard let fault else { return }
        let ranges = proof.missing.union(proof.disputed)
        guard !ranges.subtracting(loss.ranges).isEmpty || !proof.torn.isEmpty && !loss.transactions else {
            return Terminal.complain("as accepted, \(fault)")
        }
        let options =
            (ranges.isEmpty ? [] : ["--accept-loss \(ranges)"]) + (proof.torn.isEmpty ? [] : ["--accept-torn"])
        throw CLIError(
            "\(fault): back up all shards in one run, or while no range moves and no transaction writes; or take these files with \(options.joined(separator: " "))"
        )
    }
}
