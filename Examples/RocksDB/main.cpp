// A replica of the store, and a client for one request. README.md says how to build and start them.
#include <iostream>

#include "store.hpp"

static int serve(const char *cluster_file, unsigned id, const char *directory, const char *address, std::string_view start) {
    trireme::termination termination;
    trireme::replica replica({.cluster_file = cluster_file, .id = id, .directory = directory, .format = start == "--format", .join = start == "--join"},
                             trireme::make<store>);
    uint16_t port = replica.listen(address);
    std::cout << "replica " << id << " listens on port " << port << std::endl;
    termination.wait(replica);
    replica.stop();
    return 0;
}

static int ask(const char *addresses, std::string_view request) {
    trireme::client client({.addresses = addresses});
    auto reply = request.starts_with("get ") ? client.ask(trireme::bytes_of(request.substr(4))) : client.execute(trireme::bytes_of(request));
    std::cout << trireme::text_of(reply) << "\n";
    return 0;
}

int main(int argc, char **argv) try {
    std::string_view verb = argc > 1 ? argv[1] : "", start = argc == 7 ? argv[6] : "";
    unsigned id;
    char rest;
    if (verb == "ask" && argc == 4) return ask(argv[2], argv[3]);
    if (verb == "serve" && (argc == 6 || start == "--format" || start == "--join") && std::sscanf(argv[3], "%u%c", &id, &rest) == 1)
        return serve(argv[2], id, argv[4], argv[5], start);
    std::cerr << "usage: store serve CLUSTER_FILE ID DIRECTORY HOST:PORT [--format | --join]\n"
                 "       store ask HOST:PORT,... 'put KEY VALUE' | 'delete KEY' | 'get KEY'\n";
    return 2;
} catch (const trireme::error &error) {
    std::cerr << "store: " << error.what() << "\n";
    return 1;
}
