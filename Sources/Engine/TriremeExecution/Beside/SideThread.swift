// Work on a copy of the state, which gives way to execution.
import CTrireme
import Glibc

enum SideThread {
    /// It still gets a quarter of a processor that a replica keeps busy.
    private static let niceness: Int32 = 5

    private final class Job {
        let body: () -> Void
        init(_ body: @escaping () -> Void) { self.body = body }
    }

    /// Returns false where the system gives no more threads.
    static func start(_ name: String, _ body: @escaping () -> Void) -> Bool {
        let job = Unmanaged.passRetained(Job(body))
        var thread = trm_thread()
        let status = trm_thread_start(
            &thread,
            { job in
                // On Linux both concern the calling thread alone.
                _ = trm_set_time_slice(0)
                _ = nice(SideThread.niceness)
                job.map { Unmanaged<Job>.fromOpaque($0).takeRetainedValue() }?.body()
            }, job.toOpaque(), -1, name)
        if status == 0 { trm_thread_detach(thread) } else { job.release() }
        return status == 0
    }
}
