// Where the files of Tuning lie, for messages that name one.
import FoundationEssentials

package enum TuningFiles {
    /// `make install` puts them into share/trireme beside the bin of the binary; whoever runs a build has the source tree.
    package static let folder = folder(
        of: (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")) ?? "")

    /// - Parameter binary: the path of the running program.
    package static func folder(of binary: String) -> String {
        let installed = binary.split(separator: "/").dropLast(2).map { "/" + $0 }.joined() + "/share/trireme"
        return FileManager.default.fileExists(atPath: installed + "/profiles") ? installed : "Tuning"
    }
}
