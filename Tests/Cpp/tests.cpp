// trireme.hpp against replicas in this process. Tests/EndToEnd/languages.sh builds it against the installed header.
//   tests DIRECTORY PORT [throw]     throw: `apply` throws, which has to abort the process
#include <array>
#include <atomic>
#include <filesystem>
#include <iostream>
#include <thread>
#include <trireme.hpp>

#define CHECK(condition) ((condition) ? (void)0 : (std::cerr << "line " << __LINE__ << ": FAILED: " #condition "\n", std::_Exit(1)))

namespace {

using trireme::bytes_of, trireme::errc, trireme::text_of;
std::string directory;
int port;
std::atomic<int> alive, pieces;
std::atomic<bool> stalls, snapshot_throws, restore_throws;

template <class Error = trireme::error> bool fails(errc code, auto body) {
    try {
        body();
    } catch (const Error &error) {
        return error.code() == code;
    }
    return false;
}

// A text that commands append to. It cannot be copied or moved, and has every optional member.
struct journal {
    static constexpr uint32_t newest_version = 2;
    std::string text;
    std::optional<uint64_t> alarm;
    size_t saved = 0, to_save = 0;

    explicit journal(trireme::place where) : text(where.shard ? std::to_string(where.shard) : "") { alive++; }
    journal(const journal &) = delete;
    ~journal() { alive--; }

    void apply(trireme::bytes data, trireme::command &command) {
        if (text_of(data) == "throw") throw std::logic_error("a poisoned command");
        stalls.wait(true);
        if (text_of(data) == "silent") return;
        if (text_of(data) == "alarm") return void(alarm = command.time_us() + 1000);
        command.reply(text += text_of(data));
        command.emit(data);
    }
    void answer(trireme::bytes data, trireme::query &query) const {
        if (text_of(data) == "throw") throw 42;
        query.reply(bytes_of(text));
    }
    std::optional<uint64_t> next_timer() const { return alarm; }
    void fire(trireme::moment &moment) {
        alarm.reset();
        moment.emit(bytes_of("rang"));
    }
    void session_ended(uint64_t, bool has_expired, trireme::moment &moment) { moment.emit(bytes_of(has_expired ? "expired" : "closed")); }
    uint64_t digest() const { return text.size(); }

    void snapshot(trireme::snapshot_writer &) {
        if (snapshot_throws) throw std::runtime_error("no snapshot today");
        saved = 0, to_save = text.size();
    }
    // A template, which has no address, and a span, whose own bytes are an address.
    bool snapshot_piece(size_t, auto &writer) {
        if (saved < to_save) writer.write(std::span(text).subspan(saved++, 1)), pieces++;
        return saved == to_save;
    }
    void restore(trireme::bytes data, uint32_t) {
        if (restore_throws) throw std::runtime_error("no restore today");
        text = text_of(data);
    }
};
constexpr auto make_journal = [](trireme::place where) { return journal(where); };

trireme::options alone(const std::string &name, const std::string &more = "", const std::string &id = "0123456789abcdef0123456789abcdef") {
    return {.cluster_json = R"({"clusterID": ")" + id + R"(", "interface": "lo", "group": {"port": )" + std::to_string(port) +
                            R"(}, "allowSingleCopy": true, "maximumCommandBytes": 65536, "refuseAfterMilliseconds": 60000, "log": {"segmentMebibytes": 1, "segments": 8},
                            "members": [{"id": 0, "address": "127.0.0.1"}])" + more + "}",
            .directory = directory + "/" + name, .format = true, .log = [](uint32_t, std::string_view) {}};
}
void await(const trireme::replica_view &replica) {
    while (!replica.status().is_ready || replica.status().version < 2) std::this_thread::sleep_for(std::chrono::milliseconds(2));
}

