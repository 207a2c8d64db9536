// Starts a thread without the shim, which a remote client does not link.
import CTriremeThread
import Glibc
import TriremeConfiguration

/// Runs `body` on a new thread that nobody joins.
package func detachThread(named name: String, _ body: @escaping @Sendable () -> Void) throws(TriremeError) {
    final class Job {
        let run: () -> Void
        init(_ run: @escaping () -> Void) { self.run = run }
    }
    let job = Unmanaged.passRetained(
        Job {
            trm_plain_thread_begin(name)
            body()
        })
    var thread = pthread_t()
    let result = pthread_create(
        &thread, nil,
        { job in
            Unmanaged<Job>.fromOpaque(job!).takeRetainedValue().run()
            return nil
        }, job.toOpaque())
    guard result == 0 else {
        job.release()
        throw TriremeError(
            .unsupportedMachine,
            "the thread \(name) could not be started (errno \(result)): raise the limit of processes (ulimit -u)")
    }
    pthread_detach(thread)
}
