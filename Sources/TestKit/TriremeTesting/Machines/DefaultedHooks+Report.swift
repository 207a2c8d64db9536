// Reports the hooks of a typed service that were due in a test and fell to their defaults.
import Glibc
import Trireme

extension DefaultedHooks {
    /// Prints each such hook at the end. That is no failure, since a service need not have every hook.
    static func reporting(_ body: (DefaultedHooks) throws -> Void) throws {
        let hooks = DefaultedHooks()
        defer {
            for signature in hooks.all {
                let line =
                    "trireme: a hook was due, and the service has none with exactly this signature: \(signature); correct yours, or add one that does what the default does\n"
                _ = write(STDERR_FILENO, line, line.utf8.count)
            }
        }
        try $current.withValue(hooks) { try body(hooks) }
    }
}
