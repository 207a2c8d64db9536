// The encoder, the decoder and the digest call themselves for nested values. This file keeps them within their stack.

import Glibc

enum Nesting {
    /// The levels that a command may have. In a debug build they fit into a stack of 512 KiB.
    static var limit: Int { 64 }
    /// The largest value that each level may copy. With it a level takes up to 7 KiB of stack in a debug build.
    static var sizeLimit: Int { 512 }
    /// The levels that a state may have. Swift frees a chain by recursion, on a stack that Trireme does not choose.
    static var stateLimit: Int { 16_384 }

    /// Calls `attempt` with ever more levels while it returns false, which means that it needs more.
    ///
    /// A state may nest deeper than any command, and a replica that cannot take a snapshot can never trim its log. So the later
    /// attempts run on a thread with a larger stack, while the caller waits.
    @inline(__always)
    static func deepen(_ attempt: (_ levels: Int) -> Bool) throws(WireError) {
        if !attempt(limit) { try deepenOnThreads(attempt) }
    }

    private static func deepenOnThreads(_ attempt: (Int) -> Bool) throws(WireError) {
        for levels in [2048, stateLimit] {
            var isDone = false
            try run(stackBytes: levels * 32_768 + (8 << 20)) { isDone = attempt(levels) }
            if isDone { return }
        }
        throw WireError(
            "the state nests more than \(stateLimit) levels deep; keep long chains in an array or a dictionary")
    }

    private static func run(stackBytes: Int, _ body: () -> Void) throws(WireError) {
        let status = withoutActuallyEscaping(body) { body in
            var attributes = pthread_attr_t()
            pthread_attr_init(&attributes)
            defer { pthread_attr_destroy(&attributes) }
            pthread_attr_setstacksize(&attributes, stackBytes)
            var job = Job(body: body)
            return withUnsafeMutablePointer(to: &job) { job in
                var thread = pthread_t()
                let status = pthread_create(
                    &thread, &attributes,
                    {
                        $0!.assumingMemoryBound(to: Job.self).pointee.body()
                        return nil
                    }, job)
                return status == 0 ? pthread_join(thread, nil) : status
            }
        }
        guard status == 0 else {
            throw WireError(
                "a deeply nested state needs a thread with a stack of \(stackBytes) bytes, which did not start "
                    + "(errno \(status)); raise the limits on threads and memory")
        }
    }

    private struct Job { let body: () -> Void }
}
