// Writes keys to a server on loopback from one thread, and prints the figures as JSON. key_value.py reads the keys back.
#define _GNU_SOURCE
#include "load.h"

#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum { CONNECTIONS_MAXIMUM = 1024, TIMER = CONNECTIONS_MAXIMUM, SECOND = 1000000000, DRAIN_SECONDS = 30 };

// Times are in nanoseconds.
struct connection {
    int socket;
    struct client *client;
    int64_t acknowledged;
    // When the request in flight was due.
    int64_t due;
};

struct load {
    int count, batch, keys;
    // Between two requests; 0 in a closed loop.
    int64_t interval;
    int64_t next_due, begin, end;
    int poller, timer;
    struct connection connections[CONNECTIONS_MAXIMUM];
    int idle[CONNECTIONS_MAXIMUM], idle_count;
    int64_t *latencies;
    size_t latency_count, latency_capacity;
};

void fail(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    exit(1);
}

void send_all(int socket, const void *bytes, size_t length) {
    for (size_t done = 0; done < length;) {
        ssize_t sent = send(socket, (const char *)bytes + done, length - done, MSG_NOSIGNAL);
        if (sent < 0) fail("send: %s", strerror(errno));
        done += (size_t)sent;
    }
}

static int64_t nanoseconds(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * SECOND + now.tv_nsec;
}

static void watch(const struct load *load, int descriptor, int tag) {
    struct epoll_event event = {.events = EPOLLIN, .data.u32 = (uint32_t)tag};
    if (epoll_ctl(load->poller, EPOLL_CTL_ADD, descriptor, &event)) fail("epoll: %s", strerror(errno));
}

static void connect_all(struct load *load, const char *server, uint16_t port) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    for (int index = 0; index < load->count; index++) {
        int on = 1, descriptor = socket(AF_INET, SOCK_STREAM, 0);
        if (connect(descriptor, (struct sockaddr *)&address, sizeof address) ||
            setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on))
            fail("port %d: %s", port, strerror(errno));
        load->connections[index] = (struct connection){.socket = descriptor, .client = client_open(descriptor, server)};
        load->idle[load->idle_count++] = index;
        watch(load, descriptor, index);
    }
}

static void hexadecimal(char *text, int digits, int64_t number) {
    memset(text, '0', (size_t)digits);
    for (; number > 0 && digits > 0; number >>= 4) text[--digits] = "0123456789abcdef"[number & 15];
}

// Each connection cycles through its own keys, and a value is the number of its write. So the final state follows from the counts.
static void send_request(struct load *load, int index, int64_t due) {
    static struct entry entries[BATCH_MAXIMUM];
    struct connection *connection = &load->connections[index];
    for (int entry = 0; entry < load->batch; entry++) {
        int64_t number = connection->acknowledged + entry;
        hexadecimal(entries[entry].key, KEY_BYTES, (int64_t)index * load->keys + number % load->keys);
        hexadecimal(entries[entry].value, VALUE_BYTES, number);
    }
    connection->due = due;
    client_send(connection->client, entries, load->batch);
}

static void send_due(struct load *load) {
    while (load->idle_count > 0) {
        int64_t now = nanoseconds(CLOCK_MONOTONIC);
        if (now >= load->end || now < load->next_due) return;
        send_request(load, load->idle[--load->idle_count], load->interval ? load->next_due : now);
        load->next_due += load->interval;
    }
}

static void record(struct load *load, int64_t latency) {
    if (load->latency_count == load->latency_capacity) {
        load->latency_capacity = 2 * load->latency_capacity + 65536;
        load->latencies = reallocarray(load->latencies, load->latency_capacity, sizeof latency);
        if (!load->latencies) fail("out of memory");
    }
    load->latencies[load->latency_count++] = latency;
}

