// What one machine could do, measured right after a run: on the same processors and disk, with the replicas ended.
import CTrireme
import TriremeConfiguration
import TriremeStorage
import TriremeTerminal

package struct MachineLimits: Codable, Sendable {
    package var copyBytesPerSecond: Double
    package var checksumBytesPerSecond: Double
    package var checksum: String
    package var cipherBytesPerSecond: Double
    /// `nil` for replicas in memory.
    package var durableBytesPerSecond: Double?
    package var wakeUpMicroseconds: Double

    /// - Parameters:
    ///   - logs: directories of replicas that have ended; what they hold is overwritten.
    ///   - goesOn: asked between two measurements; throws where somebody wants to end.
    package static func measure(
        batchBytes: Int, logs: [String], geometry: LogGeometry, goesOn: () throws -> Void = {}
    ) throws -> MachineLimits {
        try goesOn()
        let copy = try MemoryLimit.copy(batchBytes: batchBytes)
        try goesOn()
        let checksum = try MemoryLimit.checksum(batchBytes: batchBytes)
        try goesOn()
        let cipher = try MemoryLimit.cipher(batchBytes: batchBytes)
        try goesOn()
        let durable = logs.isEmpty ? nil : try DiskLimit.measure(logs, geometry, batchBytes: batchBytes)
        try goesOn()
        return MachineLimits(
            copyBytesPerSecond: copy, checksumBytesPerSecond: checksum,
            checksum: String(cString: trm_crc32c_implementation()), cipherBytesPerSecond: cipher,
            durableBytesPerSecond: durable,
            wakeUpMicroseconds: try WakeUpLimit.measure())
    }

    /// Several machines as one. Each stores and executes everything, so all go at the pace of the slowest.
    package static func together(_ all: [MachineLimits]) -> MachineLimits {
        func total(_ rates: [Double]) -> Double? { rates.min().map { $0 * Double(all.count) } }
        return MachineLimits(
            copyBytesPerSecond: total(all.map(\.copyBytesPerSecond)) ?? 0,
            checksumBytesPerSecond: total(all.map(\.checksumBytesPerSecond)) ?? 0,
            checksum: all[0].checksum, cipherBytesPerSecond: total(all.map(\.cipherBytesPerSecond)) ?? 0,
            durableBytesPerSecond: total(all.compactMap(\.durableBytesPerSecond)),
            wakeUpMicroseconds: all.map(\.wakeUpMicroseconds).max() ?? 0)
    }

    package var json: JSON {
        .members([
            "memoryCopyGigabytesPerSecond": .number(Format.rounded(copyBytesPerSecond / 1e9, 4)),
            "checksumGigabytesPerSecond": .number(Format.rounded(checksumBytesPerSecond / 1e9, 4)),
            "cipherGigabytesPerSecond": .number(Format.rounded(cipherBytesPerSecond / 1e9, 4)),
            "durableWriteMegabytesPerSecond": durableBytesPerSecond.map {
                .number(Format.rounded($0 / 1e6, 4))
            } ?? .null,
            "wakeUpMicroseconds": .number(Format.rounded(wakeUpMicroseconds, 4)),
        ])
    }
}
