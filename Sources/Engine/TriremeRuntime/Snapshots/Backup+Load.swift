// Loads a backup into a state machine as the start of a restored replica would, without a data directory. The caller's thread.
import TriremeCore
import TriremeStorage

extension Backup {
    /// - Parameter found: what ``check(_:copyingTo:progress:)`` has returned for this file.
    package static func load(_ backup: BackupPlace, _ found: BackupDescription, into application: any Application)
        throws(StorageError)
    {
        var cut = Cut()
        cut.versions = found.versions
        let snapshot = SnapshotDescription(
            file: 0, slot: found.slot, cut: cut, lengthBytes: found.lengthBytes, checksum: found.checksum)
        _ = try application.restore(snapshot, digest: found.digest, RestoreCheck(acceptsLoss: false)) {
            (take) throws(StorageError) in
            guard found.lengthBytes > 0 else { return try take(UnsafeRawBufferPointer(start: nil, count: 0), true) }
            var (readBytes, failure) = (UInt64(0), StorageError?.none)
            try readPayload(of: backup) { piece, _ in
                readBytes += UInt64(piece.count)
                do throws(StorageError) { try take(piece, readBytes == found.lengthBytes) } catch { failure = error }
                return failure == nil
            }
            if let failure { throw failure }
        }
    }
}
