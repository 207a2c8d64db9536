// `trireme host registers`: lists a cluster's registers, or deletes one (docs/coding/registers.md).
import ArgumentParser
import TriremeCLISupport
import TriremeShards
import TriremeTerminal

struct HostRegisterList: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "registers", abstract: "List the cluster's registers, or delete one.",
        discussion: "Each line has the length of a value in bytes, and the register's name.")

    @Option(help: ArgumentHelp("Delete this register, whoever holds it.", valueName: "name"))
    var delete: String?
    @OptionGroup var host: RunningHost

    func run() throws {
        do {
            if let delete { try remove(delete) } else { try list() }
        } catch { throw fail("host registers", error) }
    }

    private func list() throws {
        let values: [RegisterName: [UInt8]] =
            try RegisterCopier(host: host.link(), allowsStale: false).contents()?.values ?? [:]
        guard !values.isEmpty else { return Terminal.complain("The cluster has no registers.") }
        for (name, value) in values.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            Terminal.say("\(value.count)\t\(String(decoding: name, as: UTF8.self).printable)")
        }
    }

    private func remove(_ name: String) throws {
        let word: String = try Register.name(name).map { "\($0)" }.joined(separator: ",")
        guard try host.link().askAboutDirectory("delete-register \(word)") == ["yes"] else {
            throw CLIError("there is no register \"\(name.printable)\": run this without --delete to see their names")
        }
        Terminal.say("The register \"\(name.printable)\" is deleted.")
    }
}
