// What a replica that promises durability may keep its data on.
import Logging
import TriremeStorage

extension ReplicaHost {
    /// Refuses a data directory in memory for ``Configuration/Durability/disk``: tmpfs accepts every request for durable writes, so nothing
    /// later would notice. ``Configuration/allowMemoryFileSystem`` permits it, and a warning remains.
    static func checkFileSystem(
        _ configuration: Configuration, dataDirectory: String, logger: Logger
    ) throws(TriremeError) {
        guard configuration.durability == .disk, let found = FileSystem.inMemory(beneath: dataDirectory) else { return }
        guard configuration.allowMemoryFileSystem else {
            throw TriremeError(
                .dataDirectory,
                "data directory \(dataDirectory): its file system is \(found), which is memory, but durability is disk: choose a directory "
                    + "on a disk, or set durability to memory; allowMemoryFileSystem permits it all the same")
        }
        logger.warning(
            "data directory \(dataDirectory) is in memory (\(found)): when this machine ends, so does everything that this replica stored"
        )
    }
}
