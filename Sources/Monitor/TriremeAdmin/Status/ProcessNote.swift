// What a replica of `trireme serve` keeps beside its counters for `trireme status`.
import FoundationEssentials
import Trireme

package protocol ProcessNote: Codable, Equatable, Sendable {
    static var fileName: String { get }
    /// Tells a note from that of an earlier process.
    var processID: Int32 { get }
}

extension ProcessNote {
    init?(in directory: String, of processID: Int32) {
        guard let bytes = try? Self.file(in: directory).read(),
            let note = try? JSONDecoder().decode(Self.self, from: Data(bytes)), note.processID == processID
        else { return nil }
        self = note
    }

    var encoded: [UInt8] { Array((try? JSONEncoder().encode(self)) ?? Data()) }
    static func file(in directory: String) -> SmallFile { SmallFile(path: directory + "/" + fileName) }
}
