// What a state in RocksDB costs one member, with commands of 1 KiB and a log as large as the state. `make bench-rocksdb` runs it.
//   costs DIRECTORY MEBIBYTES
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fstream>
#include <set>

#include "commands.hpp"
#include "store.hpp"

namespace fs = std::filesystem;
using std::string;

// Of this process so far.
struct cost {
    double seconds, cpu_seconds, written_mebibytes;

    static cost now() {
        rusage usage;
        getrusage(RUSAGE_SELF, &usage);
        auto seconds_of = [](timeval time) { return double(time.tv_sec) + double(time.tv_usec) / 1e6; };
        return {std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count(),
                seconds_of(usage.ru_utime) + seconds_of(usage.ru_stime), double(usage.ru_oublock) / 2048};
    }
    static cost of(auto work) {
        cost before = now();
        work();
        cost after = now();
        return {after.seconds - before.seconds, after.cpu_seconds - before.cpu_seconds, after.written_mebibytes - before.written_mebibytes};
    }
};

// A file with several links counts once.
static double mebibytes_in(std::initializer_list<fs::path> folders) {
    std::set<ino_t> seen;
    double bytes = 0;
    for (auto &folder : folders)
        for (auto &entry : fs::recursive_directory_iterator(folder))
            if (struct stat status; stat(entry.path().c_str(), &status) == 0 && seen.insert(status.st_ino).second) bytes += 512.0 * double(status.st_blocks);
    return bytes / (1 << 20);
}

// Puts `count` values, to the keys below `keys` in turn.
static void put(trireme::replica &replica, uint64_t count, uint64_t keys) {
    auto client = replica.attach({.outstanding = 2048});
    for (uint64_t sent = 0, done = 0; done < count;) {
        while (sent < count && sent - done < 2048 && client.submit(trireme::bytes_of(command_for(sent % keys)), sent)) sent++;
        for (auto &outcome : client.poll(std::chrono::milliseconds(100))) outcome.value(), done++;
    }
}

// Returns when RocksDB has written nothing for a second.
static void settle() {
    while (cost::of([] { sleep(1); }).written_mebibytes > 0.1) {}
}

// The process then ends as a killed one does.
static void in_child(auto work) {
    if (fork() == 0) work(), _exit(1);
    int status = 0;
    if (wait(&status) < 0 || status != 0) std::exit(1);
}
[[noreturn]] static void die() { std::fflush(stdout), _exit(0); }

int main(int argc, char **argv) {
    uint64_t mebibytes = argc == 3 ? std::strtoull(argv[2], nullptr, 10) : 0, keys = mebibytes << 10;
    if (mebibytes < 64 || !fs::create_directories(argv[1]))
        return std::fputs("usage: costs DIRECTORY MEBIBYTES, with a new directory and at least 64 MiB\n", stderr), 2;
    fs::path root = argv[1], data = root / "data";
    auto start = [&](bool format) {
        string cluster = R"({"clusterID": "5f0d7c3e9a1b4d2f8c6e0a9b7d5f3e11", "interface": "lo", "encryption": "off", "allowSingleCopy": true,
            "pollMicroseconds": 0, "refuseAfterMilliseconds": 0, "group": {"address": "239.77.11.65", "port": 7430},
            "members": [{"id": 0, "address": "127.0.0.1"}], "log": {"segments": 16, "segmentMebibytes": )" + std::to_string(mebibytes / 16) + "}}";
        auto warn = [](uint32_t level, std::string_view line) { if (level >= TRIREME_LOG_WARNING) std::fprintf(stderr, "%s\n", string(line).c_str()); };
        trireme::replica replica({.cluster_json = cluster, .directory = data, .format = format, .log = warn}, trireme::make<store>);
        while (!replica.status().is_ready) usleep(1000);
        // A read waits for the replay.
        replica.attach().ask(trireme::bytes_of(string("none")));
        return replica;
    };
    auto row = [](const char *name, const char *form, auto... figures) { std::printf("%-52s", name), std::printf(form, figures...), std::puts(""); };

    in_child([&] {
        store alone;
        fs::create_directory(root / "alone");
        alone.open_files((root / "alone").c_str(), nullptr);
        cost fill = cost::of([&] {
            for (uint64_t key = 0; key < keys;) {
                alone.begin_batch({});
                for (int i = 0; i < 60; i++) alone.execute(command_for(key++));
                alone.end_batch({});
            }
        });
        row("new keys, RocksDB alone", "%.0f a second, %.1f s of CPU", double(keys) / fill.seconds, fill.cpu_seconds);
        die();
    });
    fs::remove_all(root / "alone");
    in_child([&] {
        auto replica = start(true);
        cost fill = cost::of([&] { put(replica, keys, keys); });
        row("new keys, replicated", "%.0f a second, %.1f s of CPU", double(keys) / fill.seconds, fill.cpu_seconds);
        replica.snapshot(), settle();
        cost hot = cost::of([&] { put(replica, keys / 8 * 7, 2000), settle(); });
        row("bytes written for a byte of commands, on hot keys", "%.2f", hot.written_mebibytes / (double(mebibytes) / 8 * 7));
        row("disk beside the log", "%.2f states", mebibytes_in({data / "state", data / "snapshot"}) / double(mebibytes));
        die();
    });
    in_child([&] {
        std::optional<trireme::replica> replica;
        cost restart = cost::of([&] { replica = start(false); });
        row("a restart with replay", "%.0f MiB written, %.1f s", restart.written_mebibytes, restart.seconds);
        replica->snapshot(), settle(), put(*replica, 1, 1);
        cost snapshot = cost::of([&] { replica->snapshot(); });
        row("a snapshot after one command", "%.1f MiB written, %.2f s of CPU", snapshot.written_mebibytes, snapshot.cpu_seconds);
        for (string name : {"first", "second"}) {
            put(*replica, 1, 1);
            cost backup = cost::of([&] { replica->backup({.path = root / name, .pool = root / "pool"}); });
            row(("a " + name + " backup into a pool").c_str(), "%.1f MiB written", backup.written_mebibytes);
        }
        die();
    });
    in_child([&] {
        std::optional<trireme::replica> replica;
        cost restart = cost::of([&] { replica = start(false); });
        row("a restart without replay", "%.1f MiB written, %.2f s of CPU", restart.written_mebibytes, restart.cpu_seconds);
        die();
    });
    fs::remove_all(root);
}
