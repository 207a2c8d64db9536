// `trireme tune check`: a line for each setting of a profile, and an exit code for scripts.
import ArgumentParser
import TriremeCLISupport
import TriremeReports
import TriremeRuntime
import TriremeTerminal
import TriremeTuning

struct TuneCheck: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check",
        abstract: "Compare the running host with a profile.",
        discussion: """
            One line for each setting: whether it is as wanted, what was found, what is wanted, and why. The exit code is 0 when \
            all are as wanted, 1 when one is not, 2 when the profile cannot be read. A setting that this machine does not have \
            counts as fine. memlock is that of the shell which asks; the unit trireme@.service has its own. Further lines name \
            the MTU, GRO and UDP segmentation of each card. They do not change the exit code.
            """)

    @OptionGroup var target: TuneTarget

    func run() throws {
        let (profile, use): (Profile, TuneMachine.Use)
        do { (profile, use) = (try Profile.find(target.profile), try target.machine.use()) } catch {
            throw fail("tune check", error, code: 2)
        }
        let findings = target.machine.settings(use).check(profile)
        for line in lines(findings) + (findings.contains(where: \.setting.isOfDevices) ? use.hints : []) {
            Terminal.say(line)
        }
        if target.machine.root == "/" { use.cards.flatMap { CardAdvice($0).lines }.forEach(Terminal.say) }
        // What no setting shows: a container's filter.
        if let advice = ThreadsAdvice.here() { Terminal.say(advice) }
        let unmet = findings.filter { !$0.isMet }
        guard let first = unmet.first else { return Terminal.say("all as the profile \(profile.name) wants it") }
        Terminal.say(
            "\(unmet.count) of \(findings.count) differ from the profile \(profile.name): trireme tune apply --profile "
                + "\(target.profile) sets what can be set while the machine runs, trireme tune measure \(first.setting.name) "
                + "tells what one does here")
        throw ExitCode(1)
    }
}
