// The logs are filled before anything can be measured, which takes a slow disk many seconds: says how far that is.
import CTrireme
import FoundationEssentials
import Glibc
import Trireme
import TriremeTerminal

package struct LogProgress {
    private let bytes: Int
    private var toldAt = trm_monotonic_nanoseconds()
    private static let interval: UInt64 = 1_000_000_000

    init(_ configuration: Configuration) {
        bytes = configuration.members.count * configuration.segmentMebibytes * configuration.segments << 20
    }

    /// Called often; a line a second while the logs grow.
    /// - Parameter written: bytes of them that are there.
    mutating func tell(_ written: () -> Int) {
        let now = trm_monotonic_nanoseconds()
        guard now >= toldAt + Self.interval else { return }
        toldAt = now
        let written = written()
        guard written < bytes else { return }
        Terminal.say("writing the logs: \(Format.grouped(written >> 20)) of \(Format.grouped(bytes >> 20)) MiB")
    }

    /// Of the logs in these replicas' directories.
    package static func size(of replicas: [String]) -> Int {
        replicas.reduce(0) { sum, replica in
            let names = (try? FileManager.default.contentsOfDirectory(atPath: replica + "/log")) ?? []
            return names.reduce(sum) { sum, name in
                var status = stat()
                return stat("\(replica)/log/\(name)", &status) == 0 ? sum + Int(status.st_size) : sum
            }
        }
    }
}
