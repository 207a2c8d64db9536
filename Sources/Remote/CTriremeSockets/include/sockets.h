// The system calls of remote clients and their listener that Swift's Glibc lacks.
#ifndef TRM_SOCKETS_H
#define TRM_SOCKETS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

/// Accepts a connection that does not block, and gives its peer's socket address. Returns the descriptor, or -1 with errno.
int trm_socket_accept(int listener, void *peer, uint32_t bytes);
/// Sleeps until `bell` is readable, or `socket` is readable or, if asked for, writable. `socket` may be -1.
void trm_socket_wait(int socket, bool wants_to_write, int bell, uint64_t nanoseconds);
/// The same for an array of `struct pollfd`.
void trm_sockets_wait(void *polls, uint32_t count, uint64_t nanoseconds);

#endif
