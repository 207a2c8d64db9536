// A daemon forks, and uses the library in the child. This is a program of its own, since the parent must have no threads.
#include <pthread.h>
#include <stdio.h>
#include <sys/wait.h>
#include <trireme.h>
#include <unistd.h>

enum { CHILDREN = 10, THREADS = 3 };

// The library allocates while it holds the locks of its first use. A pause here makes the threads meet at those.
void *__libc_malloc(size_t bytes);
void *malloc(size_t bytes) {
    usleep(1);
    return __libc_malloc(bytes);
}

static pthread_barrier_t start;

static void *read_a_bad_file(void *unused) {
    const trireme_options options = {.size = sizeof options, .cluster_json = "{\"members\": [{\"id\": 0}]}", .directory = "unused"};
    trireme_replica *replica;
    pthread_barrier_wait(&start);
    if (trireme_open(&options, &replica, NULL) != TRIREME_INVALID_CONFIGURATION) _exit(1);
    return unused;
}

static _Noreturn void run_child(void) {
    pthread_t others[THREADS];
    alarm(60);
    pthread_barrier_init(&start, NULL, THREADS + 1);
    for (int i = 0; i < THREADS; i++) pthread_create(&others[i], NULL, read_a_bad_file, NULL);
    read_a_bad_file(NULL);
    for (int i = 0; i < THREADS; i++) pthread_join(others[i], NULL);
    _exit(0);
}

int main(void) {
    for (int i = 0; i < CHILDREN; i++) {
        int status = 0;
        pid_t child = fork();
        if (child == 0) run_child();
        if (child > 0 && waitpid(child, &status, 0) == child && status == 0) continue;
        fprintf(stderr, "child %d has ended with the wait status %d\n", i, status);
        return 1;
    }
    return 0;
}
