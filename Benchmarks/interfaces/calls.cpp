// A client's CPU time for each command in C++. The wrapper is inline, so these are the figures of C too.
//   calls ADDRESS COMMAND_FILE
#include <cstdio>
#include <ctime>
#include <fstream>
#include <iterator>
#include <trireme.hpp>

static void measure(const char *row, int count, auto call) {
    call();
    const std::clock_t start = std::clock();
    for (int round = 0; round < 200'000 / (count + 100); round++) call();
    std::printf("%s\t%.1f\n", row, 1e9 * double(std::clock() - start) / CLOCKS_PER_SEC / count / (200'000 / (count + 100)));
}

int main(int, char **words) {
    std::ifstream file(words[2], std::ios::binary);
    const std::string text(std::istreambuf_iterator<char>(file), {});
    const trireme::bytes command = std::as_bytes(std::span(text));
    trireme::connect_options options{.addresses = words[1]};
    // An earlier checkout lacks it.
    [](auto &chosen) { if constexpr (requires { chosen.send_at_poll; }) chosen.send_at_poll = true; }(options);
    trireme::client client(options);
    measure("c++:one", 1, [&] { client.execute(command); });
    measure("c++:in-flight", 1'000, [&] {
        for (uint64_t sent = 0, answered = 0; answered < 1'000;) {
            while (sent < 1'000 && client.submit(command, sent)) sent++;
            for (const auto &done : client.poll()) answered += !done.value().empty();
        }
    });
}
