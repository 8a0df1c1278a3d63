// tests/fuzz/seeded_main.cc: fuzzing without libFuzzer: PROGRAM HARNESS SEED INPUTS [CORPUS].
//
// Every file of the corpus as it is, then INPUTS variants of them and of inputs made before. The same
// seed gives the same inputs; a finding prints its number and bytes before the program ends.
#include <algorithm>
#include <charconv>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "millrace/base/assert.h"
#include "millrace/base/rng.h"
#include "seeded_harness.h"

namespace {

using Input = std::vector<uint8_t>;

constexpr size_t kInputBytesMax = 4096;
constexpr size_t kPoolMax = 512;

millrace::fuzz::Entry g_entry = nullptr;
const Input* g_running = nullptr;
uint64_t g_number = 0;

/// Only what may be called while a signal is handled, but for printf: the process ends anyway.
void tell_and_end(int signal) {
    std::fprintf(stderr, "input %llu, %zu bytes:\n", static_cast<unsigned long long>(g_number),
                 g_running->size());
    for (const uint8_t byte : *g_running)
        std::fprintf(stderr, "%02x", byte);
    std::fprintf(stderr, "\n");
    std::signal(signal, SIG_DFL);
    std::raise(signal);
}

void run(const Input& input) {
    g_running = &input;
    g_number += 1;
    g_entry(input.data(), input.size());
}

/// One to four edits: a byte, a number at an edge, a piece gone, doubled, or taken from `other`.
Input changed(millrace::Rng& rng, Input input, const Input& other) {
    static constexpr int64_t kEdges[] = {0, 1, -1, 127, 128, 255, 32767, 65536, INT32_MAX, INT64_MAX};
    for (uint64_t edits = 1 + rng.below(4); edits > 0; --edits) {
        if (input.empty()) input.push_back(0);
        const size_t at = rng.below(input.size());
        const size_t length = std::min(input.size() - at, size_t{1} + rng.below(16));
        const auto begin = input.begin() + static_cast<std::ptrdiff_t>(at);
        const auto end = begin + static_cast<std::ptrdiff_t>(length);
        switch (rng.below(5)) {
            case 0: input[at] ^= static_cast<uint8_t>(1U << rng.below(8)); break;
            case 1: {
                const int64_t edge = kEdges[rng.below(std::size(kEdges))];
                for (size_t i = 0; i < length && i < 8; ++i)
                    input[at + i] = static_cast<uint8_t>(edge >> (8 * (std::min<size_t>(length, 8) - 1 - i)));
                break;
            }
            case 2: input.erase(begin, end); break;
            case 3: {
                const Input piece(begin, end);
                input.insert(begin, piece.begin(), piece.end());
                break;
            }
            default:
                if (!other.empty()) {
                    const size_t from = rng.below(other.size());
                    const size_t taken = std::min(length, other.size() - from);
                    std::copy_n(other.begin() + static_cast<std::ptrdiff_t>(from), taken, begin);
                }
        }
    }
    input.resize(std::min(input.size(), kInputBytesMax));
    return input;
}

Input random_bytes(millrace::Rng& rng) {
    Input input(rng.below(256));
    for (uint8_t& byte : input)
        byte = static_cast<uint8_t>(rng.below(256));
    return input;
}

}  // namespace

int main(int argc, char** argv) {
    uint64_t seed = 0;
    uint64_t inputs = 0;
    const auto number = [&](int at, uint64_t& value) {
        return at < argc &&
               std::from_chars(argv[at], argv[at] + std::strlen(argv[at]), value).ec == std::errc();
    };
    if (!number(2, seed) || !number(3, inputs) || !millrace::fuzz::harnesses().contains(argv[1])) {
        std::fprintf(stderr, "usage: %s HARNESS SEED INPUTS [CORPUS]\n", argv[0]);
        return 2;
    }
    millrace::start_verifying();
    g_entry = millrace::fuzz::harnesses().at(argv[1]);
    for (const int signal : {SIGABRT, SIGSEGV, SIGFPE, SIGILL, SIGBUS})
        std::signal(signal, tell_and_end);

    std::vector<Input> pool;
    if (argc > 4 && std::filesystem::is_directory(argv[4])) {
        std::vector<std::filesystem::path> files(std::filesystem::directory_iterator(argv[4]), {});
        std::sort(files.begin(), files.end());
        for (const auto& path : files) {
            std::ifstream file(path, std::ios::binary);
            pool.emplace_back(std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>());
            run(pool.back());
        }
    }
    millrace::Rng rng(seed);
    pool.push_back(random_bytes(rng));
    for (uint64_t i = 0; i < inputs; ++i) {
        Input input = rng.below(8) == 0 ? random_bytes(rng)
                                        : changed(rng, pool[rng.below(pool.size())], pool[rng.below(pool.size())]);
        run(input);
        if (pool.size() < kPoolMax)
            pool.push_back(std::move(input));
        else if (rng.below(16) == 0)
            pool[rng.below(pool.size())] = std::move(input);
    }
    std::printf("%llu inputs of seed %llu\n", static_cast<unsigned long long>(g_number),
                static_cast<unsigned long long>(seed));
    return 0;
}
