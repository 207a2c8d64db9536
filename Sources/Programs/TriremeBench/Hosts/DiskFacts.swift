// What a report says of the disk below a replica's log.
import TriremeConfiguration
import TriremePlacement

package struct DiskFacts: Codable, Sendable, Equatable {
    /// The kernel's names: several below an array, and none below a network file system.
    let names: [String]
    /// Or the driver, where the disk names no model.
    private let model: String?
    /// With "write back", each durable write also has to pass the disk's cache.
    private let writeCache: String?
    private let node: Int?
    private let fileSystem: String

    /// - Parameter path: a directory, or a raw device.
    init(holding path: String) {
        let (files, device) = (KernelFiles.here, DiskDevice(holding: path))
        func last(_ path: String) -> String { String(path.split(separator: "/").last ?? "") }
        let folders = device?.disks() ?? []
        names = folders.map(last)
        model = folders.first.flatMap {
            files.text($0 + "/device/model") ?? files.resolved($0 + "/device/driver").map(last)
        }
        writeCache = folders.first.flatMap { files.text($0 + "/queue/write_cache") }
        node = device?.node()
        fileSystem = files.resolved(path)?.hasPrefix("/dev/") == true ? "raw device" : Mount(holding: path)?.type ?? "?"
    }

    var words: String {
        guard !names.isEmpty else { return fileSystem }
        return "\(fileSystem) on \(names.count > 1 ? "\(names.count) x " : "")\(model ?? names[0])"
            + (writeCache.map { " (\($0))" } ?? "")
    }

    var json: JSON {
        .members([
            "model": model.map(JSON.string) ?? .null, "disks": .integer(names.count),
            "writeCache": writeCache.map(JSON.string) ?? .null,
            "node": node.map(JSON.integer) ?? .null, "fileSystem": .string(fileSystem),
        ])
    }
}
