// The client of large.py.
//   load ADDRESSES KEYS          puts each key once, as fast as it can
//   load ADDRESSES KEYS RATE     puts so many random keys a second until it is killed, and prints each second's count
#include <trireme.hpp>

#include "commands.hpp"

int main(int argc, char **argv) try {
    if (argc != 3 && argc != 4) return std::fputs("usage: load ADDRESSES KEYS [RATE]\n", stderr), 2;
    uint64_t keys = std::stoull(argv[2]), rate = argc == 4 ? std::stoull(argv[3]) : 0, sent = 0, done = 0, printed = 0;
    trireme::client client({.addresses = argv[1], .outstanding = 2048});
    std::mt19937_64 random;
    auto second = std::chrono::steady_clock::now();
    while (rate || done < keys) {
        std::chrono::duration<double> passed = std::chrono::steady_clock::now() - second;
        uint64_t due = rate ? printed + uint64_t(passed.count() * double(rate)) : keys;
        while (sent < due && sent - done < 2048 && client.submit(trireme::bytes_of(command_for(rate ? random() % keys : sent)), sent)) sent++;
        for (auto &outcome : client.poll(std::chrono::milliseconds(5))) outcome.value(), done++;
        if (!rate || passed.count() < 1) continue;
        std::printf("%llu\n", static_cast<unsigned long long>(done - printed)), std::fflush(stdout);
        printed = done, second += std::chrono::seconds(1);
    }
} catch (const std::exception &error) {
    return std::fprintf(stderr, "load: %s\n", error.what()), 1;
}
