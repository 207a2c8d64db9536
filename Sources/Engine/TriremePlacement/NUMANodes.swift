// A machine's NUMA nodes: their CPUs, how far apart they are, and whose memory this process may use.
import CTrireme

package struct NUMANodes: Sendable, Equatable {
    private var nodesOfCPUs: [Int: Int] = [:]
    /// By node, and then by the other node. The firmware gives 10 within a node, and 20 or more between sockets.
    private var distances: [Int: [Int: Int]] = [:]
    /// `nil`: all.
    private var withMemory: Set<Int>?
    /// Whether the host has several nodes, and no libnuma to tell of them.
    package private(set) var lacksLibrary: Bool = false

    package init(distances: [Int: [Int: Int]] = [:], withMemory: Set<Int>? = nil) {
        (self.distances, self.withMemory) = (distances, withMemory)
    }

    /// A host with one node does not even load libnuma.
    init(ofThisHostWith cpus: [Int], _ files: KernelFiles) {
        let online: [Int] = CPUList.parse(files.text("/sys/devices/system/node/online"))
        guard online.count > 1 else { return }
        lacksLibrary = !trm_nodes_are_known()
        guard !lacksLibrary else { return }
        for cpu in cpus { nodesOfCPUs[cpu] = Int(trm_node_of_cpu(Int32(cpu))) }
        for from in online {
            for to in online { distances[from, default: [:]][to] = Int(trm_node_distance(Int32(from), Int32(to))) }
        }
        withMemory = Set(online.filter { trm_node_is_usable(Int32($0)) })
    }

    /// libnuma reads only the host on which it runs.
    init(recordedIn files: KernelFiles) {
        let folder: String = "/sys/devices/system/node"
        let all: [Int] = files.names(in: folder).compactMap { Int($0.trimmingPrefix("node")) }.sorted()
        for node in all {
            for cpu in CPUList.parse(files.text("\(folder)/node\(node)/cpulist")) { nodesOfCPUs[cpu] = node }
            let row: [Int]? = files.text("\(folder)/node\(node)/distance")?.split(separator: " ").compactMap { Int($0) }
            distances[node] = row.map { Dictionary(uniqueKeysWithValues: zip(all, $0)) }
        }
    }

    func node(ofCPU cpu: Int) -> Int { nodesOfCPUs[cpu] ?? 0 }

    /// 0 within a node, so that no other node ties with it.
    func distance(_ from: Int, _ to: Int) -> Int { from == to ? 0 : max(1, distances[from]?[to] ?? 20) }

    /// The nearest node whose memory this process may use.
    func memory(near node: Int) -> Int? {
        guard let withMemory else { return node }
        return withMemory.min { (distance(node, $0), $0) < (distance(node, $1), $1) }
    }
}
