// What `trireme status` says of a replica whose disk has lost something: what is lost, what still works, and what to do.
import TriremeCore
import TriremeText

extension StatusPage {
    /// One sentence for each kind of loss that an operator has to act upon.
    var damageWarnings: [Sentence] {
        var lines: [Sentence] = []
        if self["isStoppedByDamage"] != 0 {
            lines.append(
                "\(subject) executes nothing and refuses its clients: commands that come next in the order are lost, or too many members "
                    + "have lost what they voted for. What was executed before is safe; its log names what is lost and how to go on"
            )
        }
        let skipped = self["skippedBatches"]
        if skipped > 0 {
            lines.append(
                "\(subject) went on without \(Format.grouped(skipped)) batches that its disk had lost, as \(.skipLost) says"
            )
        }
        if self["isForgetful"] != 0 {
            lines.append(
                "\(subject) is non-voting: it may have lost a promise or a vote. It executes commands and serves its clients, but its votes do not "
                    + "count; \(Advice.forgottenMember)"
                    + (self["readmissionSlot"] > 0
                        ? ". They have told it what may depend on its lost promises and votes: it has to execute slot \(self["readmissionSlot"])"
                        : ". After a second loss within a day, or if \(.readmitIsManual), it also needs \(.readmit)")
            )
        }
        let damaged = self["damagedBatches"]
        if damaged > 0 {
            lines.append(
                "\(subject) found \(Format.grouped(damaged)) damaged batches in its log, and has repaired "
                    + "\(Format.grouped(self["mendedBatches"])) of them from other members: its disk loses data and should be replaced. \(Advice.beforeEmptying)"
            )
        }
        let segments = self["damagedSegments"]
        let snapshots = self["damagedSnapshots"]
        if segments > 0 || snapshots > 0 {
            lines.append(
                "\(subject) found damage in \(Format.grouped(segments)) segments of its log and in \(Format.grouped(snapshots)) "
                    + "snapshots, and rewrites what it needs of them: its disk loses data")
        }
        return lines
    }
}
