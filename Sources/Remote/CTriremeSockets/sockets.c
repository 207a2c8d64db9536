#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include "sockets.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

int trm_socket_accept(int listener, void *peer, uint32_t bytes) {
    socklen_t length = bytes;
    return accept4(listener, (struct sockaddr *)peer, &length, SOCK_NONBLOCK | SOCK_CLOEXEC);
}

void trm_socket_wait(int socket, bool wants_to_write, int bell, uint64_t nanoseconds) {
    struct pollfd both[2] = {{socket, POLLIN | (wants_to_write ? POLLOUT : 0), 0}, {bell, POLLIN, 0}};
    trm_sockets_wait(both, 2, nanoseconds);
}

void trm_sockets_wait(void *polls, uint32_t count, uint64_t nanoseconds) {
    struct timespec limit = {(time_t)(nanoseconds / 1000000000), (long)(nanoseconds % 1000000000)};
    ppoll(polls, count, &limit, NULL);
}
