// The raw devices of a run. The bench writes only to a device that an option names, never to one from a cluster file, and leaves it blank.
import Trireme
import TriremeStorage
import TriremeTerminal

package struct BenchDevices: Sendable {
    /// One for each replica on this machine, or none.
    package var paths: [String] = []
    package var polls: Bool = false

    package init(paths: [String] = [], polls: Bool = false) {
        self.paths = paths
        self.polls = polls
    }

    package func validate(replicas: Int, isDurable: Bool) throws(CLIError) {
        guard !paths.isEmpty else {
            guard polls else { return }
            throw CLIError("--poll-log-device polls a raw device: name one with --log-device")
        }
        guard isDurable else {
            throw CLIError("--log-device is for durable replicas: leave either it or --durability memory out")
        }
        guard paths.count == replicas else {
            throw CLIError("--log-device names \(paths.count) for \(replicas) replicas; give it once for each replica")
        }
    }

    /// Gives the members from `first` on these devices, and takes away all others.
    package func assign(in configuration: inout Configuration, first: Int = 0) {
        for id in configuration.members.indices {
            let isNamed = configuration.durability == .disk && paths.indices.contains(id - first)
            configuration.members[id].logDevice = isNamed ? paths[id - first] : nil
            configuration.members[id].pollsLogDevice = isNamed && polls
        }
    }

    /// Makes the device of a replica that has ended blank, if it has one.
    package static func erase(of directory: String) {
        do { try LogDevice.erase(of: directory) } catch { Terminal.complain("trireme bench: \(error)") }
    }
}