void requests_and_events() {
    trireme::replica opened(alone("requests"), make_journal);
    trireme::replica replica = std::move(opened);
    await(replica);
    std::string address = "127.0.0.1:" + std::to_string(replica.listen("127.0.0.1:0"));
    trireme::client remote({.addresses = address}), local = replica.attach(), follower({.addresses = address});
    CHECK(text_of(remote.execute(bytes_of("a"))) == "a" && remote.execute(bytes_of("silent")).empty());
    CHECK(fails<trireme::refused>(errc::invalid_argument, [&] { remote.ask(bytes_of("throw")); }));
    CHECK(text_of(local.ask({})) == "a");
    CHECK(fails<trireme::refused>(errc::command_too_large, [&] { remote.execute(bytes_of(std::string(1 << 20, 'x'))); }));

    CHECK(remote.submit_packed(bytes_of("bc"), 1, 10) == 2);
    CHECK(fails(errc::invalid_argument, [&] { remote.execute({}); }));
    std::string replies;
    trireme::position last{};
    while (replies.size() < 9) {
        for (auto &done : remote.poll()) replies += std::to_string(done.tag) + std::string(text_of(done.value())), last = done.position;
    }
    CHECK(replies == "10ab11abc");
    CHECK(text_of(local.ask({}, {.at_least = trireme::parse_position(trireme::to_string(last))})) == "abc");

    follower.subscribe(7);
    local.execute(bytes_of("alarm"));
    std::string events;
    auto follow_to = [&](size_t length) {
        while (events.size() < length) for (auto &entry : follower.poll()) CHECK(entry.is_entry()), events += text_of(entry.value());
    };
    follow_to(7);
    remote.close(std::chrono::seconds(60));
    follow_to(13);
    CHECK(events == "abcrangclosed");
    CHECK(replica.metrics().find("\ntrireme_ready 1\n") != std::string::npos && replica.configuration().starts_with("{"));
}

void an_agent_ends_when_it_throws() {
    trireme::replica replica(alone("agent"), make_journal);
    await(replica);
    std::string seen;
    std::atomic<bool> has_ended = false;
    auto agent = replica.start_agent({}, [&, unsent = std::make_unique<std::string>("a")](trireme::turn &turn) mutable {
        if (unsent) CHECK(turn.submit(bytes_of(*unsent), 1) && turn.read({}, 2)), unsent.reset();
        turn.collect([&](const trireme::completion &done) { seen += std::to_string(done.tag) + std::string(text_of(done.value())); });
        if (turn.is_last) has_ended = true;
        else if (seen.size() == 4) throw std::runtime_error("enough");
    });
    while (!has_ended) agent.wake(), std::this_thread::sleep_for(std::chrono::milliseconds(2));
    CHECK(seen == "1a2a" && text_of(replica.attach().ask({})) == "a");
}

void backups() {
    trireme::backup_file file{.path = directory + "/backup"};
    std::optional<trireme::replica> replica(std::in_place, alone("old"), make_journal);
    await(*replica);
    replica->attach().execute(bytes_of("kept"));
    snapshot_throws = true;
    CHECK(fails(errc::state_machine, [&] { replica->backup(file); }));
    snapshot_throws = false;
    auto summary = replica->backup(file);
    CHECK(pieces >= 4 && trireme::verify_backup(file).slot == summary.slot);
    replica.reset();
    CHECK(fails(errc::stopped, [&] { trireme::recover(alone("old"), make_journal, directory + "/x", [](auto &) -> bool { throw 1; }); }));
    CHECK(trireme::recover(alone("old"), make_journal, directory + "/recovered", [](auto &found) { return found.slot > 0; }).slot > 0);

    auto settings = alone("new", "", trireme::to_string(summary.new_cluster));
    settings.format = false;
    trireme::restore(settings, file);
    restore_throws = true;
    CHECK(fails(errc::state_machine, [&] { trireme::replica(settings, make_journal); }));
    restore_throws = false;
    settings.log = [](uint32_t, std::string_view) { throw std::runtime_error("a logger that throws"); };
    await(replica.emplace(settings, make_journal));
    CHECK(text_of(replica->attach().ask({})) == "kept");
}

void sessions_and_timeouts() {
    trireme::replica replica(alone("sessions", R"(, "execution": "split")"), make_journal);
    await(replica);
    auto client = replica.attach();
    auto session = client.open_session();
    for (int copy = 0; copy < 2; copy++) CHECK(text_of(client.execute(bytes_of("a"), {.session = session})) == "a");
    stalls = true;
    trireme::command_terms second{.session = session, .number = 1};
    CHECK(fails<trireme::outcome_unknown>(errc::outcome_unknown, [&] { client.execute(bytes_of("b"), second, trireme::timeout(5)); }));
    stalls = false, stalls.notify_all();
    // The late reply is not taken for that of another command.
    CHECK(text_of(client.execute(bytes_of("c"))) == "abc" && text_of(client.execute(bytes_of("b"), second)) == "ab");
    client.close_session(session);
    CHECK(fails(errc::session_ended, [&] { client.execute(bytes_of("d"), {.session = session, .number = 2}); }));
}

