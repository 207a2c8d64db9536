// The way of a replica's log lines and of its failure to the embedder's callbacks. Any thread.
import CTriremeAPI
import Glibc
import Logging
import Synchronization
import Trireme

/// Calls one callback at a time, and none after ``close()``.
final class Notices: @unchecked Sendable {
    private let options: trireme_options
    private let isOpen: Mutex<Bool> = Mutex(true)

    private let process: pid_t = getpid()

    /// A forked child has none of the threads, and shares the files with its parent.
    var isInChild: Bool { getpid() != process }

    /// Only the callbacks, `user` and `id` of the options are used.
    init(_ options: trireme_options) { self.options = options }

    var logger: Logger { Logger(label: "trireme") { _ in Handler(notices: self) } }
    func close() { isOpen.withLock { $0 = false } }

    func tell(failure: TriremeError) {
        var why = trireme_error()
        why.size = UInt32(MemoryLayout<trireme_error>.size)
        _ = failure.report(to: &why)
        isOpen.withLock { if $0 { Callback.run { options.failed?(options.user, &why) } } }
    }

    private func log(_ level: Logger.Level, _ line: String) {
        let number =
            switch level {
            case .trace, .debug: TRIREME_LOG_DEBUG
            case .info, .notice: TRIREME_LOG_INFO
            case .warning: TRIREME_LOG_WARNING
            case .error, .critical: TRIREME_LOG_ERROR
            }
        if let log = options.log {
            return isOpen.withLock { if $0 { Callback.run { log(options.user, UInt32(number), line) } } }
        }
        // Without the lock, or a pipe that nobody reads would keep the replica from closing.
        guard isOpen.withLock({ $0 }) else { return }
        let whole = "trireme \(options.id) \(level): \(line)\n"
        withoutSIGPIPE { _ = write(STDERR_FILENO, whole, whole.utf8.count) }
    }

    private struct Handler: LogHandler {
        let notices: Notices
        var logLevel: Logger.Level = .info
        var metadata: Logger.Metadata = [:]

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { metadata[key] }
            set { metadata[key] = newValue }
        }
        func log(event: LogEvent) {
            notices.log(event.level, (metadata["shard"].map { "shard \($0): " } ?? "") + event.message.description)
        }
    }
}
