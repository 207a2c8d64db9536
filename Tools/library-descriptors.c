// Keeps a program's child processes from inheriting the descriptors of libtrireme.so. An inherited port would block a restart.
// Trireme's own code asks for that, and SwiftNIO does not. So Tools/link-library sends these calls of the library here.
#define _GNU_SOURCE
#include <sys/epoll.h>
#include <sys/socket.h>

int __real_socket(int domain, int type, int protocol);
int __real_accept4(int listener, struct sockaddr *address, socklen_t *length, int flags);

int __wrap_socket(int domain, int type, int protocol) { return __real_socket(domain, type | SOCK_CLOEXEC, protocol); }

int __wrap_accept4(int listener, struct sockaddr *address, socklen_t *length, int flags) {
    return __real_accept4(listener, address, length, flags | SOCK_CLOEXEC);
}

int __wrap_epoll_create(int size) {
    (void)size;
    return epoll_create1(EPOLL_CLOEXEC);
}
