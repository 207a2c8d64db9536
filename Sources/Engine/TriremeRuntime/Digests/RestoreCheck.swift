// A restored state must have the digest that it had when its snapshot was written.
import TriremeCore

struct RestoreCheck {
    /// The operator's word that a replica goes on with another one.
    let acceptsLoss: Bool
    /// A witness has none, and so no digest to compare.
    var hasState: Bool = true

    /// Call it when the state machine has taken the whole snapshot.
    ///
    /// - Parameter written: the digest in the snapshot, if it has one.
    /// - Returns: a warning for the log, where another digest is accepted.
    func check(_ application: any Application, written: UInt64?, slot: UInt64) throws(EngineFailure) -> Sentence? {
        guard let written, hasState else { return nil }
        return try check(restored: application.stateDigest, written: written, slot: slot)
    }

    func check(restored: UInt64, written: UInt64, slot: UInt64) throws(EngineFailure) -> Sentence? {
        guard restored != written else { return nil }
        let found =
            "the state machine's digest is \(restored) after it has restored the snapshot of slot \(slot), and was \(written) when it wrote it"
        guard acceptsLoss else {
            throw EngineFailure(
                "\(found): make snapshot and restore keep everything that the digest covers, or set \(.setting("acceptsLossyRestore")) to go on with "
                    + "this state; nothing on the disk is lost")
        }
        return "state: \(found); this replica goes on, as acceptsLossyRestore says"
    }
}

extension RestoreCheck {
    init(_ settings: EngineSettings) {
        self.init(acceptsLoss: settings.acceptsLossyRestore, hasState: !settings.core.isWitness)
    }
}
