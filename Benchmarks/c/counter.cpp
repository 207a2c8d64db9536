// One run of counter.c, with the state machine and the client in C++. It prints commands/s, and CPU nanoseconds a command.
//   counter-cpp CLUSTER_JSON DIRECTORY SECONDS thread|agent
#include <array>
#include <ctime>
#include <thread>
#include <trireme.hpp>

namespace {

uint64_t amount(trireme::bytes data) { return data.size() < 8 ? 0 : *trireme::value_of<uint64_t>(data.first(8)); }

struct counter {
    uint64_t total = 0;
    void apply(trireme::bytes data, trireme::command &command) { command.reply(total += amount(data)); }
    void snapshot(trireme::snapshot_writer &writer) const { writer.write(total); }
    void restore(trireme::bytes data, uint32_t) { total = amount(data); }
    uint64_t digest() const { return total; }
};

double seconds_of(clockid_t clock) {
    timespec now;
    clock_gettime(clock, &now);
    return static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec) / 1e9;
}

double load(trireme::client &client, double seconds) {
    static std::array<std::array<uint64_t, 8>, 512> commands;
    commands.fill({1});
    uint64_t replies = 0, last = 0;
    for (double end = seconds_of(CLOCK_MONOTONIC) + seconds; seconds_of(CLOCK_MONOTONIC) < end;) {
        bool is_full = client.submit_packed(trireme::bytes_of(commands), sizeof commands[0], 0) < commands.size();
        auto done = client.poll(trireme::timeout(is_full ? 100 : 0));
        for (auto &reply : done) {
            uint64_t total = amount(reply.value());
            if (total <= last) throw std::runtime_error("a reply is not above the one before it");
            last = total;
        }
        replies += done.size();
    }
    return static_cast<double>(replies);
}


double load_by_agent(const trireme::replica &replica, double seconds) {
    std::vector commands(1024, std::array<uint64_t, 8>{1});
    uint64_t replies = 0;
    {
        auto agent = replica.start_agent({.outstanding = 1 << 20}, [&](trireme::turn &turn) {
            turn.collect([&](const trireme::completion &done) { replies += done.code == TRIREME_OK; });
            turn.wants_room = 1;
            if (turn.has_room) static_cast<void>(turn.submit_packed(trireme::bytes_of(commands), sizeof commands[0], 0));
        });
        std::this_thread::sleep_for(std::chrono::duration<double>(seconds));
    }
    return static_cast<double>(replies);
}
}  // namespace

int main(int argc, char **argv) {
    if (argc != 5) return 2;
    std::vector<trireme::replica> replicas;
    for (uint32_t id = 0; id < 3; id++) {
        replicas.emplace_back(trireme::options{.cluster_json = argv[1], .id = id, .directory = argv[2] + std::to_string(id), .format = true,
                                               .log = [](uint32_t, std::string_view) {}},
                              trireme::make<counter>);
    }
    for (int tries = 0; tries < 1000 && !replicas[0].status().is_ready; tries++) std::this_thread::sleep_for(std::chrono::milliseconds(10));
    auto client = replicas[0].attach();
    double seconds = std::atof(argv[3]);
    load(client, seconds / 3);
    double wall = seconds_of(CLOCK_MONOTONIC), cpu = seconds_of(CLOCK_PROCESS_CPUTIME_ID);
    double count = std::string_view(argv[4]) == "agent" ? load_by_agent(replicas[0], seconds) : load(client, seconds);
    std::printf("%f %f\n", count / (seconds_of(CLOCK_MONOTONIC) - wall), (seconds_of(CLOCK_PROCESS_CPUTIME_ID) - cpu) * 1e9 / count);
}
