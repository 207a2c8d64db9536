import ArgumentParser
import TriremeCLISupport
// `trireme tune apply`: sets what can be set while the machine runs, and says how to keep and how to undo each.
import TriremePlacement
import TriremeTerminal
import TriremeTuning

struct TuneApply: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apply",
        abstract: "Set what a profile wants and can be set while the machine runs.",
        discussion: """
            Needs root. Only what differs is changed, and of disks and cards only those that Trireme uses. trireme tune undo takes \
            it all back. For each change two commands are printed: one that keeps it over a restart \
            of the machine, and one that puts back the value that was found. The exit code is 0 when all is set that can be, 1 \
            when something was refused. memlock cannot be set for others: what is printed is for a shell or a new login.
            """)

    @OptionGroup var target: TuneTarget
    @Flag(help: "Only print what would be done.")
    var dryRun = false
    @Flag(help: "Also steer the card's interrupts to the CPUs that tune plan names.")
    var interrupts: Bool = false

    func run() throws {
        let (profile, use): (Profile, TuneMachine.Use)
        let steering: [Change]
        do {
            (profile, use) = (try Profile.find(target.profile), try target.machine.use())
            steering = interrupts ? try Self.steering(use.plan(profile).plan, use) : []
        } catch { throw fail("tune apply", error, code: 2) }
        let host = target.machine.settings(use)
        var record: UndoRecord?
        do {
            if !dryRun {
                try target.machine.requireRoot()
                record = try UndoRecord(of: host)
            }
        } catch { throw fail("tune apply", error) }
        let unmet = host.check(profile).filter { !$0.isMet }
        if unmet.isEmpty, steering.isEmpty {
            Terminal.say("nothing to do: all is as the profile \(profile.name) wants it")
        }
        let failures = (unmet.map(\.changes) + [steering]).reduce(0) { $0 + carryOut($1, on: host, &record) }
        if interrupts,
            use.files.names(in: "/proc").contains(where: { use.files.text("/proc/\($0)/comm") == "irqbalance" })
        {
            Terminal.say(
                "irqbalance runs, and will move the interrupts again: systemctl disable --now irqbalance, and repeat this"
            )
        }
        if profile.settings.keys.contains(where: { Catalogue.named($0)?.isOfDevices == true }) {
            for hint in use.hints { Terminal.say(hint) }
        }
        if let tuned = profile.tuned, !unmet.isEmpty {
            Terminal.say(
                "instead of the keep lines, where tuned runs: cp -r \(TuningFiles.folder)/tuned/\(tuned) /etc/tuned/ && tuned-adm profile \(tuned)"
            )
        }
        if failures > 0 { throw ExitCode(1) }
    }

    private static func steering(_ plan: MachinePlan, _ use: TuneMachine.Use) throws(TuningError) -> [Change] {
        guard !plan.interrupts.isEmpty else {
            throw TuningError(
                "--interrupts needs a card with interrupts, and \(use.cards.first.map { "\($0.interface) has none" } ?? "no card is known"): name one that is up with --interface, or the cluster file with --config"
            )
        }
        return plan.interrupts.flatMap { wanted in
            wanted.card.interrupts.enumerated().map { turn, number in
                let path = "/proc/irq/\(number)/smp_affinity_list"
                return Change(
                    Catalogue.interrupts, path: path, old: use.files.text(path) ?? "",
                    new: "\(wanted.cpus[turn % wanted.cpus.count])")
            }
        }.filter { $0.old != $0.new }
    }

    /// Returns how many changes failed.
    private func carryOut(_ changes: [Change], on host: HostSettings, _ record: inout UndoRecord?) -> Int {
        var failures = 0
        for change in changes {
            let place = changes.count > 1 ? " (\(change.path))" : ""
            if !change.setting.isSettable {
                Terminal.say("\(change.setting.name)\(place): is \(change.old); only a new login or unit gets another")
                Terminal.say("  here: \(change.command)")
            } else if dryRun {
                Terminal.say("\(change.setting.name)\(place): \(change.old) would become \(change.new)")
                Terminal.say("  set:  \(change.command)")
            } else {
                do {
                    try record?.add(change)
                    try host.carryOut(change)
                    Terminal.say("\(change.setting.name)\(place): \(change.old) became \(change.new)")
                } catch {
                    Terminal.complain("trireme tune apply: \(error)")
                    failures += 1
                    continue
                }
            }
            // Interrupts get other numbers when the machine restarts.
            guard change.setting != Catalogue.interrupts else { continue }
            Terminal.say("  keep: \(change.keep)")
            Terminal.say("  undo: \(change.undo)")
        }
        return failures
    }
}
