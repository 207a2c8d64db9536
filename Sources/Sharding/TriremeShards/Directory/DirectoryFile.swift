// The file `directory` in a host's data directory (docs/internals/disk-format.md#shards).
import CTrireme
import Glibc

package struct DirectoryFile: Sendable {
    package static let name: String = "directory"
    private static let mark: [UInt8] = Array("trireme-directory/".utf8)
    private static let heading: [UInt8] = Array("trireme-directory/1\n".utf8)
    private static let copies: Wire<Contents> = TransactionCoding.wire()

    private struct Contents {
        let cluster: String
        let copy: DirectoryCopy
    }

    let path: String
    private let cluster: ClusterID

    package init(in dataDirectory: String, of cluster: ClusterID) {
        (path, self.cluster) = ("\(dataDirectory)/\(Self.name)", cluster)
    }

    /// `nil` where the host has none of this cluster. A damaged one counts as lost, which is safe: the host becomes another incarnation.
    package func read() throws(TriremeError) -> DirectoryCopy? {
        guard let bytes = try SmallFile(path: path).read().flatMap(Self.checked) else { return nil }
        guard bytes.starts(with: Self.heading),
            let contents = try? Self.copies.decode(Array(bytes.dropFirst(Self.heading.count)))
        else { throw TriremeError(.unsupportedVersion, "\(path) is of a newer release: start that one") }
        return contents.cluster == "\(cluster)" ? contents.copy : nil
    }

    /// Returns whether it is durable.
    package func write(_ copy: DirectoryCopy) -> Bool {
        let bytes = Self.heading + Self.copies.encode(Contents(cluster: "\(cluster)", copy: copy))
        return SmallFile(path: path).write(Self.summed(bytes))
    }

    /// Gives a host that has no copy its first one. Returns whether it has one then.
    package func seed(_ directory: Directory) -> Bool {
        var copy = DirectoryCopy(incarnation: .random(in: .min ... .max))
        copy.learn(directory)
        return (try? read()) != nil || write(copy)
    }

    /// Appends a checksum.
    static func summed(_ bytes: [UInt8]) -> [UInt8] {
        bytes + withUnsafeBytes(of: trm_crc32c(0, bytes, bytes.count).littleEndian, Array.init)
    }
    /// Takes the checksum off; `nil` where it does not match.
    static func checked(_ bytes: [UInt8]) -> [UInt8]? {
        let text = Array(bytes.dropLast(4))
        return !text.isEmpty && summed(text) == bytes ? text : nil
    }
}
