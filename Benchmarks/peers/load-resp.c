// The load's requests in RESP: SET or MSET. For Valkey, WAITAOF follows in the same segment, so it costs no further round trip.
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "load.h"

_Static_assert(KEY_BYTES == 16 && VALUE_BYTES == 48, "client_send spells these lengths out");

static const char wait_for_two_copies[] = "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n";

struct client {
    int socket;
    bool waits;
    size_t matched;
};

struct client *client_open(int socket, const char *server) {
    struct client *client = malloc(sizeof *client);
    if (!client) fail("out of memory");
    *client = (struct client){.socket = socket, .waits = strcmp(server, "Valkey") == 0};
    if (!client->waits && strcmp(server, "Trireme") != 0) fail("SERVER must be Trireme or Valkey");
    return client;
}

void client_send(struct client *client, const struct entry *entries, int count) {
    char request[32 + BATCH_MAXIMUM * (sizeof *entries + 14) + sizeof wait_for_two_copies];
    char *end = request + sprintf(request, "*%d\r\n%s\r\n", 1 + 2 * count, count == 1 ? "$3\r\nSET" : "$4\r\nMSET");
    for (int index = 0; index < count; index++) {
        end = mempcpy(stpcpy(end, "$16\r\n"), entries[index].key, KEY_BYTES);
        end = mempcpy(stpcpy(end, "\r\n$48\r\n"), entries[index].value, VALUE_BYTES);
        end = stpcpy(end, "\r\n");
    }
    if (client->waits) end = stpcpy(end, wait_for_two_copies);
    client->matched = 0;
    send_all(client->socket, request, (size_t)(end - request));
}

bool client_receive(struct client *client, const char *bytes, size_t length) {
    // The question mark is the number of replicas that have synced the write.
    const char *reply = client->waits ? "+OK\r\n*2\r\n:1\r\n:?\r\n" : "+OK\r\n";
    for (size_t index = 0; index < length; index++) {
        char wanted = reply[client->matched++], found = bytes[index];
        bool matches = wanted == '?' ? found == '1' || found == '2' : wanted && found == wanted;
        if (!matches) fail("unexpected reply: %.*s", (int)length, bytes);
    }
    return !reply[client->matched];
}
