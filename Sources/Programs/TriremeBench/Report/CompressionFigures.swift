// What compression achieved while a run was measured.
import Trireme
import TriremeCLISupport
import TriremeTerminal

struct CompressionFigures {
    private let setting: Configuration.Compression
    /// Bytes of all batches before compression, to those that were sent and stored.
    let ratio: Double
    private let compressedShare: Double

    init(_ setting: Configuration.Compression, _ counters: Counted) {
        self.setting = setting
        ratio = max(1, Double(counters["ownUncompressedBytes"]) / Double(max(1, counters["ownPayloadBytes"])))
        compressedShare = Double(counters["ownCompressedBatches"]) / Double(max(1, counters["ownBatches"]))
    }

    /// Follows the payload's name.
    var remark: String {
        guard setting != .off else { return "" }
        return "; compression \(setting.rawValue): \(Format.fixed(100 * compressedShare, 0)) % of the batches were "
            + "compressed, achieved ratio \(Format.fixed(ratio, 2))"
    }

    var json: JSON { .members(["ratio": .number(ratio), "compressedShare": .number(compressedShare)]) }
}
