// What `trireme status` and the service manager say of a replica that starts.
import TriremeRuntime

extension StartProgress {
    /// After "it is starting: ".
    public var sentence: String {
        guard readBytes > 0 || snapshotBytes > 0 else { return "it prepares its data directory" }
        guard snapshotBytes > 0 else { return "it has read \(readBytes >> 20) MiB of its log" }
        let percent = Int(min(100, Double(readBytes) * 100 / Double(snapshotBytes)))
        return "it has read \(percent) % of its state, which is \(snapshotBytes >> 20) MiB"
    }
}