static void receive(struct load *load, int index) {
    char bytes[16384];
    struct connection *connection = &load->connections[index];
    ssize_t length = recv(connection->socket, bytes, sizeof bytes, 0);
    if (length <= 0) fail("receive: %s", length ? strerror(errno) : "the server closed the connection");
    if (!client_receive(connection->client, bytes, (size_t)length)) return;
    if (!connection->due) fail("a reply came without a request");
    int64_t now = nanoseconds(CLOCK_MONOTONIC);
    if (now >= load->begin && now < load->end) record(load, now - connection->due);
    connection->due = 0;
    connection->acknowledged += load->batch;
    load->idle[load->idle_count++] = index;
}

static void run(struct load *load) {
    if (load->interval) {
        struct itimerspec ticks = {.it_interval = {load->interval / SECOND, load->interval % SECOND},
                                   .it_value = {load->next_due / SECOND, load->next_due % SECOND}};
        if (timerfd_settime(load->timer, TFD_TIMER_ABSTIME, &ticks, NULL)) fail("timer: %s", strerror(errno));
    }
    send_due(load);
    for (int64_t now = 0; now < load->end || load->idle_count < load->count; now = nanoseconds(CLOCK_MONOTONIC)) {
        if (now > load->end + (int64_t)DRAIN_SECONDS * SECOND) fail("%d requests got no reply", load->count - load->idle_count);
        struct epoll_event events[64];
        int ready = epoll_wait(load->poller, events, 64, 100);
        for (int event = 0; event < ready; event++) {
            uint64_t expirations;
            if (events[event].data.u32 != TIMER)
                receive(load, (int)events[event].data.u32);
            else if (read(load->timer, &expirations, sizeof expirations) < 0)
                fail("timer: %s", strerror(errno));
            send_due(load);
        }
    }
}

static int ascending(const void *a, const void *b) {
    int64_t first = *(const int64_t *)a, second = *(const int64_t *)b;
    return (first > second) - (first < second);
}

static void report(struct load *load, double cpu_share) {
    size_t count = load->latency_count;
    if (!count) fail("no write was acknowledged during the measurement");
    qsort(load->latencies, count, sizeof *load->latencies, ascending);
    printf("{\"rate\": %.1f, \"p50\": %.1f, \"p99\": %.1f, \"cpuShare\": %.3f, \"acknowledged\": [",
           (double)count * load->batch * SECOND / (double)(load->end - load->begin), (double)load->latencies[count / 2] / 1e3,
           (double)load->latencies[count * 99 / 100] / 1e3, cpu_share);
    for (int index = 0; index < load->count; index++) printf("%s%" PRId64, index ? ", " : "", load->connections[index].acknowledged);
    puts("]}");
}

int main(int argc, char **argv) {
    static struct load load;
    if (argc != 9) fail("usage: %s SERVER PORT CONNECTIONS BATCH KEYS-EACH REQUESTS/S|0 WARMUP SECONDS", argv[0]);
    load.count = atoi(argv[3]);
    load.batch = atoi(argv[4]);
    load.keys = atoi(argv[5]);
    int rate = atoi(argv[6]);
    load.interval = rate > 0 ? SECOND / rate : 0;
    if (load.count < 1 || load.count > CONNECTIONS_MAXIMUM) fail("CONNECTIONS must be 1 to %d", CONNECTIONS_MAXIMUM);
    if (load.batch < 1 || load.batch > BATCH_MAXIMUM || load.batch > load.keys)
        fail("BATCH must be 1 to %d, and at most KEYS-EACH", BATCH_MAXIMUM);
    load.poller = epoll_create1(0);
    load.timer = timerfd_create(CLOCK_MONOTONIC, 0);
    watch(&load, load.timer, TIMER);
    connect_all(&load, argv[1], (uint16_t)atoi(argv[2]));

    int64_t start = nanoseconds(CLOCK_MONOTONIC);
    load.next_due = start;
    load.begin = start + (int64_t)(atof(argv[7]) * SECOND);
    load.end = load.begin + (int64_t)(atof(argv[8]) * SECOND);
    run(&load);
    report(&load, (double)nanoseconds(CLOCK_PROCESS_CPUTIME_ID) / (double)(load.end - start));
    return 0;
}
