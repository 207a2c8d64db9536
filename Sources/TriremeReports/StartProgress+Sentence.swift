// What `trireme status` and the service manager say of a replica that starts.
import TriremeRuntime

extension StartProgress {
    /// After "it is starting: ".
    public var sentence: String {
        guard readBytes + snapshotBytes > 0 else { return "it prepares its data directory" }
        guard snapshotBytes > 0 else { return "it has read \(readBytes >> 20) MiB of its log" }
        return
            "it has read \(min(100, readBytes * 100 / snapshotBytes)) % of its state, which is \(snapshotBytes >> 20) MiB"
    }
}
