// The library for tests has to find each planted bug, and none in the sound state machine.
#include <unistd.h>

#include <iostream>
#include <trireme_testing.hpp>

#define CHECK(condition) ((condition) ? (void)0 : (std::cerr << "line " << __LINE__ << ": FAILED: " #condition "\n", std::_Exit(1)))

namespace {

using trireme::bytes_of, trireme::text_of, trireme::value_of;
using namespace std::chrono_literals;
enum class bug { none, uses_process, shares_count, forgets_total };
uint64_t shared_count;

struct account {
    bug planted;
    struct { uint64_t total, alarm; } kept{};

    void apply(trireme::bytes data, trireme::command &command) {
        if (text_of(data) == "who") return command.reply(command.user());
        kept.total += planted == bug::uses_process ? static_cast<uint64_t>(getpid()) : planted == bug::shares_count ? ++shared_count : 1;
        kept.alarm = command.time_us() + 60'000'000;
        command.reply(kept.total);
    }
    void answer(trireme::bytes, trireme::query &query) const { query.reply(kept.total); }
    std::optional<uint64_t> next_timer() const { return kept.alarm ? std::optional(kept.alarm) : std::nullopt; }
    void fire(trireme::moment &moment) { kept.alarm = 0, moment.emit("rang"); }
    void session_ended(uint64_t, bool, trireme::moment &moment) { moment.emit("left"); }
    uint64_t digest() const { return kept.total; }
    void snapshot(trireme::snapshot_writer &writer) const { writer.write(kept); }
    void restore(trireme::bytes data, uint32_t) { if (planted != bug::forgets_total) kept = *value_of<decltype(kept)>(data); }
#ifdef HIDES_INVARIANT
private:
#endif
    bool invariant(uint64_t limit) const { return kept.total < limit; }
    bool invariant() const { return planted != bug::none || invariant(5); }
};
auto with(bug planted) { return [planted](trireme::place) { return account{planted}; }; }

bool says(const char *words, auto call) {
    auto error = trireme::attempt(call);
    if (error) std::cerr << error->what() << "\n";
    return error && std::strstr(error->what(), words);
}

void story(trireme::testing::test<account> &test) {
    uint64_t ada = test.open_session("ada");
    CHECK(text_of(test.submit(bytes_of("who"), ada)) == "ada" && test.submit(bytes_of("who")).empty());
    CHECK(value_of<uint64_t>(test.submit(bytes_of("add"), ada)) == 1);
    test.snapshot();
    test.wait(61s);
    test.close_session(ada);
    CHECK(value_of<uint64_t>(test.ask()) == 1 && test.state().kept.total == 1);
    CHECK(test.events().size() == 2 && text_of(test.events()[0]) == "rang" && text_of(test.events()[1]) == "left");
}
void add_five(trireme::testing::test<account> &test) { for (int i = 0; i < 5; i++) test.submit(bytes_of("add")); }

void check(bug planted) {
    trireme::testing::instance test(with(planted));
    planted == bug::none ? story(test) : add_five(test);
    test.check_determinism(planted == bug::uses_process);
}

}  // namespace

int main(int argc, char **) {
    if (argc > 1) trireme::testing::simulate(with(bug::none), {}, [](auto &) { std::abort(); });
    CHECK(says("process", [] { check(bug::uses_process); }));
    check(bug::none);
    CHECK(says("step", [] { check(bug::shares_count); }) && says("restor", [] { check(bug::forgets_total); }));
    trireme::testing::instance alone(with(bug::none));
    CHECK(says("invariant", [&] { add_five(alone); }));

    trireme::testing::simulate(with(bug::none), {.seeds = 2}, story);
    CHECK(says("TRIREME_SEED=1", [] { trireme::testing::simulate(with(bug::shares_count), {}, add_five); }));
    CHECK(says("invariant", [] { trireme::testing::simulate(with(bug::none), {}, add_five); }));
    CHECK(says("false", [] { trireme::testing::simulate(with(bug::none), {}, [](auto &) { return false; }); }));
    CHECK(says("session 9", [] { trireme::testing::simulate(with(bug::none), {}, [](auto &all) { return trireme::attempt([&] { all.close_session(9); }); }); }));
    trireme::testing::simulate(with(bug::none), {.seeds = 1}, [](auto &all) { return all.submit(bytes_of(std::string(4'000'000, 'x'))), true; });
    CHECK(says("my own", [] { trireme::testing::simulate(with(bug::none), {}, [](auto &) { throw std::runtime_error("my own"); }); }));
}