void holds_and_members() {
    trireme::replica replica(alone("holds"), make_journal);
    await(replica);
    replica.set_hold("audit", {}, 1 << 20);
    replica.attach().execute(bytes_of("a"));
    CHECK(replica.snapshot() > 0 && fails(errc::invalid_configuration, [&] { replica.reload_keys(); }));
    auto [oldest, newest] = replica.feed_bounds();
    trireme::remote_hold({.addresses = "127.0.0.1:" + std::to_string(replica.listen("127.0.0.1:0"))}, "audit", 1 << 20).keep(newest);
    CHECK(oldest < newest && replica.holds().at(0).position == newest);
    replica.release_hold("audit");
    CHECK(replica.holds().empty());

    auto status = replica.status();
    CHECK(replica.change_members({.kind = TRIREME_ADD_MEMBER, .role = TRIREME_LEARNER, .address = "127.0.0.1", .force = true}) == 1);
    while (status.members != 2) status = replica.await_status(status);
    CHECK(replica.members().at(1).role == TRIREME_LEARNER && !replica.is_ok_to_stop(0));
}

struct partitioned : journal {
    using journal::journal;
    static uint64_t route(trireme::bytes data, bool) { return text_of(data) == "all" ? trireme::all_partitions : data.size(); }
    static void apply_all(std::span<partitioned *const> all, trireme::bytes, trireme::command &) { all[0]->text.swap(all[1]->text); }
    static void answer_all(std::span<const partitioned *const> all, trireme::bytes, trireme::query &query) { query.reply(all[0]->text + all[1]->text); }
};

void hosts_and_partitions() {
    trireme::host host(alone("host", R"(, "partitions": 2, "shards": [{"id": 0, "members": [0], "ranges": [0, 9999]},
                                       {"id": 1, "members": [0], "ranges": [10000, 16383]}])"),
                       [](trireme::place where) { return partitioned(where); });
    await(host.shard(0)), await(host.shard(1));
    auto client = host.attach();
    // The key "a" is in range 15495, and "b" in 3300.
    CHECK(text_of(client.execute(bytes_of("x"), {.key = bytes_of("a")})) == "1x");
    CHECK(text_of(client.execute(bytes_of("yy"), {.key = bytes_of("a")})) == "1yy");
    CHECK(text_of(client.execute(bytes_of("z"), {.key = bytes_of("b")})) == "z");
    client.execute(bytes_of("all"), {.key = bytes_of("a")});
    CHECK(text_of(client.ask(bytes_of("all"), {.key = bytes_of("a")})) == "1x1yy");
    CHECK(fails(errc::invalid_argument, [&] { host.shard(2); }));
}

}  // namespace

int main(int argc, char **argv) {
    CHECK(argc >= 3);
    directory = argv[1], port = std::stoi(argv[2]);
    std::filesystem::create_directories(directory);
    if (argc == 4) {
        trireme::replica replica(alone("poisoned"), make_journal);
        await(replica);
        replica.attach().execute(bytes_of("throw"));
        return 0;
    }
    CHECK(fails(errc::state_machine, [] { trireme::replica(alone("unmade"), [](trireme::place) -> journal { throw std::bad_alloc(); }); }));
    CHECK(bytes_of(std::vector<uint64_t>(3)).size() == 24 && bytes_of(std::array<uint16_t, 3>{}).size() == 6);
    static_assert(!trireme::has_bytes<std::vector<std::string_view>> && !trireme::has_bytes<int *>);
    requests_and_events();
    an_agent_ends_when_it_throws();
    backups();
    sessions_and_timeouts();
    holds_and_members();
    hosts_and_partitions();
    CHECK(alive == 0);
    // One request to stop that comes twice does not end the process.
    trireme::termination termination;
    raise(SIGINT), raise(SIGTERM);
    termination.wait();
}
