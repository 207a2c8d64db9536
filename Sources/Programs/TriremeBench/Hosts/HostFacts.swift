import CTrireme
import FoundationEssentials
import Glibc
import TriremeConfiguration
// What a measurement says of the machine that it ran on: results of two machines, or of one before and after a change, compare only with it.
import TriremePlacement
import TriremeTerminal
import TriremeTuning

package struct HostFacts: Codable, Sendable, Equatable {
    package struct NetworkCard: Codable, Sendable, Equatable {
        package var interface: String
        /// `nil`: a virtual one.
        package var driver: String?
        /// `nil` where the driver does not say.
        package var megabitsPerSecond: Int?
        package var mtu: Int
        package var node: Int?
    }
    /// One row of `trireme tune check`.
    package struct Tuning: Codable, Sendable, Equatable {
        package var name: String
        package var found: String
        package var wanted: String
        package var isMet: Bool
        package init(name: String, found: String, wanted: String, isMet: Bool) {
            self.name = name
            self.found = found
            self.wanted = wanted
            self.isMet = isMet
        }
    }

    /// What these settings are compared with.
    package static let profile = "throughput"

    package var name = "?"
    package var processor: String?
    package var processors = 0
    package var cores: Int = 0
    package var nodes: Int = 1
    package var disk: DiskFacts?
    package var kernel = "?"
    /// `nil` where this process does not see the interface.
    package var networkCard: NetworkCard?
    package var tuning: [Tuning] = []
    package init() {}

    /// This machine, now.
    /// - Parameter interface: the one that the replicas use; `nil`: none that can be seen from here.
    package static func here(interface: String?, log: String? = nil) -> HostFacts {
        var about = utsname()
        uname(&about)
        var facts = HostFacts()
        facts.name = withUnsafeBytes(of: &about.nodename) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
        facts.kernel = withUnsafeBytes(of: &about.release) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
        facts.processor = processorName
        let topology = Topology(Topology().allowed)
        (facts.processors, facts.cores, facts.nodes) = (topology.cpus.count, topology.coreCount, topology.nodeCount)
        facts.disk = log.map(DiskFacts.init(holding:))
        var settings = HostSettings()
        settings.devices = Set(facts.disk?.names ?? [])
        facts.networkCard = interface.flatMap(card)
        if let profile = Profiles.named(profile) {
            facts.tuning = settings.check(profile).map {
                Tuning(name: $0.setting.name, found: $0.foundText, wanted: "\($0.wanted)", isMet: $0.isMet)
            }
        }
        return facts
    }

    private static var processorName: String? {
        let text = try? String(contentsOfFile: "/proc/cpuinfo", encoding: .utf8)
        let line = text?.split(separator: "\n").first { $0.hasPrefix("model name") }
        return line?.split(separator: ":").last.map { String($0.drop(while: \.isWhitespace)) }
    }

    private static func card(_ interface: String) -> NetworkCard? {
        let folder = "/sys/class/net/\(interface)"
        func number(_ name: String) -> Int? {
            let text = try? String(contentsOfFile: "\(folder)/\(name)", encoding: .utf8)
            return text.flatMap { Int($0.filter { !$0.isWhitespace }) }
        }
        guard let mtu = number("mtu") else { return nil }
        let card = TriremePlacement.NetworkCard(interface)
        let driver = try? FileManager.default.destinationOfSymbolicLink(
            atPath: "/sys/class/net/\(card.ports.first ?? interface)/device/driver")
        return NetworkCard(
            interface: interface, driver: driver?.split(separator: "/").last.map(String.init),
            megabitsPerSecond: number("speed").flatMap { $0 > 0 ? $0 : nil }, mtu: mtu, node: card.node)
    }

    // MARK: Words

    /// One line for people.
    package var sentence: String {
        var parts = [
            "\(processors) CPUs on \(cores) cores\(nodes > 1 ? " and \(nodes) NUMA nodes" : "")"
                + (processor.map { " (\($0))" } ?? ""), "Linux \(kernel)",
        ]
        if let card = networkCard {
            var text = card.interface
            if let driver = card.driver { text += " (\(driver))" }
            if let speed = card.megabitsPerSecond { text += " at \(Format.grouped(speed)) Mbit/s" }
            parts.append(text + ", MTU \(card.mtu)")
        }
        if let disk { parts.append(disk.words) }
        return parts.joined(separator: ", ")
    }
    /// `nil` where all settings are as the profile wants them.
    package var advice: String? {
        let unmet = tuning.filter { !$0.isMet }
        guard !unmet.isEmpty else { return nil }
        return
            "\(unmet.count) of \(tuning.count) settings differ from the profile \(Self.profile): \(unmet.map(\.name).joined(separator: ", "))"
    }

    /// Everything that may make a difference, by name.
    package var comparable: [(name: String, value: String)] {
        var all = [("processor", processor ?? "?"), ("processors", "\(processors)"), ("kernel", kernel)]
        if let card = networkCard {
            all += [
                ("network card", card.driver ?? "virtual"),
                ("link", card.megabitsPerSecond.map { "\($0) Mbit/s" } ?? "?"), ("MTU", "\(card.mtu)"),
            ]
        }
        if let disk { all.append(("disk", disk.words)) }
        return all + tuning.map { ($0.name, $0.found) }
    }

    package var json: JSON {
        var members: [JSON.Member] = [
            .init(name: "name", value: .string(name)),
            .init(name: "processor", value: processor.map(JSON.string) ?? .null),
            .init(name: "processors", value: .integer(processors)), .init(name: "kernel", value: .string(kernel)),
            .init(name: "cores", value: .integer(cores)), .init(name: "nodes", value: .integer(nodes)),
            .init(name: "disk", value: disk?.json ?? .null),
        ]
        members.append(
            .init(
                name: "networkCard",
                value: networkCard.map { card in
                    .members([
                        "interface": .string(card.interface), "driver": card.driver.map(JSON.string) ?? .null,
                        "megabitsPerSecond": card.megabitsPerSecond.map(JSON.integer) ?? .null,
                        "mtu": .integer(card.mtu), "node": card.node.map(JSON.integer) ?? .null,
                    ])
                } ?? .null))
        members.append(
            .init(
                name: "tuning",
                value: .object(
                    tuning.map {
                        .init(
                            name: $0.name,
                            value: .members([
                                "found": .string($0.found), "wanted": .string($0.wanted), "isMet": .bool($0.isMet),
                            ]))
                    })))
        return .object(members)
    }
}

/// Tells builds of this program apart.
package enum BuildMark {
    /// Length and checksum of the running program.
    package static let own: String = {
        guard let file = fopen("/proc/self/exe", "re") else { return "unknown" }
        defer { fclose(file) }
        var bytes = [UInt8](repeating: 0, count: 1 << 20)
        var length = 0
        var checksum: UInt32 = 0
        while true {
            let count = fread(&bytes, 1, bytes.count, file)
            guard count > 0 else { return "\(length)-\(String(checksum, radix: 16))" }
            checksum = trm_crc32c(checksum, bytes, count)
            length += count
        }
    }()
}
