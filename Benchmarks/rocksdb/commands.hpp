// The commands of the benchmarks of Examples/RocksDB: each puts 1 KiB.
#pragma once

#include <cstdio>
#include <random>
#include <string>

// Values are random, so that RocksDB cannot compress them.
inline const std::string &command_for(uint64_t key) {
    static std::mt19937_64 random;
    static std::string command(1024, ' ');
    for (size_t at = 16; at < command.size(); at += 8) reinterpret_cast<uint64_t &>(command[at]) = random();
    std::snprintf(command.data(), 17, "put %011u", unsigned(key));
    return command[15] = ' ', command;
}
