// One replica of the order book. ../README.md says how to build and start it.
#include <iostream>

#include "book.hpp"

int main(int argc, char **argv) try {
    std::string start = argc == 6 ? argv[5] : "";
    bool format = start == "--format", join = start == "--join";
    unsigned id;
    char rest;
    if (argc != (format || join ? 6 : 5) || std::sscanf(argv[2], "%u%c", &id, &rest) != 1) {
        std::cerr << "usage: book CLUSTER_FILE ID DIRECTORY HOST:PORT [--format | --join]\n";
        return 2;
    }

    trireme::termination termination;
    trireme::replica replica({.cluster_file = argv[1], .id = id, .directory = argv[3], .format = format, .join = join},
                             trireme::make<book>);
    uint16_t port = replica.listen(argv[4]);
    std::cout << "replica " << id << " listens on port " << port << std::endl;
    termination.wait(replica);
    replica.stop();
} catch (const trireme::error &error) {
    std::cerr << "book: " << error.what() << "\n";
    return 1;
}
