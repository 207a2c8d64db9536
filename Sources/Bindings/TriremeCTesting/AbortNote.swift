// A failed `assert`, or an exception or a panic in `apply`, aborts the process. This names the seed first.
import Glibc

enum AbortNote {
    /// Tests run side by side, so each thread has its own sentence. A program's own handler stays.
    private static let key: pthread_key_t = {
        var (key, action) = (pthread_key_t(), sigaction())
        pthread_key_create(&key, nil)
        sigaction(SIGABRT, nil, &action)
        if action.__sigaction_handler.sa_handler == nil { signal(SIGABRT) { _ in AbortNote.tell() } }
        return key
    }()

    /// - Parameter seed: the one that this thread simulates from now on, if any.
    static func name(_ seed: UInt64?) {
        let former = pthread_getspecific(key)
        pthread_setspecific(
            key, seed.flatMap { strdup("trireme: to run this simulation again, set TRIREME_SEED=\($0)\n") })
        free(former)
    }

    private static func tell() {
        if let text = pthread_getspecific(key) { _ = write(STDERR_FILENO, text, strlen(text)) }
        signal(SIGABRT, SIG_DFL)
        raise(SIGABRT)
    }
}
