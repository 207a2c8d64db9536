// The order book alone, for determinism, and in a simulated cluster.
#include <iostream>
#include <trireme_testing.hpp>

#include "book.hpp"

using trireme::bytes_of, trireme::value_of;

// It throws, so that a simulation can name its seed.
#define REQUIRE(condition) ((condition) ? void() : throw std::logic_error("it is not true that " #condition))

static order any_order(trireme::testing::test<book> &test) { return {test.random() % 2, 95 + test.random() % 10, 1 + test.random() % 20}; }

static void the_best_price_trades_first_and_only_its_owner_cancels() {
    trireme::testing::instance test(trireme::make<book>);
    uint64_t ada = test.open_session("ada"), bob = test.open_session("bob");
    for (uint64_t price : {101u, 100u}) test.submit(bytes_of(order{sell, price, 5}), ada);
    REQUIRE(value_of<report>(test.submit(bytes_of(order{buy, 101, 7}), bob))->filled == 7);
    REQUIRE(test.events().size() == 2 && value_of<trade>(test.events()[0])->price == 100);
    test.snapshot();
    REQUIRE(value_of<report>(test.submit(bytes_of(order{sell, 101, 0, 1}), bob))->verdict == not_yours);
    REQUIRE(value_of<report>(test.submit(bytes_of(order{sell, 101, 0, 1}), ada))->verdict == done);
    REQUIRE(value_of<quote>(test.ask())->offer == 0);
}

static void it_is_deterministic() {
    trireme::testing::instance test(trireme::make<book>);
    uint64_t ada = test.open_session("ada");
    for (int i = 0; i < 100; i++) test.submit(bytes_of(any_order(test)), ada);
    test.check_determinism();
}

static void each_fill_is_one_trade_under_faults() {
    trireme::testing::simulate(trireme::make<book>, {.seeds = 10}, [](trireme::testing::cluster<book> &cluster) {
        uint64_t ada = cluster.open_session("ada"), filled = 0, traded = 0;
        cluster.submit(bytes_of(order{buy, 1, 1'000}), ada);
        for (int i = 0; i < 40; i++) {
            if (i == 20) cluster.kill(trireme::testing::sequencer);
            filled += value_of<report>(cluster.submit(bytes_of(any_order(cluster)), ada))->filled;
        }
        REQUIRE(value_of<report>(cluster.submit(bytes_of(order{buy, 1, 0, 1})))->verdict == not_yours);
        cluster.settle();
        for (auto &event : cluster.events()) traded += value_of<trade>(event)->quantity;
        REQUIRE(filled > 0 && traded == filled);
    });
}

int main() try {
    the_best_price_trades_first_and_only_its_owner_cancels();
    it_is_deterministic();
    each_fill_is_one_trade_under_faults();
    std::cout << "the book passes its tests\n";
} catch (const std::exception &error) {
    std::cerr << error.what() << "\n";
    return 1;
}
