// What the key-value load (load.c) needs of a protocol. It is linked with either load-resp.c or load-grpc.c.
#pragma once
#include <stdbool.h>
#include <stddef.h>

// etcd allows 128 operations in a transaction by default.
enum { KEY_BYTES = 16, VALUE_BYTES = 48, BATCH_MAXIMUM = 128 };

struct entry {
    char key[KEY_BYTES];
    char value[VALUE_BYTES];
};

// A protocol's state for one connection, which has at most one request in flight.
struct client;

struct client *client_open(int socket, const char *server);
// Sends one request that writes all entries atomically.
void client_send(struct client *client, const struct entry *entries, int count);
// Returns whether these bytes complete the acknowledgement. Any other reply ends the process.
bool client_receive(struct client *client, const char *bytes, size_t length);

void fail(const char *format, ...) __attribute__((noreturn, format(printf, 1, 2)));
void send_all(int socket, const void *bytes, size_t length);
