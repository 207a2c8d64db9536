// The metrics and the admin page of a replica and of a host.
#include <arpa/inet.h>

#include "tests.h"

// Whether the answer to a GET has these words.
static bool shows(uint16_t port, const char *path, const char *words) {
    static char answer[1 << 20];
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int connection = socket(AF_INET, SOCK_STREAM, 0);
    ssize_t length = 0, more;
    if (connect(connection, (struct sockaddr *)&address, sizeof address) == 0) {
        dprintf(connection, "GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n", path);
        while ((more = read(connection, answer + length, sizeof answer - 1 - (size_t)length)) > 0) length += more;
    }
    close(connection);
    answer[length] = 0;
    return strstr(answer, words);
}

static bool counts(trireme_replica *replica, const char *line) {
    static char text[1 << 20];
    size_t length;
    WRONG(trireme_get_metrics(replica, NULL, 0, &length, &error), "larger buffer");
    CHECK(length > 1000);
    OK(trireme_get_metrics(replica, text, sizeof text, &length, &error));
    CHECK(length == strlen(text) && strstr(text, "\ntrireme_ready 1\n"));
    return strstr(text, line);
}

void test_admin(void) {
    cluster c;
    found(&c, 1, whole_machine(), "");
    trireme_client *client = attach(c.replicas[0]);
    execute(client, ADD, 0, 1);
    trireme_client_free(client);
    EVENTUALLY(counts(c.replicas[0], "\ntrireme_own_commands_total 1\n"));

    uint16_t port, again;
    WRONG(trireme_serve_admin(c.replicas[0], NULL, &port, &error), "has no adminAddress");
    WRONG(trireme_serve_admin(c.replicas[0], "nowhere", &port, &error), "an IP address and a port");
    OK(trireme_serve_admin(c.replicas[0], "127.0.0.1:0", &port, &error));
    WRONG(trireme_serve_admin(c.replicas[0], "127.0.0.1:0", &again, &error), "served already");
    OK(trireme_serve_admin(c.replicas[0], NULL, &again, &error));
    CHECK(again == port && shows(port, "/", "<title>Trireme") && shows(port, "/metrics", "trireme_own_commands_total 1"));
    OK(trireme_reload_access(c.replicas[0], &error));
    OK(trireme_stop(c.replicas[0], 1000, &error));
    CHECK(shows(port, "/healthz", "503"));
    end_cluster(&c);
    CHECK(!shows(port, "/healthz", "HTTP"));
}

void test_host_admin(void) {
    cluster c;
    describe(&c, 1, whole_machine(),
             ", \"shards\": [{\"id\": 0, \"members\": [0], \"ranges\": [0, 99]}, {\"id\": 1, \"members\": [0], \"ranges\": [100, 16383]}]");
    trireme_options options = options_of(&c, 0, TRIREME_FORMAT);
    trireme_host *host;
    trireme_replica *shard;
    uint16_t port;
    OK(trireme_open_host(&options, &host, &error));
    OK(trireme_host_replica(host, 1, &shard, &error));
    WRONG(trireme_serve_admin(shard, "127.0.0.1:0", &port, &error), "trireme_serve_host_admin");
    OK(trireme_serve_host_admin(host, "127.0.0.1:0", &port, &error));
    EVENTUALLY(shows(port, "/metrics", "trireme_ready{shard=\"1\"} 1"));
    trireme_host_free(host);
    CHECK(!shows(port, "/healthz", "HTTP") && c.observers[0].created == c.observers[0].destroyed);
}
