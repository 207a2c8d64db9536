// With which version a data directory's service got its transactions, its moves or its streams (docs/internals/disk-format.md).
import Glibc

/// A program with another number would skip steps that the log has executed, or execute steps that other members refuse.
struct FeatureRecord {
    /// "transactions", "moves" or "streams".
    private let name: String
    private let conformance: String
    let file: SmallFile
    private let stored: Int?
    /// `nil` for a service without the feature.
    private let own: Int?
    private let newestVersion: Int

    static func all<Service: ReplicatedService>(of service: Service.Type, directory: String) throws(TriremeError)
        -> [FeatureRecord]
    {
        let (transactions, moves) = (
            (service as? any TransactionalService.Type)?.transactionsVersion,
            (service as? any MovableService.Type)?.movesVersion
        )
        return [
            try FeatureRecord(
                "transactions", "TransactionalService", transactions, 1, Service.newestVersion, directory),
            try FeatureRecord("moves", "MovableService", moves, transactions ?? 1, Service.newestVersion, directory),
            try FeatureRecord(
                "streams", "StreamableService", (service as? any StreamableService.Type)?.streamsVersion, moves ?? 1,
                Service.newestVersion, directory),
        ]
    }

    private init(
        _ name: String, _ conformance: String, _ own: Int?, _ lowest: Int, _ newestVersion: Int, _ directory: String
    ) throws(TriremeError) {
        file = SmallFile(path: absolute(directory) + "/" + name)
        stored = try file.readText().flatMap { Int($0.prefix { !$0.isNewline }) }.flatMap { $0 < 1 ? nil : $0 }
        (self.name, self.conformance, self.own, self.newestVersion) = (name, conformance, own, newestVersion)
        guard let own, own < lowest || own > newestVersion else { return }
        throw TriremeError(
            .stateMachine,
            "the service's \(name)Version is \(own), and must be from \(lowest) to its newestVersion, \(newestVersion): correct it"
        )
    }

    /// - Parameter earlier: the highest version that has run here, up to this program's.
    func check(afterVersion earlier: Int?) throws(TriremeError) {
        // A program before that version takes an upgrade back. The engine refuses it if the version has been in force.
        if let stored, stored <= newestVersion, own != stored {
            throw TriremeError(
                .stateMachine,
                "the service has had \(name) since version \(stored), as \(file.path) says, and this program \(own.map { "says \($0)" } ?? "has none"): "
                    + "keep it a \(conformance) with \(name)Version \(stored), or committed \(name) would be lost; "
                    + "correct that file only if the other members have another number"
            )
        }
        if let own, let earlier, own <= earlier, own != stored {
            throw TriremeError(
                .stateMachine,
                "version \(earlier) of the service has run here with no record of \(name), and this program's \(name)Version is \(own): "
                    + "set newestVersion and \(name)Version to \(earlier + 1), so that all members begin with them together; "
                    + "but if it has had them, write \(own) into \(file.path)"
            )
        }
    }

    /// An upgrade that was taken back may come again with another number.
    func forgetLaterVersion() { if stored ?? 0 > newestVersion { unlink(file.path) } }

    /// Returns whether the file has this program's number.
    func noteStart() -> Bool { own.map { $0 == stored || file.write(Array("\($0)\n".utf8)) } ?? true }
}
