// A replicated counter: one process for each replica. README.md says how to build and start it.
#include <array>
#include <iostream>
#include <trireme.hpp>

struct counter {
    uint64_t total = 0;

    // A command is an amount. One of another length gets an empty reply.
    void apply(trireme::bytes data, trireme::command &command) {
        auto amount = trireme::value_of<uint64_t>(data);
        if (!amount) return;
        total += *amount;
        command.reply(total);
        command.emit(std::array{total, *amount});
    }
    void answer(trireme::bytes, trireme::query &query) const { query.reply(total); }

    void snapshot(trireme::snapshot_writer &writer) const { writer.write(total); }
    void restore(trireme::bytes data, uint32_t /* version */) { total = trireme::value_of<uint64_t>(data).value(); }
    uint64_t digest() const { return total; }
};

int main(int argc, char **argv) try {
    std::string start = argc == 6 ? argv[5] : "";
    bool format = start == "--format", join = start == "--join";
    unsigned id;
    char rest;
    if (argc != (format || join ? 6 : 5) || std::sscanf(argv[2], "%u%c", &id, &rest) != 1) {
        std::cerr << "usage: counter CLUSTER_FILE ID DIRECTORY HOST:PORT [--format | --join]\n";
        return 2;
    }

    trireme::termination termination;
    trireme::replica replica({.cluster_file = argv[1], .id = id, .directory = argv[3], .format = format, .join = join},
                             trireme::make<counter>);
    uint16_t port = replica.listen(argv[4]);
    std::cout << "replica " << id << " listens on port " << port << std::endl;
    termination.wait(replica);
    replica.stop();
} catch (const trireme::error &error) {
    std::cerr << "counter: " << error.what() << "\n";
    return 1;
}
