// What a program may get wrong with trireme.hpp. It is built without exceptions.
//   traps DIRECTORY PORT [MODE]
// free: `apply` frees its replica, which has to abort. exit: the process exits under load. global: the same with a global replica and agent.
// quit: `apply` of a global replica exits with 3. slow: it outlasts exit's first wait.
#include <atomic>
#include <thread>
#include <trireme.hpp>

#define CHECK(condition) ((condition) ? (void)0 : (std::fprintf(stderr, "line %d: FAILED: %s\n", __LINE__, #condition), std::_Exit(1)))

namespace {

using trireme::bytes_of, trireme::errc, trireme::text_of;
using namespace std::chrono_literals;
std::atomic<trireme::replica *> running;
std::atomic<bool> snapshot_works, restore_works, is_destroyed;
std::atomic<int> executed;

bool fails(errc code, auto call) {
    auto error = trireme::attempt(call);
    return error && error->code() == code;
}

// A global that the state machine uses. Its destructor leaves time for more commands.
struct table {
    ~table() { is_destroyed = true, std::this_thread::sleep_for(50ms); }
} prices;

// `destruction` outlives the global replica, and checks that its state machine was destroyed.
std::atomic<int> machines;
struct witness {
    ~witness() { CHECK(!is_expected || machines == 0); }
    bool is_expected = false;
} destruction;
std::optional<trireme::replica> global;
std::optional<trireme::agent> global_agent;

struct machine {
    std::shared_ptr<void> life{(machines++, nullptr), [](void *) { machines--; }};

    void apply(trireme::bytes data, trireme::command &command) {
        // C++ destroys it before the global replica.
        static table made_late;
        if (text_of(data) == "quit") std::exit(3);
        CHECK(!is_destroyed && command.user().empty());
        if (++executed == 10 && text_of(data) == "slow") std::this_thread::sleep_for(1200ms);
        trireme::replica *own = running;
        if (text_of(data) == "free") delete own;
        if (text_of(data) != "wait") return;
        CHECK(!own->status().has_ended && own->members().size() == 1);
        CHECK(fails(errc::invalid_argument, [&] { own->snapshot(); }) && fails(errc::invalid_argument, [&] { own->stop(); }));
        CHECK(fails(errc::invalid_argument, [&] { own->holds(); }));
        command.reply("refused");
    }
    bool snapshot(trireme::snapshot_writer &) const { return snapshot_works; }
    int restore(trireme::bytes, uint32_t) { return restore_works ? 0 : -1; }
    uint64_t digest() const { return 1; }
};

void arrays_end_within_their_bounds() {
    static constexpr struct { char full[2], with_zero[3]; } fields{{'a', 'b'}, {'c', 0, 'd'}};
    CHECK(text_of(bytes_of(fields.full)) == "ab" && trireme::field_of(fields.with_zero).size() == 3 && bytes_of("text").size() == 4);
}

[[noreturn]] void exit_with_globals(const trireme::options &options, const std::string &command) {
    global.emplace(options, trireme::make<machine>);
    destruction.is_expected = command != "quit";
    global_agent.emplace(global->start_agent({}, [command, is_waiting = false](trireme::turn &turn) mutable {
        CHECK(!is_destroyed);
        turn.collect([&](auto &&...) { is_waiting = false; });
        // A slow command needs a batch of its own, since the hold does not stop a callback that has begun.
        if (turn.has_room && !is_waiting) is_waiting = turn.submit(bytes_of(command), 0) && command == "slow";
        turn.wants_room = !is_waiting;
    }));
    while (executed < 10) std::this_thread::sleep_for(1ms);
    std::exit(0);
}

[[noreturn]] void exit_under_load() {
    std::thread([client = running.load()->attach()]() mutable {
        while (true) client.execute(bytes_of("x"));
    }).detach();
    while (executed < 10) std::this_thread::sleep_for(1ms);
    std::exit(0);
}

}  // namespace

int main(int argc, char **argv) {
    CHECK(argc >= 3);
    std::string mode = argc > 3 ? argv[3] : "";
    trireme::options options{
        .cluster_json = R"({"clusterID": "0123456789abcdef0123456789abcdef", "interface": "lo", "allowSingleCopy": true, "refuseAfterMilliseconds": 60000,
            "log": {"segmentMebibytes": 1, "segments": 8}, "members": [{"id": 0, "address": "127.0.0.1"}], "group": {"port": )" + std::string(argv[2]) + "}}",
        .directory = argv[1] + mode, .format = true};
    if (mode == "global" || mode == "quit" || mode == "slow") exit_with_globals(options, mode);
    running = new trireme::replica(options, trireme::make<machine>);
    if (mode == "exit") exit_under_load();
    CHECK(text_of(running.load()->attach().execute(bytes_of(mode == "free" ? mode : "wait"))) == "refused");

    arrays_end_within_their_bounds();
    CHECK(fails(errc::invalid_argument, [] { trireme::parse_position("yesterday"); }));
    CHECK(fails(errc::state_machine, [] { running.load()->snapshot(); }));
    snapshot_works = true;
    CHECK(running.load()->snapshot() > 0);
    delete running;
    options.format = false;
    CHECK(fails(errc::state_machine, [&] { trireme::replica(options, trireme::make<machine>); }));
    restore_works = true;
    trireme::replica again(options, trireme::make<machine>);
}
