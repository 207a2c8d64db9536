// The hardware below a network interface: its ports, its NUMA node and its interrupts.
import Glibc

package struct NetworkCard: Sendable, Equatable {
    package let interface: String
    /// The interfaces that have a device: this one, or those below a bond, a VLAN or a bridge. Loopback and a container's veth have none.
    package var ports: [String] = []
    package var node: Int?
    /// Drivers name their interrupts as they like, so the numbers come from the bus device.
    package var interrupts: [Int] = []

    package init(_ interface: String, _ files: KernelFiles = .here) {
        // An address may have a label, such as eth0:1.
        let name = String(interface.prefix { $0 != ":" })
        self.interface = name
        // After a change of the network namespace, /sys may still show the former one's interfaces.
        guard !files.isLive || files.number(Self.folder(name) + "/ifindex") == Int(if_nametoindex(name)) else { return }
        ports = Self.ports(below: name, files, depth: 8)
        node = ports.compactMap { files.node(ofDevice: Self.folder($0) + "/device") }.first
        interrupts = Set(ports.flatMap { Self.interrupts(of: $0, files) }).sorted()
            .filter { files.text("/proc/irq/\($0)/smp_affinity_list") != nil }
    }

    package static func folder(_ interface: String) -> String { "/sys/class/net/\(interface)" }

    private static func ports(below name: String, _ files: KernelFiles, depth: Int) -> [String] {
        let names = depth > 0 ? files.names(in: folder(name)) : []
        let lower = names.filter { $0.hasPrefix("lower_") }
            .flatMap { ports(below: String($0.trimmingPrefix("lower_")), files, depth: depth - 1) }
        return lower.isEmpty && names.contains("device") ? [name] : lower
    }

    private static func interrupts(of port: String, _ files: KernelFiles) -> [Int] {
        guard var device = files.resolved(folder(port) + "/device") else { return [] }
        // A virtio device has a PCI function to itself. Other parents, such as a USB controller, serve more than the card.
        if device.split(separator: "/").last?.hasPrefix("virtio") == true { device += "/.." }
        let vectors = files.names(in: device + "/msi_irqs").compactMap { Int($0) }
        return vectors.isEmpty ? [files.number(device + "/irq") ?? 0].filter { $0 > 0 } : vectors
    }
}
