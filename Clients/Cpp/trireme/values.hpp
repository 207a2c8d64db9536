// Bytes, positions and errors. It is a part of trireme.hpp.
#pragma once

#include <poll.h>
#include <signal.h>
#include <trireme.h>

#include <algorithm>
#include <chrono>
#include <compare>
#include <concepts>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <memory>
#include <optional>
#include <ranges>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>
#include <vector>

// Files with and without exceptions may be linked into one program, and must not share their inline functions.
#if __cpp_exceptions
#define TRIREME_NAMESPACE trireme
#else
#define TRIREME_NAMESPACE trireme::inline without_exceptions
#endif

namespace TRIREME_NAMESPACE {

using bytes = std::span<const std::byte>;
using position = trireme_position;
using timeout = std::chrono::milliseconds;
// Any negative timeout means this too, so clamp the time that is left until a deadline at zero.
inline constexpr timeout forever{-1};

// A value without padding, so that its bytes are the same at every replica. It must hold no pointer, which only you can know.
template <class T>
concept plain = std::has_unique_object_representations_v<T> && !std::is_pointer_v<T> && !std::ranges::range<T>;
// Such as an array, a vector or a span. Its elements count, and never its address.
template <class R>
concept plain_list = std::ranges::contiguous_range<const R> && !std::is_convertible_v<const R &, std::string_view> &&
                     std::has_unique_object_representations_v<std::ranges::range_value_t<R>> &&
                     !std::is_pointer_v<std::ranges::range_value_t<R>> && !std::ranges::view<std::ranges::range_value_t<R>>;
template <class T>
concept has_bytes = (plain<T> || plain_list<T> || std::is_convertible_v<const T &, std::string_view>) && !std::same_as<T, bytes>;

template <plain T> bytes bytes_of(const T &value) { return std::as_bytes(std::span(&value, 1)); }
template <plain_list R> bytes bytes_of(const R &list) { return std::as_bytes(std::span(std::ranges::data(list), std::ranges::size(list))); }
inline bytes bytes_of(std::string_view text) { return std::as_bytes(std::span(text)); }
// All of a field such as char[8], with its zeros.
template <size_t N> bytes field_of(const char (&field)[N]) { return std::as_bytes(std::span(field)); }

#define TRIREME_UNCLEAR_ARRAY "a char array ends at its first zero: pass trireme::field_of(array) for all its bytes, or a std::string_view"
namespace detail {
#if defined(__OPTIMIZE__) && __has_attribute(warning) && !defined(__SANITIZE_ADDRESS__)
[[gnu::warning(TRIREME_UNCLEAR_ARRAY), gnu::noinline]] inline void unclear_array() { asm(""); }
#else
inline void unclear_array() {}
#endif
inline bytes up_to_zero(const char *array, size_t most) { return std::as_bytes(std::span(array, strnlen(array, most))); }
}  // namespace detail
// A literal and a constant field have the same type. Only an optimizing compiler can tell them apart.
template <size_t N> [[gnu::always_inline]] inline bytes bytes_of(const char (&array)[N]) {
    if (char last = array[N - 1]; !__builtin_constant_p(last)) detail::unclear_array();
    return detail::up_to_zero(array, N);
}
template <size_t N> [[deprecated(TRIREME_UNCLEAR_ARRAY)]] bytes bytes_of(char (&array)[N]) { return detail::up_to_zero(array, N); }
// The warning has to point into the caller's file, since compilers are silent about an installed header.
#define TRIREME_TAKES_ARRAYS(call) \
    template <size_t N> [[gnu::always_inline]] void call(const char (&array)[N]) { call(bytes_of(array)); } \
    template <size_t N> [[deprecated(TRIREME_UNCLEAR_ARRAY)]] void call(char (&array)[N]) { call(detail::up_to_zero(array, N)); }

inline std::string_view text_of(bytes data) { return {reinterpret_cast<const char *>(data.data()), data.size()}; }
// Empty unless the bytes have the value's size.
template <class T> requires plain<T> || (plain_list<T> && std::is_aggregate_v<T>)
std::optional<T> value_of(bytes data) {
    if (data.size() != sizeof(T)) return std::nullopt;
    T value;
    std::memcpy(&value, data.data(), sizeof value);
    return value;
}

// Later releases may add codes.
enum class errc : int {
    invalid_argument = TRIREME_INVALID_ARGUMENT, invalid_configuration, data_directory, locked, wrong_cluster, damaged_log, disk_full,
    storage, network, unsupported_machine, unsupported_version, state_machine, unavailable, overloaded, command_too_large,
    unattainable_durability, stopped, not_submitted, outcome_unknown, expired, session_ended, too_many_sessions, reply_dropped,
    number_retired, trimmed, internal, unauthenticated, not_permitted, conflict
};
static_assert(static_cast<int>(errc::conflict) == TRIREME_CONFLICT);

class error : public std::runtime_error {
public:
    error(errc kind, const char *sentence) : std::runtime_error(sentence), code_(kind) {}
    errc code() const noexcept { return code_; }
    // Of a command. Otherwise it had no effect.
    bool may_have_executed() const noexcept { return code_ == errc::outcome_unknown || code_ == errc::reply_dropped; }

private:
    errc code_;
};
// The request was not executed.
struct refused : error { using error::error; };
// The command may have been executed.
struct outcome_unknown : error { using error::error; };

#if __cpp_exceptions
// Runs one call, and returns its error, if there is one.
template <class Call> [[nodiscard]] std::optional<error> attempt(Call &&call) try {
    call();
    return std::nullopt;
} catch (const error &thrown) {
    return thrown;
}
namespace detail {
// A throw in place would keep compilers from inlining the calls that run for each command.
template <class Error> [[noreturn, gnu::cold, gnu::noinline]] void raise(int code, const char *sentence) { throw Error(errc{code}, sentence); }
constexpr bool has_failed() { return false; }
}  // namespace detail
#else
namespace detail {
inline thread_local std::optional<error> *first_error = nullptr;
template <class Error> [[gnu::cold, gnu::noinline]] void raise(int code, const char *sentence) {
    if (!first_error) std::fprintf(stderr, "trireme: %s (trireme::attempt would return this error)\n", sentence), std::abort();
    // A loop that goes on after an error would never end.
    static thread_local int later_errors = 0;
    later_errors = *first_error ? later_errors + 1 : 0;
    if (later_errors == 100) std::fprintf(stderr, "trireme: %s (give each call a trireme::attempt of its own)\n", (*first_error)->what()), std::abort();
    if (!*first_error) first_error->emplace(errc{code}, sentence);
}
inline bool has_failed() { return first_error && *first_error; }
}  // namespace detail
// Without exceptions, a call that fails in here returns an empty value. One that fails anywhere else aborts the process.
template <class Call> [[nodiscard]] std::optional<error> attempt(Call &&call) {
    std::optional<error> found;
    auto *outer = std::exchange(detail::first_error, &found);
    call();
    detail::first_error = outer;
    return found;
}
#endif

namespace detail {

// It is not zeroed, since only a call that fails writes it.
struct failure {
    trireme_error raw;
    failure() { raw.size = sizeof raw; }
    template <class Error = error> void raise() const { detail::raise<Error>(raw.code, raw.message); }
};
template <class Call, class... Arguments> [[gnu::always_inline]] inline void check(Call call, Arguments... arguments) {
    failure why;
    if (call(arguments..., &why.raw)) [[unlikely]] why.raise();
}
template <class Struct> Struct sized() {
    Struct value{};
    value.size = sizeof value;
    return value;
}
template <auto Free> struct freeing { void operator()(auto *handle) const noexcept { Free(handle); } };
inline const char *or_null(const std::string &text) { return text.empty() ? nullptr : text.c_str(); }
inline int32_t milliseconds(timeout limit) { return static_cast<int32_t>(std::clamp<timeout::rep>(limit.count(), -1, INT32_MAX)); }
inline bytes view(const void *data, size_t length) { return {static_cast<const std::byte *>(data), length}; }

// For the calls that fill a buffer, and tell the length that they need.
template <class Call, class... Arguments> std::string text(Call call, Arguments... arguments) {
    for (std::string result(4096, '\0');;) {
        failure why;
        size_t length = 0;
        int code = call(arguments..., result.data(), result.size(), &length, &why.raw);
        if (code && length < result.size()) return why.raise(), std::string();
        result.resize(code ? 2 * length : length);
        if (!code) return result;
    }
}

// For the calls that fill a list, none of which has more elements.
template <class Struct> std::vector<Struct> list(auto call) {
    std::vector<Struct> all(256, sized<Struct>());
    size_t count = 0;
    check(call, all.data(), all.size(), &count);
    all.resize(std::min(count, all.size()));
    return all;
}

// Drops the line while nobody reads stderr, since the caller serves clients.
inline void report_thrown(const char *callback, const char *separator, const char *what) noexcept {
    pollfd output{2, POLLOUT, 0};
    if (::poll(&output, 1, 0) == 1) std::fprintf(stderr, "trireme: %s has thrown%s%.2000s\n", callback, separator, what);
}
// No exception may cross into the library. Returns whether the body has ended normally.
template <auto report = report_thrown, class Body> bool guarded(const char *callback, Body &&body) noexcept {
#if __cpp_exceptions
    try {
        body();
        return true;
    } catch (const std::exception &thrown) {
        report(callback, ": ", thrown.what());
    } catch (...) {
        report(callback, " ", "something that is no std::exception");
    }
    return false;
#else
    auto found = attempt(body);
    if (found) report(callback, ": ", found->what());
    return !found;
#endif
}
// The state may be half changed, so no reply and no snapshot may leave this process.
template <class Body> void or_abort(const char *callback, Body &&body) noexcept {
    if (!guarded(callback, body)) [[unlikely]] std::abort();
}
inline void fail_for_thrown(const char *callback, const char *separator, const char *what) noexcept {
    char why[1000];
    std::snprintf(why, sizeof why, "%s has thrown%s%s", callback, separator, what);
    trireme_fail(0, why);
}
template <class Machine> struct adapter;

}  // namespace detail

inline std::string to_string(const position &place) {
    char text[TRIREME_POSITION_TEXT] = "";
    detail::check(trireme_position_format, &place, +text, sizeof text);
    return text;
}
inline position parse_position(const std::string &text) {
    position place{};
    detail::check(trireme_position_parse, text.c_str(), &place);
    return place;
}
// As a cluster file has it.
inline std::string to_string(trireme_cluster id) {
    char text[33];
    std::snprintf(text, sizeof text, "%016llx%016llx", static_cast<unsigned long long>(id.high), static_cast<unsigned long long>(id.low));
    return text;
}

}  // namespace trireme

// Positions of one cluster are ordered. These are templates, so that a program's own operators come first.
template <std::same_as<trireme_position> P> std::weak_ordering operator<=>(const P &a, const P &b) { return trireme_position_compare(&a, &b) <=> 0; }
template <std::same_as<trireme_position> P> bool operator==(const P &a, const P &b) { return trireme_position_compare(&a, &b) == 0; }
