// Prints the median round trip of 64 bytes over TCP on loopback, in microseconds. Two processes sleep between 1,000 messages a second.
#define _GNU_SOURCE
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { MESSAGES = 2000, BYTES = 64 };

static double microseconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

static int ascending(const void *a, const void *b) {
    double first = *(const double *)a, second = *(const double *)b;
    return (first > second) - (first < second);
}

static int without_delay(int connection) {
    int on = 1;
    setsockopt(connection, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    return connection;
}

int main(void) {
    struct sockaddr_in place = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof place;
    char message[BYTES] = {0};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr *)&place, length) || listen(listener, 1) ||
        getsockname(listener, (struct sockaddr *)&place, &length))
        return perror("listen"), 1;
    if (fork() == 0) {
        int served = without_delay(accept(listener, NULL, NULL));
        while (recv(served, message, BYTES, MSG_WAITALL) == BYTES) send(served, message, BYTES, 0);
        return 0;
    }
    int connection = without_delay(socket(AF_INET, SOCK_STREAM, 0));
    if (connect(connection, (struct sockaddr *)&place, length)) return perror("connect"), 1;
    static double times[MESSAGES];
    for (int number = 0; number < MESSAGES; number++) {
        usleep(1000);
        double start = microseconds();
        if (send(connection, message, BYTES, 0) != BYTES || recv(connection, message, BYTES, MSG_WAITALL) != BYTES)
            return perror("round trip"), 1;
        times[number] = microseconds() - start;
    }
    qsort(times, MESSAGES, sizeof *times, ascending);
    printf("%.1f\n", times[MESSAGES / 2]);
    return 0;
}
