// An embedder's process may end on SIGPIPE, and the library must not change that.
import Glibc

/// Runs work that writes to a pipe or a socket. Where the reader has gone, it gets EPIPE.
package func withoutSIGPIPE(_ body: () -> Void) {
    var (blocked, former, now) = (sigset_t(), sigset_t(), timespec())
    sigemptyset(&blocked)
    sigaddset(&blocked, SIGPIPE)
    pthread_sigmask(SIG_BLOCK, &blocked, &former)
    body()
    while sigtimedwait(&blocked, nil, &now) == SIGPIPE {}
    pthread_sigmask(SIG_SETMASK, &former, nil)
}
