// Threads that measure at the same time.
import CTrireme
import Glibc
import Synchronization
import TriremeTerminal

/// Something that one thread says, and others ask for.
package final class WorkerFlag: Sendable {
    private let value = Atomic(false)
    package init() {}
    package var isSet: Bool { value.load(ordering: .acquiring) }
    package func set() { value.store(true, ordering: .releasing) }
}

package enum Workers {
    /// Runs `body(0)` … `body(count - 1)` on a thread each, from about the same moment, and returns what they found.
    static func run<Found: Sendable>(_ count: Int, _ body: @escaping @Sendable (Int) -> Found) throws -> [Found] {
        var workers: [Worker<Found>] = []
        var failure: Int32 = 0
        for index in 0..<count {
            let worker = Worker { body(index) }
            failure = worker.start()
            guard failure == 0 else { break }
            workers.append(worker)
        }
        let found = workers.map { $0.join() }
        guard failure == 0 else {
            throw CLIError("a thread to measure with could not be started (\(String(cString: strerror(-failure))))")
        }
        return found
    }

    package class Job {
        fileprivate func run() {}
    }
    /// One thread. What it finds is read after ``join()`` alone.
    package final class Worker<Found: Sendable>: Job, @unchecked Sendable {
        private let body: @Sendable () -> Found
        private var found: Found?
        private var thread = trm_thread()

        private let name: String

        package init(_ name: String = "trireme-limit", _ body: @escaping @Sendable () -> Found) {
            self.name = name
            self.body = body
        }
        override fileprivate func run() { found = body() }

        package func start() -> Int32 {
            let me = Unmanaged<Job>.passRetained(self)
            let result = trm_thread_start(
                &thread, { Unmanaged<Job>.fromOpaque($0!).takeRetainedValue().run() }, me.toOpaque(), -1,
                name)
            if result != 0 { me.release() }
            return result
        }
        /// The end of the thread is what makes `found` visible here.
        package func join() -> Found {
            _ = trm_thread_join(thread)
            return found!
        }
    }
}
