// The load's requests as gRPC calls to etcd's KV service: Put or Txn. nghttp2 speaks HTTP/2.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <nghttp2/nghttp2.h>
#include <stdlib.h>
#include <string.h>

#include "load.h"

// Field numbers of PutRequest, RequestOp and TxnRequest in etcd's v3 API.
enum { PUT_KEY = 1, PUT_VALUE = 2, OPERATION_PUT = 2, TRANSACTION_SUCCESS = 2 };
enum { PREFIX_BYTES = 5, PUT_BYTES = 2 + KEY_BYTES + 2 + VALUE_BYTES, OPERATION_BYTES = 2 + PUT_BYTES };
_Static_assert(OPERATION_BYTES < 128, "every length is a varint of one byte");

struct client {
    int socket;
    nghttp2_session *session;
    uint8_t body[PREFIX_BYTES + BATCH_MAXIMUM * (2 + OPERATION_BYTES)];
    size_t body_length, body_sent;
    bool succeeded, closed;
};

static void check(ssize_t result) {
    if (result < 0) fail("HTTP/2: %s", nghttp2_strerror((int)result));
}

// Gathers the pending frames, so that a request takes one system call.
static void flush(struct client *client) {
    static uint8_t frames[65536];
    size_t used = 0;
    const uint8_t *frame;
    for (ssize_t length; (length = nghttp2_session_mem_send(client->session, &frame)) != 0; used += (size_t)length) {
        check(length);
        if ((size_t)length > sizeof frames - used) fail("HTTP/2: too many pending frames");
        memcpy(frames + used, frame, (size_t)length);
    }
    send_all(client->socket, frames, used);
}

// nghttp2 ends names and values with a zero byte.
static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_length, const uint8_t *value,
                     size_t value_length, uint8_t flags, void *context) {
    (void)session, (void)frame, (void)name_length, (void)flags;
    struct client *client = context;
    if (strcmp((const char *)name, "grpc-status") == 0) client->succeeded = strcmp((const char *)value, "0") == 0;
    if (strcmp((const char *)name, "grpc-message") == 0 && value_length > 0) fail("unexpected reply: %s", (const char *)value);
    return 0;
}

static int on_close(nghttp2_session *session, int32_t stream, uint32_t error, void *context) {
    (void)session, (void)stream;
    struct client *client = context;
    if (!client->succeeded) fail("a call ended without the status OK (HTTP/2: %s)", nghttp2_http2_strerror(error));
    client->closed = true;
    return 0;
}

static ssize_t read_body(nghttp2_session *session, int32_t stream, uint8_t *target, size_t length, uint32_t *flags,
                         nghttp2_data_source *source, void *context) {
    (void)session, (void)stream, (void)source;
    struct client *client = context;
    if (length >= client->body_length - client->body_sent) {
        length = client->body_length - client->body_sent;
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    }
    memcpy(target, client->body + client->body_sent, length);
    client->body_sent += length;
    return (ssize_t)length;
}

struct client *client_open(int socket, const char *server) {
    if (strcmp(server, "etcd") != 0) fail("SERVER must be etcd");
    struct client *client = calloc(1, sizeof *client);
    if (!client) fail("out of memory");
    client->socket = socket;
    nghttp2_session_callbacks *callbacks;
    check(nghttp2_session_callbacks_new(&callbacks));
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    check(nghttp2_session_client_new(&client->session, callbacks, client));
    nghttp2_session_callbacks_del(callbacks);
    check(nghttp2_submit_settings(client->session, NGHTTP2_FLAG_NONE, NULL, 0));
    flush(client);
    return client;
}

// Begins a length-delimited field of Protocol Buffers.
static uint8_t *field(uint8_t *target, int number, uint8_t length) {
    target[0] = (uint8_t)(number << 3 | 2);
    target[1] = length;
    return target + 2;
}

static nghttp2_nv header(const char *name, const char *value) {
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value), NGHTTP2_NV_FLAG_NONE};
}

void client_send(struct client *client, const struct entry *entries, int count) {
    uint8_t *end = client->body + PREFIX_BYTES;
    for (int index = 0; index < count; index++) {
        if (count > 1) end = field(field(end, TRANSACTION_SUCCESS, OPERATION_BYTES), OPERATION_PUT, PUT_BYTES);
        end = mempcpy(field(end, PUT_KEY, KEY_BYTES), entries[index].key, KEY_BYTES);
        end = mempcpy(field(end, PUT_VALUE, VALUE_BYTES), entries[index].value, VALUE_BYTES);
    }
    client->body_length = (size_t)(end - client->body);
    client->body_sent = 0;
    client->succeeded = false;
    // gRPC's prefix: a zero for "not compressed", then the length.
    uint32_t length = htonl((uint32_t)(client->body_length - PREFIX_BYTES));
    memcpy(client->body + 1, &length, sizeof length);

    const nghttp2_nv headers[] = {
        header(":method", "POST"),
        header(":scheme", "http"),
        header(":path", count > 1 ? "/etcdserverpb.KV/Txn" : "/etcdserverpb.KV/Put"),
        header(":authority", "127.0.0.1"),
        header("content-type", "application/grpc"),
        header("te", "trailers"),
    };
    nghttp2_data_provider body = {.read_callback = read_body};
    check(nghttp2_submit_request(client->session, NULL, headers, sizeof headers / sizeof *headers, &body, NULL));
    flush(client);
}

bool client_receive(struct client *client, const char *bytes, size_t length) {
    client->closed = false;
    check(nghttp2_session_mem_recv(client->session, (const uint8_t *)bytes, length));
    flush(client);
    return client->closed;
}
