// Keeps secrets out of core dumps, which are collected and sent on, unlike the files that hold the secrets. Any thread.
import Glibc

package enum CoreDumps {
    /// Call it before a secret enters the process. It switches core dumps off, unless `TRIREME_CORE_DUMPS` is 1.
    ///
    /// Leaving single pages out would not do: strings, the TLS library and the CPU's registers all hold copies of a secret.
    /// `PR_SET_DUMPABLE` would also lock out debuggers and profilers, and take the process's own files in /proc from it.
    package static func disable() {
        guard getenv("TRIREME_CORE_DUMPS").map({ String(cString: $0) }) != "1" else { return }
        // The kernel ignores a limit of 0 where it pipes dumps to a program. A limit of 1 stops those too (core(5)).
        let resource = __rlimit_resource_t(RLIMIT_CORE.rawValue)
        var limit = rlimit()
        getrlimit(resource, &limit)
        limit.rlim_cur = min(1, limit.rlim_max)
        setrlimit(resource, &limit)
        // A dump that is written despite the limit then has no memory in it.
        let filter = open("/proc/self/coredump_filter", O_WRONLY | O_CLOEXEC)
        guard filter >= 0 else { return }
        _ = write(filter, "0", 1)
        close(filter)
    }
}
