// What `trireme status` says of a replica whose disk has lost something: what is lost, what still works, and what to do.
import TriremeCore
import TriremeTerminal

extension Status {
    /// One sentence for each kind of loss that an operator has to act upon.
    static func damageWarnings(_ page: Page) -> [String] {
        var lines: [String] = []
        if page["isStoppedByDamage"] != 0 {
            lines.append(
                "\(page.subject) executes nothing and refuses its clients: commands that come next in the order are lost, or too many members "
                    + "have lost what they voted for. What was executed before is safe; its log names what is lost and how to go on"
            )
        }
        let skipped = page["skippedBatches"]
        if skipped > 0 {
            lines.append(
                "\(page.subject) went on without \(Format.grouped(skipped)) batches that its disk had lost, as --skip-lost says"
            )
        }
        if page["isForgetful"] != 0 {
            lines.append(
                "\(page.subject) is non-voting: it may have lost a promise or a vote. It executes commands and serves its clients, but its votes do not "
                    + "count; \(Advice.forgottenMember)"
                    + (page["readmissionSlot"] > 0
                        ? ". They have told it what may depend on its lost promises and votes: it has to execute slot \(page["readmissionSlot"])"
                        : ""))
        }
        let damaged = page["damagedBatches"]
        if damaged > 0 {
            lines.append(
                "\(page.subject) found \(Format.grouped(damaged)) damaged batches in its log, and has repaired "
                    + "\(Format.grouped(page["mendedBatches"])) of them from other members: its disk loses data and should be replaced"
            )
        }
        let segments = page["damagedSegments"]
        let snapshots = page["damagedSnapshots"]
        if segments + snapshots > 0 {
            lines.append(
                "\(page.subject) found damage in \(Format.grouped(segments)) segments of its log and in \(Format.grouped(snapshots)) "
                    + "snapshots, and rewrites what it needs of them: its disk loses data")
        }
        return lines
    }
}
