// Ends a replica whose files are no longer those in its data directory.
import Synchronization
import TriremeRuntime
import TriremeStorage

final class FileGuard: Sendable {
    private let watch: Mutex<FileWatch?> = Mutex(nil)

    func begin(_ files: FileWatch) { watch.withLock { $0 = files } }

    func review(_ reactor: Reactor) {
        guard !reactor.hasEnded, let change = watch.withLock({ $0?.look() }) else { return }
        reactor.send(
            .fail(
                "data directory: \(change) while this replica ran, so it ends: no start would find what it writes. If the file was moved, move it "
                    + "back, but never put a copy in its place. Then start the replica again, and it says what is missing"
            ))
    }
}
