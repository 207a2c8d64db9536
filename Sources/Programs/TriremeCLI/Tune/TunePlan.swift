// `trireme tune plan`: where a replica's threads, its buffers and its card's interrupts go on this machine, and why.
import ArgumentParser
import TriremeCLISupport
import TriremeConfiguration
import TriremePlacement
import TriremeTerminal
import TriremeTuning

struct TunePlan: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "plan", abstract: "Show where threads, buffers and interrupts go on this machine, and why.",
        discussion: """
            serve, the benchmark and embedded replicas make the same plan when they start. It depends on the CPUs that the process \
            may use: for a unit with CPUAffinity=1-4, run taskset -c 1-4 trireme tune plan. It changes nothing.
            """)

    @Option(
        name: [.long, .customLong("placement")],
        help: ArgumentHelp("What serve gets as --placement (default: none).", valueName: "name|file"))
    var profile: String?
    @OptionGroup var machine: TuneMachine

    func run() throws {
        do {
            let use = try machine.use()
            let (plan, names) = try use.plan(profile.map(Profile.find))
            for line in Self.facts(use) + [""] + Self.lines(plan, names, use) { Terminal.say(line.printable) }
        } catch {
            throw fail("tune plan", error, code: 2)
        }
    }

    private static func facts(_ use: TuneMachine.Use) -> [String] {
        let topology = Topology(use.files)
        func place(_ node: Int?) -> String { node.map { ", on node \($0)" } ?? "" }
        var lines = Dictionary(grouping: topology.cpus, by: \.node).sorted { $0.key < $1.key }.map { node, cpus in
            let isolated = cpus.filter(\.isIsolated).map(\.number)
            return "node \(node): \(CPUList.words(cpus.map(\.number))) on \(Set(cpus.map(\.core)).count) cores"
                + (isolated.isEmpty ? "" : ", \(CPUList.text(isolated)) isolated")
        }
        lines.append(
            "this process may use \(CPUList.words(topology.allowed.map(\.number)))"
                + (topology.quota.map { ", with a quota of \($0)" } ?? ""))
        lines += use.cards.map { card in
            let ports =
                card.ports.isEmpty
                ? "virtual"
                : card.ports == [card.interface] ? "physical" : "made of \(card.ports.joined(separator: ", "))"
            return "card \(card.interface): \(ports)\(place(card.node))"
        }
        lines += use.disks.map { path, device in
            let names = use.names(of: device)
            return
                "disk of \(path): \(names.isEmpty ? "not a block device" : names.joined(separator: ", "))\(place(device.node(use.files)))"
        }
        return lines + use.hints
    }

    private static func lines(_ plan: MachinePlan, _ names: [String], _ use: TuneMachine.Use) -> [String] {
        var lines = zip(names, plan.placements).map { "\($0): \($1.sentence); it \($1.idleWords)" }
        for wanted in plan.interrupts {
            let present = wanted.card.interrupts.flatMap {
                CPUList.parse(use.files.text("/proc/irq/\($0)/smp_affinity_list"))
            }
            lines.append(
                "interrupts of \(wanted.card.interface) (\(CPUList.text(wanted.card.interrupts))): \(CPUList.words(wanted.cpus))"
                    + (Set(present) == Set(wanted.cpus)
                        ? "" : "; they are on \(CPUList.text(present)) until trireme tune apply --interrupts"))
        }
        let reasons = zip(names, plan.nodeReasons).filter { !$1.isEmpty }.map { "\($0): \($1)" } + plan.reasons
        return lines + ["", "why:"] + reasons.map { "  " + $0 } + plan.warnings.map { "warning: " + $0 }
    }
}
