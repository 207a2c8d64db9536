// A child of fork must not keep a replica's ports, lock or ring: the replica could not start again while that child lives.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include "host.h"

// The mark is the open file's signal for O_ASYNC, which none of these files uses. It goes away with the file, so a descriptor
// that the host process reuses is never taken for ours, and nobody has to report a close.
#define MARK SIGSTKFLT

static int highest = -1;

static void close_marked(void) {
    int error = errno;
    for (int descriptor = 0; descriptor <= highest; descriptor++)
        if (fcntl(descriptor, F_GETSIG) == MARK) close(descriptor);  // not a site: it runs in the child
    errno = error;
}

static void watch_forks(void) { pthread_atfork(NULL, NULL, close_marked); }

void trm_close_on_fork(int descriptor) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_forks);
    int known = __atomic_load_n(&highest, __ATOMIC_RELAXED);
    while (known < descriptor &&
           !__atomic_compare_exchange_n(&highest, &known, descriptor, true, __ATOMIC_SEQ_CST, __ATOMIC_RELAXED)) {
    }
    fcntl(descriptor, F_SETSIG, MARK);  // not a site: only a child of fork depends on it
}
