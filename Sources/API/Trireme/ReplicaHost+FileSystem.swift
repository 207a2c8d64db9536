// What a replica that promises durability may keep its data on.
import Logging
import TriremeStorage

extension ReplicaHost {
    /// Refuses a data directory or a log device in memory for ``Configuration/Durability/disk``: they accept every request for durable writes, so
    /// nothing later would notice. ``Configuration/allowMemoryFileSystem`` permits it, and a warning remains.
    package static func checkFileSystem(
        _ configuration: Configuration, dataDirectory: String, logDevice: String?, logger: Logger,
        offersMemory: Bool = true
    ) throws(TriremeError) {
        guard configuration.durability == .disk else { return }
        func refuse(_ subject: String, _ found: String, _ refusal: String) throws(TriremeError) {
            guard configuration.allowMemoryFileSystem else {
                let other = offersMemory ? ", or set durability to memory" : ""
                throw TriremeError(
                    .dataDirectory, "\(subject): \(refusal)\(other); allowMemoryFileSystem permits it all the same")
            }
            logger.warning(
                "\(subject) is in memory (\(found)): when this machine ends, so does everything that this replica stored"
            )
        }
        if let found = FileSystem.inMemory(beneath: dataDirectory) {
            try refuse(
                "data directory \(dataDirectory)", found,
                "its file system is \(found), which is memory, but durability is disk: choose a directory on a disk")
        }
        if let logDevice, let found = FileSystem.inMemory(device: logDevice) {
            try refuse(
                "log device \(logDevice)", found,
                "it is \(found), which is memory, but durability is disk: choose a disk")
        }
    }
}
