// The CPUs of a machine, and which of them this process may use. It is the planner's input.
import TriremeRuntime

package struct Topology: Sendable, Equatable {
    package struct CPU: Sendable, Equatable {
        package let number: Int
        package let node: Int
        /// The lowest number among the hardware threads of its core.
        package let core: Int
        /// The kernel moves no thread to or from an isolated CPU (`isolcpus=`).
        package var isIsolated: Bool = false
        /// Whether the process' affinity and its cpuset have it.
        package var isAllowed: Bool = true

        package init(_ number: Int, node: Int = 0, core: Int? = nil) {
            (self.number, self.node, self.core) = (number, node, core ?? number)
        }
    }

    /// All that are online, ascending.
    package var cpus: [CPU]
    /// The container's limit, in CPUs' worth of time.
    package var quota: Int?
    package var nodes: NUMANodes = NUMANodes()

    package init(_ cpus: [CPU], quota: Int? = nil) { (self.cpus, self.quota) = (cpus, quota) }

    /// Reads the affinity and the quota again each time, since a container's may change while it runs.
    package init(_ files: KernelFiles = .here) {
        let system = "/sys/devices/system"
        let online = CPUList.parse(files.text("\(system)/cpu/online") ?? "0")
        let isolated = Set(CPUList.parse(files.text("\(system)/cpu/isolated")))
        let allowed = files.isLive ? Set(Placement.processors) : Set(online)
        nodes = files.isLive ? NUMANodes(ofThisHostWith: online, files) : NUMANodes(recordedIn: files)
        cpus = allowed.union(online).sorted().map { [nodes] number in
            let siblings = CPUList.parse(files.text("\(system)/cpu/cpu\(number)/topology/thread_siblings_list"))
            var cpu = CPU(number, node: nodes.node(ofCPU: number), core: siblings.first)
            (cpu.isIsolated, cpu.isAllowed) = (isolated.contains(number), allowed.contains(number))
            return cpu
        }
        quota = files.isLive ? ContainerLimits.here.processors : nil
    }

    package var allowed: [CPU] { cpus.filter(\.isAllowed) }
    package var nodeCount: Int { Set(cpus.map(\.node)).count }
    package var coreCount: Int { Set(cpus.map(\.core)).count }
    package subscript(number: Int) -> CPU? { cpus.first { $0.number == number } }
}
