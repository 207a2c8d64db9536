// The store in the test kit, with real databases in temporary folders.
#include <iostream>
#include <trireme_testing.hpp>

#include "store.hpp"

using trireme::bytes_of, trireme::text_of;

// It throws, so that a simulation can name its seed.
#define REQUIRE(condition) ((condition) ? void() : throw std::logic_error("it is not true that " #condition))

static void it_is_deterministic() {
    trireme::testing::instance test(trireme::make<store>);
    for (std::string command : {"put a 1", "put b 2", "put a 3", "delete b", "delete b", "put b 4"}) test.submit(bytes_of(command));
    test.snapshot();
    REQUIRE(text_of(test.ask(bytes_of(std::string("a")))) == "3");
    test.check_determinism();
}

static void each_command_executes_once_under_faults() {
    trireme::testing::simulate(trireme::make<store>, {.seeds = 2}, [](trireme::testing::cluster<store> &cluster) {
        for (int i = 0; i < 20; i++) {
            REQUIRE(text_of(cluster.submit(bytes_of("put " + std::to_string(i) + " value"))) == "new");
            if (i % 10 == 3) cluster.snapshot();
            if (i % 10 == 6) cluster.restart(trireme::testing::any_member);
        }
    });
}

int main() try {
    it_is_deterministic();
    each_command_executes_once_under_faults();
    std::cout << "the store has passed its tests\n";
} catch (const std::exception &error) {
    std::cerr << error.what() << "\n";
    return 1;
}
