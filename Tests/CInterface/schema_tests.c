// JSON to and from the typed service at TYPED_ADDRESS, which is Tests/EndToEnd/TypedService.
#include "tests.h"

void test_schema(void) {
    trireme_connect_options options = {.size = sizeof options, .addresses = getenv("TYPED_ADDRESS")};
    trireme_schema *schema;
    OK(trireme_fetch_schema(&options, 60000, &schema, &error));
    char text[16384], bytes[64];
    size_t length;
    OK(trireme_get_schema(schema, text, sizeof text, &length, &error));
    CHECK(length == strlen(text) && strstr(text, "trireme-schema/1"));

    const char *add = "{\"add\": {\"key\": \"a\", \"amount\": 5}}";
    WRONG(trireme_encode(schema, TRIREME_AS_COMMAND, 0, "{\"add\": {}}", bytes, sizeof bytes, &length, &error), "lacks the field key");
    WRONG(trireme_encode(schema, 5, 0, add, bytes, sizeof bytes, &length, &error), "role is 5");
    WRONG(trireme_encode(schema, TRIREME_AS_COMMAND, 0, add, bytes, 3, &length, &error), "larger buffer");
    OK(trireme_encode(schema, TRIREME_AS_COMMAND, 0, add, bytes, length, &length, &error));

    trireme_client *client;
    options.schema = schema;
    OK(trireme_connect(&options, 60000, &client, &error));
    trireme_completion reply = ask(client, (trireme_command){.size = sizeof(trireme_command), .data = bytes, .length = length});
    OK(trireme_decode(schema, TRIREME_AS_REPLY, 0, &(trireme_bytes){reply.data, reply.length}, text, sizeof text, &length, &error));
    CHECK(!strcmp(text, "{\"total\": 5}"));
    FAILS(trireme_decode(schema, TRIREME_AS_REPLY, 0, &(trireme_bytes){"what", 4}, text, sizeof text, &length, &error),
          TRIREME_UNSUPPORTED_VERSION, "fetch it again");
    trireme_schema_free(schema);
    trireme_client_free(client);

    cluster untyped;
    uint16_t port;
    found(&untyped, 1, whole_machine(), "");
    OK(trireme_listen(untyped.replicas[0], "127.0.0.1:0", NULL, &port, &error));
    sprintf(text, "127.0.0.1:%u", port);
    WRONG(trireme_fetch_schema(&(trireme_connect_options){.size = sizeof options, .addresses = text}, 60000, &schema, &error), "is not typed");
    end_cluster(&untyped);
}
