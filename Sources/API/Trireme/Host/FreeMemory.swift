// How much more memory this process can get.
import CTrireme
import TriremeConfiguration

package enum FreeMemory {
    /// `nil` where the system does not tell.
    package static var bytes: Int? {
        let limit = trm_group_limits_find("/proc/self/cgroup", "/sys/fs/cgroup").memory_bytes
        return bytes(
            machine: try? SmallFile(path: "/proc/meminfo").readText(),
            process: try? SmallFile(path: "/proc/self/status").readText(),
            limit: limit == .max ? nil : Int(clamping: limit))
    }

    /// - Parameter limit: of its control group. The kernel can drop cached files there, so those do not count.
    package static func bytes(machine: String?, process: String?, limit: Int?) -> Int? {
        func field(_ name: String, in text: String?) -> Int? {
            let line = text?.split(separator: "\n").first { $0.hasPrefix(name + ":") }
            return line?.split(whereSeparator: \.isWhitespace).dropFirst().first.flatMap { Int($0) }.map { $0 << 10 }
        }
        let used = (field("RssAnon", in: process) ?? 0) + (field("RssShmem", in: process) ?? 0)
        return [field("MemAvailable", in: machine), limit.map { max(0, $0 - used) }].compactMap(\.self).min()
    }
}
