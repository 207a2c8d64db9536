// Trireme for C++20: owning types, spans and exceptions around trireme.h, whose rules hold. The manual is docs/coding/cpp-and-rust.md.
// Each owning type has native(), for the calls that this header does not wrap.
#ifndef TRIREME_HPP
#define TRIREME_HPP

#include <poll.h>
#include <signal.h>
#include <trireme.h>

#include <algorithm>
#include <chrono>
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
#include <type_traits>
#include <utility>
#include <vector>

namespace trireme {

// ---- Bytes and errors ----

using bytes = std::span<const std::byte>;
using position = trireme_position;
using timeout = std::chrono::milliseconds;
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

private:
    errc code_;
};
// The request was not executed.
struct refused : error { using error::error; };
// The command may have been executed.
struct outcome_unknown : error { using error::error; };

namespace detail {

// A throw in place would keep compilers from inlining the calls that run for each command.
template <class Error> [[noreturn, gnu::cold, gnu::noinline]] void raise(int code, const char *sentence) { throw Error(errc{code}, sentence); }

// It is not zeroed, since only a call that fails writes it.
struct failure {
    trireme_error raw;
    failure() { raw.size = sizeof raw; }
    template <class Error = error> [[noreturn]] void raise() const { detail::raise<Error>(raw.code, raw.message); }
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
        if (code && length < result.size()) why.raise();
        result.resize(code ? 2 * length : length);
        if (!code) return result;
    }
}

// Drops the line while nobody reads stderr, since the caller serves clients.
inline void report_thrown(const char *callback, const char *separator, const char *what) noexcept {
    pollfd output{2, POLLOUT, 0};
    if (::poll(&output, 1, 0) == 1) std::fprintf(stderr, "trireme: %s has thrown%s%.2000s\n", callback, separator, what);
}
// No exception may cross into the library. Returns whether the body has ended normally.
template <class Body> bool guarded(const char *callback, Body &&body) noexcept {
    try {
        body();
        return true;
    } catch (const std::exception &thrown) {
        report_thrown(callback, ": ", thrown.what());
    } catch (...) {
        report_thrown(callback, " ", "something that is no std::exception");
    }
    return false;
}
// The state may be half changed, so no reply and no snapshot may leave this process.
template <class Body> void or_abort(const char *callback, Body &&body) noexcept {
    if (!guarded(callback, body)) [[unlikely]] std::abort();
}
template <class Machine> struct adapter;

}  // namespace detail

inline std::string to_string(const position &place) {
    char text[TRIREME_POSITION_TEXT];
    detail::check(trireme_position_format, &place, +text, sizeof text);
    return text;
}
inline position parse_position(const std::string &text) {
    position place;
    detail::check(trireme_position_parse, text.c_str(), &place);
    return place;
}
// As a cluster file has it.
inline std::string to_string(trireme_cluster id) {
    char text[33];
    std::snprintf(text, sizeof text, "%016llx%016llx", static_cast<unsigned long long>(id.high), static_cast<unsigned long long>(id.low));
    return text;
}

// ---- The state machine ----

// What a command and a query share. It is valid during one call.
class request {
public:
    request(const request &) = delete;
    request &operator=(const request &) = delete;

    // Once at most. Without it the reply is empty.
    [[gnu::always_inline]] void reply(bytes data) {
        if (has_replied_) [[unlikely]] detail::raise<error>(TRIREME_INVALID_ARGUMENT, "this request has a reply already; it takes one at most");
        if (wants_reply_) detail::check(trireme_reply, effects_, index_, static_cast<const void *>(data.data()), data.size());
        has_replied_ = true;
    }
    template <plain T> void reply(T value) { reply(bytes_of(value)); }
    template <has_bytes T> requires(!plain<T>) void reply(const T &value) { reply(bytes_of(value)); }

    uint64_t slot() const { return batch_->slot; }
    uint64_t time_us() const { return batch_->time_us; }
    uint32_t version() const { return batch_->version; }

protected:
    template <class> friend struct detail::adapter;
    request(const trireme_batch *batch, trireme_effects *effects, uint32_t index, bool wants_reply)
        : batch_(batch), effects_(effects), index_(index), wants_reply_(wants_reply) {}
    // A gap would make the library copy all later replies.
    void finish() { if (!has_replied_) reply(bytes{}); }

    const trireme_batch *batch_;
    trireme_effects *effects_;
    uint32_t index_;
    bool wants_reply_, has_replied_ = false;
};

class command : public request {
public:
    void emit(bytes event) { detail::check(trireme_emit, effects_, index_, static_cast<const void *>(event.data()), event.size()); }
    template <has_bytes T> void emit(const T &event) { emit(bytes_of(event)); }
    // 0 for a command without a session.
    uint64_t session() const { return batch_->sessions ? batch_->sessions[index_] : 0; }
    uint32_t index_in_slot() const { return batch_->indexes ? batch_->indexes[index_] : batch_->first_index + index_; }

private:
    using request::request;
};

class query : public request {
public:
    // The answer changes at this time without a command, as when a lease ends.
    void expires_at(uint64_t when_us) { detail::check(trireme_answers_expire, effects_, when_us); }

private:
    using request::request;
};

// A place between two batches, where a timer fires or a session ends.
class moment : public trireme_moment {
public:
    moment(const trireme_moment &place, trireme_effects *effects) : trireme_moment(place), effects_(effects) {}
    void emit(bytes event) { detail::check(trireme_emit, effects_, 0u, static_cast<const void *>(event.data()), event.size()); }
    template <has_bytes T> void emit(const T &event) { emit(bytes_of(event)); }

private:
    trireme_effects *effects_;
};

class snapshot_writer {
public:
    snapshot_writer(trireme_writer *writer, uint32_t version) : writer_(writer), version_(version) {}
    void write(bytes data) { detail::check(trireme_write, writer_, static_cast<const void *>(data.data()), data.size()); }
    template <has_bytes T> void write(const T &value) { write(bytes_of(value)); }
    uint32_t version() const { return version_; }

private:
    trireme_writer *writer_;
    uint32_t version_;
};

namespace detail {
template <class T> T &any();
// The name finds a member with another signature, which then does not compile. The call finds templates and overloads.
#define TRIREME_OPTIONAL(name, ...) \
    template <class M> concept has_##name = requires { &M::name; } || requires(M state) { state.name(__VA_ARGS__); }
TRIREME_OPTIONAL(snapshot_piece, size_t{}, any<snapshot_writer>());
TRIREME_OPTIONAL(snapshot_end, );
TRIREME_OPTIONAL(snapshot_backlog, );
TRIREME_OPTIONAL(restore_piece, any<const trireme_piece>());
TRIREME_OPTIONAL(next_timer, );
TRIREME_OPTIONAL(fire, any<moment>());
TRIREME_OPTIONAL(session_ended, uint64_t{}, true, any<moment>());
TRIREME_OPTIONAL(answer, bytes{}, any<query>());
TRIREME_OPTIONAL(route, bytes{}, true);
#undef TRIREME_OPTIONAL
}  // namespace detail

// The state, the replies and the events may depend only on the state and the arguments. A machine may also have:
//   static constexpr uint32_t newest_version
//   void answer(bytes, query &) const
//   std::optional<uint64_t> next_timer() const, with void fire(moment &)
//   void session_ended(uint64_t session, bool has_expired, moment &)
//   static uint64_t route(bytes, bool is_query)
//   bool snapshot_piece(size_t budget, snapshot_writer &), which follows `snapshot` until it returns true, and void snapshot_end()
//   size_t snapshot_backlog() const
//   size_t restore_piece(const trireme_piece &), which returns the bytes that it has taken, in the place of `restore`
template <class M>
concept state_machine = requires(M state, const M constant, bytes data, command &context, snapshot_writer &writer) {
    state.apply(data, context);
    state.snapshot(writer);
    { constant.digest() } -> std::convertible_to<uint64_t>;
} && (requires(M state, bytes data) { state.restore(data, uint32_t{}); } || detail::has_restore_piece<M>);

// Which state is to be made.
struct place { uint32_t shard, partition; };

struct options {
    std::string cluster_file{};  // Its path,
    std::string cluster_json{};  // or its text.
    uint32_t id = 0;
    std::string directory{};
    bool format = false, join = false;
    // Any thread may call these two. They must not call or destroy the replica.
    std::function<void(uint32_t level, std::string_view line)> log{};
    std::function<void(const error &)> on_failure{};
    uint64_t event_bytes = 0, command_bytes = 0, hold_bytes = 0;
    uint64_t maximum_sessions = 0, session_reply_bytes = 0, session_kept_mebibytes = 0;
};

namespace detail {

// The `user` of all callbacks.
struct hooks {
    options settings;
    std::function<void *(place)> make{};
    std::function<bool(const trireme_survival &)> accepts_loss{};
    trireme_machine machine{};

    trireme_options native() {
        auto raw = sized<trireme_options>();
        raw.id = settings.id;
        raw.cluster_file = or_null(settings.cluster_file);
        raw.cluster_json = or_null(settings.cluster_json);
        raw.directory = settings.directory.c_str();
        raw.machine = make ? &machine : nullptr;
        raw.user = this;
        raw.flags = (settings.format ? uint32_t{TRIREME_FORMAT} : 0) | (settings.join ? uint32_t{TRIREME_JOIN} : 0);
        if (settings.log) raw.log = [](void *user, uint32_t level, const char *line) {
            guarded("log", [&] { static_cast<hooks *>(user)->settings.log(level, line); });
        };
        if (settings.on_failure) raw.failed = [](void *user, const trireme_error *why) {
            guarded("on_failure", [&] { static_cast<hooks *>(user)->settings.on_failure(error(errc{why->code}, why->message)); });
        };
        raw.event_bytes = settings.event_bytes;
        raw.command_bytes = settings.command_bytes;
        raw.hold_bytes = settings.hold_bytes;
        raw.maximum_sessions = settings.maximum_sessions;
        raw.session_reply_bytes = settings.session_reply_bytes;
        raw.session_kept_mebibytes = settings.session_kept_mebibytes;
        return raw;
    }
};

template <class M> struct adapter {
    struct box {
        M state;
        uint32_t snapshot_version = 0;
    };
    static M &of(void *state) { return static_cast<box *>(state)->state; }
    static const M &of(const void *state) { return static_cast<const box *>(state)->state; }

    static void apply(void *state, const trireme_batch *batch, trireme_effects *effects) noexcept {
        or_abort("apply", [machine = &of(state), own = *batch, batch, effects] {
            for (uint32_t i = 0; i < own.count; i++) {
                command context(batch, effects, i, own.wants_replies);
                machine->apply(view(own.commands[i].data, own.commands[i].length), context);
                context.finish();
            }
        });
    }
    // A query changes nothing, so an exception only refuses it.
    static void answer(const void *state, const trireme_batch *batch, trireme_effects *effects) noexcept {
        for (uint32_t i = 0; i < batch->count; i++) {
            query context(batch, effects, i, true);
            bool is_answered = guarded("answer", [&] {
                of(state).answer(view(batch->commands[i].data, batch->commands[i].length), context);
                context.finish();
            });
            if (!is_answered && !context.has_replied_) trireme_refuse_read(effects, i, nullptr);
        }
    }

    static void add_snapshots(trireme_machine &c) {
        constexpr bool has_pieces = has_snapshot_piece<M>;
        c.snapshot = [](void *state, uint32_t version, trireme_writer *raw) {
            snapshot_writer writer(raw, static_cast<box *>(state)->snapshot_version = version);
            return !guarded("snapshot", [&] { of(state).snapshot(writer); }) ? 1 : has_pieces ? TRIREME_MORE : 0;
        };
        if constexpr (has_pieces) c.snapshot_piece = [](void *state, size_t budget, trireme_writer *raw) {
            snapshot_writer writer(raw, static_cast<box *>(state)->snapshot_version);
            int result = 1;
            guarded("snapshot_piece", [&] { result = of(state).snapshot_piece(budget, writer) ? 0 : TRIREME_MORE; });
            return result;
        };
        if constexpr (has_snapshot_end<M>) c.snapshot_end = [](void *state) {
            or_abort("snapshot_end", [&] { of(state).snapshot_end(); });
        };
        if constexpr (has_snapshot_backlog<M>) c.snapshot_backlog = [](const void *state) {
            size_t backlog = 0;
            or_abort("snapshot_backlog", [&] { backlog = of(state).snapshot_backlog(); });
            return backlog;
        };
        if constexpr (has_restore_piece<M>) {
            c.restore_piece = [](void *state, const trireme_piece *piece, size_t *used) {
                return guarded("restore_piece", [&] { *used = of(state).restore_piece(*piece); }) ? 0 : 1;
            };
        } else {
            c.restore = [](void *state, uint32_t version, const void *data, size_t length) {
                return guarded("restore", [&] { of(state).restore(view(data, length), version); }) ? 0 : 1;
            };
        }
    }

    static void add_moments(trireme_machine &c) {
        if constexpr (has_next_timer<M> || has_fire<M>) {
            c.next_timer = [](const void *state) {
                std::optional<uint64_t> due;
                or_abort("next_timer", [&] { due = of(state).next_timer(); });
                return due.value_or(TRIREME_NEVER);
            };
            c.fire = [](void *state, const trireme_moment *at, trireme_effects *effects) {
                moment context(*at, effects);
                or_abort("fire", [&] { of(state).fire(context); });
            };
        }
        if constexpr (has_session_ended<M>) {
            c.session_ended = [](void *state, uint64_t session, uint32_t reason, const trireme_moment *at, trireme_effects *effects) {
                moment context(*at, effects);
                or_abort("session_ended", [&] { of(state).session_ended(session, reason == TRIREME_SESSION_EXPIRED, context); });
            };
        }
    }

    static trireme_machine callbacks() {
        auto c = sized<trireme_machine>();
        if constexpr (requires { M::newest_version; }) c.newest_version = M::newest_version;
        c.create_in_shard = [](void *user, uint32_t shard, uint32_t partition) {
            void *state = nullptr;
            guarded("making the state machine", [&] { state = static_cast<hooks *>(user)->make({shard, partition}); });
            return state;
        };
        c.destroy = [](void *state) { guarded("the state machine's destructor", [&] { delete static_cast<box *>(state); }); };
        c.apply = apply;
        c.digest = [](const void *state) {
            uint64_t digest = 0;
            or_abort("digest", [&] { digest = of(state).digest(); });
            return digest;
        };
        if constexpr (has_answer<M>) c.query = answer;
        if constexpr (has_route<M>) c.route = [](void *, const trireme_bytes *all, uint32_t count, uint32_t are_queries, uint64_t *keys) {
            // The highest key would mean all partitions.
            or_abort("route", [&] {
                for (uint32_t i = 0; i < count; i++)
                    keys[i] = std::min<uint64_t>(M::route(view(all[i].data, all[i].length), are_queries != 0), TRIREME_ALL_PARTITIONS - 1);
            });
        };
        add_snapshots(c);
        add_moments(c);
        return c;
    }
};

template <class Make> std::unique_ptr<hooks> hooks_for(options settings, Make make) {
    using M = std::invoke_result_t<Make &, place>;
    static_assert(state_machine<M>, "a state machine needs apply, snapshot, restore and digest");
    auto result = std::make_unique<hooks>(hooks{std::move(settings)});
    result->make = [shared = std::make_shared<Make>(std::move(make))](place where) -> void * {
        return new typename adapter<M>::box{(*shared)(where)};
    };
    result->machine = adapter<M>::callbacks();
    return result;
}

}  // namespace detail

// Makes each state with its default constructor.
template <state_machine M> inline constexpr auto make = [](place) { return M{}; };

// ---- A client. One thread at a time; only wake() may come from another one meanwhile. ----

struct completion : trireme_completion {
    // The reply or the entry, until the next poll. Throws `refused` or `outcome_unknown` where there is none.
    bytes value() const {
        if (code == TRIREME_OK) [[likely]] return detail::view(data, length);
        if (kind == TRIREME_UNKNOWN) detail::raise<outcome_unknown>(code, static_cast<const char *>(data));
        detail::raise<refused>(code, static_cast<const char *>(data));
    }
    // More completions with this tag follow.
    bool is_entry() const { return kind == TRIREME_ENTRY; }
};

// Zero and empty mean the default.
struct connect_options {
    std::string addresses{};
    bool by_key = false;  // Needed for a cluster with shards.
    std::string user{}, secret{};
    bool tls = false;
    std::string tls_authority{}, tls_certificate{}, tls_private_key{};
    bool one_session = false;
    bool fail_fast = false;  // A shard that is down and has no room refuses requests, so that they do not hold up those of other shards.
    uint32_t outstanding = 0, session_idle_ms = 0, silence_timeout_ms = 0, timeout_ms = 0;

    trireme_connect_options native() const {
        auto raw = detail::sized<trireme_connect_options>();
        raw.outstanding = outstanding;
        raw.addresses = detail::or_null(addresses);
        raw.user = detail::or_null(user);
        raw.secret = detail::or_null(secret);
        raw.tls_authority = detail::or_null(tls_authority);
        raw.tls_certificate = detail::or_null(tls_certificate);
        raw.tls_private_key = detail::or_null(tls_private_key);
        raw.flags = (tls ? uint32_t{TRIREME_TLS} : 0) | (one_session ? uint32_t{TRIREME_ONE_SESSION} : 0) | (by_key ? uint32_t{TRIREME_BY_KEY} : 0);
        if (fail_fast) raw.flags |= TRIREME_FAIL_FAST;
        raw.session_idle_ms = session_idle_ms;
        raw.silence_timeout_ms = silence_timeout_ms;
        raw.timeout_ms = timeout_ms;
        return raw;
    }
};

struct command_terms {
    std::optional<bytes> key{};              // In a cluster with shards.
    std::chrono::microseconds deadline{0};  // Not 0: the command is not executed later than so long from now.
};
struct read_terms {
    std::optional<bytes> key{};
    bool is_local = false;                // Any state will do.
    std::optional<position> at_least{};  // The state must have this position. Without either, the read is linearizable.
};
struct feed_terms {
    uint32_t from = TRIREME_FROM_FIRST;
    std::optional<position> after{};
    std::string cursor{};  // With by_key, in the place of `after`.
    uint32_t feed = TRIREME_EVENTS;
};

class client {
public:
    // A client over TCP. Each of its commands executes once. Poll it even while it is idle.
    explicit client(const connect_options &settings, timeout limit = std::chrono::seconds(10)) : client(connected(settings, limit)) {}
    // Takes over a client of trireme.h.
    explicit client(trireme_client *owned) : handle_(owned), completions_(512) { completions_[0].size = sizeof(completion); }

    // These two never wait. They return false while there is no room: poll, and try again.
    [[nodiscard]] bool submit(bytes data, uint64_t tag, const command_terms &terms = {}) {
        auto raw = command_of(data, tag, terms.deadline);
        return send(trireme_submit, trireme_submit_by_key, raw, terms.key);
    }
    [[nodiscard]] bool read(bytes data, uint64_t tag, const read_terms &terms = {}) {
        uint32_t strength = terms.at_least ? TRIREME_AT_LEAST : terms.is_local ? TRIREME_LOCAL : TRIREME_LINEARIZABLE;
        trireme_query raw{sizeof raw, strength, data.data(), data.size(), tag, terms.at_least.value_or(position{})};
        return send(trireme_read, trireme_read_by_key, raw, terms.key);
    }
    // Commands of `length` bytes each, whose tags count up. Returns how many it has taken.
    [[nodiscard]] size_t submit_packed(bytes all, size_t length, uint64_t first_tag) {
        if (!length || all.size() % length) throw error(errc::invalid_argument, "the bytes are no whole number of commands of that length");
        auto first = command_of(bytes(all.data(), length), first_tag, {});
        detail::failure why;
        size_t taken = 0;
        int code = trireme_submit_packed(native(), &first, all.size() / length, &taken, &why.raw);
        // The next call reports the error of the first command that is left.
        if (code && code != TRIREME_OVERLOADED && !taken) why.raise<refused>();
        return taken;
    }

    void subscribe(uint64_t tag, const feed_terms &terms = {}) {
        auto raw = detail::sized<trireme_subscription>();
        raw.feed = terms.feed;
        raw.from = terms.after ? uint32_t{TRIREME_FROM_AFTER} : terms.from;
        raw.tag = tag;
        raw.position = terms.after.value_or(position{});
        raw.cursor = detail::or_null(terms.cursor);
        detail::check(trireme_subscribe, native(), &raw);
    }
    void unsubscribe(uint64_t tag) { detail::check(trireme_unsubscribe, native(), tag); }
    void abandon_read(uint64_t tag) { detail::check(trireme_abandon_read, native(), tag); }
    // With by_key: a subscription's place after the entries that were polled.
    std::string cursor(uint64_t tag) { return detail::text(trireme_get_cursor, native(), tag); }

    // The completions and their bytes last until the next poll.
    std::span<const completion> poll(timeout limit = forever) {
        size_t count = 0;
        detail::check(trireme_poll, native(), completions_.data(), completions_.size(), detail::milliseconds(limit), &count);
        return {completions_.data(), count};
    }
    // These two wait for the reply, which lasts until the next poll. Nothing else may be outstanding.
    bytes execute(bytes data, const command_terms &terms = {}) { return alone([&] { return submit(data, 0, terms); }); }
    bytes ask(bytes data, const read_terms &terms = {}) { return alone([&] { return read(data, 0, terms); }); }

    int descriptor() {
        int result;
        detail::check(trireme_descriptor, native(), &result);
        return result;
    }
    void wake() { detail::check(trireme_wake, native()); }
    // Waits for outstanding requests, and ends the session. The destructor does neither.
    void close(timeout limit = std::chrono::seconds(1)) { detail::check(trireme_close, native(), detail::milliseconds(limit)); }
    trireme_client *native() const noexcept { return handle_.get(); }

private:
    static trireme_client *connected(const connect_options &settings, timeout limit) {
        auto raw = settings.native();
        trireme_client *result;
        detail::check(trireme_connect, &raw, detail::milliseconds(limit), &result);
        return result;
    }
    static trireme_command command_of(bytes data, uint64_t tag, std::chrono::microseconds deadline) {
        auto raw = detail::sized<trireme_command>();
        raw.data = data.data();
        raw.length = data.size();
        raw.tag = tag;
        raw.deadline_us = deadline.count() < 0 ? 1 : static_cast<uint64_t>(deadline.count());
        return raw;
    }
    bool send(auto without_key, auto with_key, const auto &raw, std::optional<bytes> key) {
        detail::failure why;
        trireme_bytes raw_key{key ? key->data() : nullptr, key ? key->size() : 0};
        int code = key ? with_key(native(), &raw, &raw_key, 1, nullptr, &why.raw) : without_key(native(), &raw, 1, nullptr, &why.raw);
        if (code && code != TRIREME_OVERLOADED) why.raise<refused>();
        return !code;
    }
    bytes alone(auto try_to_send) {
        auto status = detail::sized<trireme_client_status>();
        detail::check(trireme_get_client_status, native(), &status);
        if (status.outstanding) throw error(errc::invalid_argument, "other requests are outstanding: use submit or read, and poll");
        while (!try_to_send()) poll(timeout(10));
        for (;;) if (auto done = poll(); !done.empty()) return done[0].value();
    }

    std::unique_ptr<trireme_client, detail::freeing<trireme_client_free>> handle_;
    std::vector<completion> completions_;
};

// ---- An agent: a client on the replica's own thread. ----

// One call of an agent. It has the fields of trireme_turn, and no function that waits.
class turn : public trireme_turn, private client {
public:
    explicit turn(trireme_client *borrowed) : trireme_turn{}, client(borrowed) {}
    turn(const turn &) = delete;
    turn &operator=(const turn &) = delete;
    using client::native;
    using client::read;
    using client::submit;
    using client::submit_packed;
    // Hands each completion that has arrived to `take`, which may submit.
    template <std::invocable<const completion &> Take> void collect(Take &&take) {
        while (!unread_.empty() || !(unread_ = poll(timeout(0))).empty()) take(std::exchange(unread_, unread_.subspan(1)).front());
    }

private:
    std::span<const completion> unread_{}; // They outlast an exception in `take`.
};

struct agent_options {
    int descriptor = -1; // Leads to a call whenever it is readable.
    uint32_t outstanding = 0, extra_copies = 0;
};

// Its destructor ends the agent, and waits for the last call.
class [[nodiscard]] agent {
public:
    // `work` must never block. If it throws, the agent ends. It is destroyed on the replica's thread, after its last call.
    template <std::invocable<turn &> Work> agent(trireme_replica *replica, const agent_options &settings, Work work) {
        auto state = std::make_unique<box<Work>>(std::move(work));
        auto raw = detail::sized<trireme_agent_options>();
        raw.flags = settings.descriptor < 0 ? 0 : uint32_t{TRIREME_WATCH};
        raw.work = box<Work>::call;
        raw.user = state.get();
        raw.descriptor = settings.descriptor;
        raw.outstanding = settings.outstanding;
        raw.extra_copies = settings.extra_copies;
        trireme_agent *started;
        detail::check(trireme_start_agent, replica, &raw, &started);
        static_cast<void>(state.release());
        handle_.reset(started);
    }
    // Asks for a call soon. Any thread.
    void wake() const { detail::check(trireme_wake_agent, native()); }
    trireme_agent *native() const noexcept { return handle_.get(); }

private:
    template <class Work> struct box {
        explicit box(Work given) : work(std::move(given)) {}
        static void call(void *user, trireme_client *borrowed, trireme_turn *raw) noexcept {
            auto *self = static_cast<box *>(user);
            const bool is_last = raw->is_last;
            bool has_returned = detail::guarded("an agent", [&] {
                if (!self->present) self->present.emplace(borrowed);
                static_cast<trireme_turn &>(*self->present) = *raw;
                self->work(*self->present);
                *raw = *self->present;
            });
            if (!has_returned) raw->stops = 1;
            if (is_last) delete self;
        }
        Work work;
        std::optional<turn> present{};
    };
    std::unique_ptr<trireme_agent, detail::freeing<trireme_agent_free>> handle_;
};

// ---- Replicas and hosts. Any thread. ----

struct backup_file {
    std::string path{}, key_file{};
    bool allow_stale = false;

    trireme_backup_file native() const {
        return {sizeof(trireme_backup_file), allow_stale ? uint32_t{TRIREME_ALLOW_STALE} : 0, path.c_str(), detail::or_null(key_file)};
    }
};

// A replica that somebody else owns: a `replica`, or a `host`.
class replica_view {
public:
    explicit replica_view(trireme_replica *handle) : handle_(handle) {}

    trireme_status status() const {
        auto result = detail::sized<trireme_status>();
        detail::check(trireme_get_status, native(), &result);
        return result;
    }
    std::string configuration() const { return detail::text(trireme_get_configuration, native()); }
    std::string metrics() const { return detail::text(trireme_get_metrics, native()); }
    // It does not retry. It may outlive the replica.
    client attach() const {
        trireme_client *result;
        detail::check(trireme_attach, native(), nullptr, &result);
        return client(result);
    }
    template <std::invocable<turn &> Work> agent start_agent(const agent_options &settings, Work work) const { return {native(), settings, std::move(work)}; }
    trireme_backup_summary backup(const backup_file &file, timeout limit = forever) const {
        auto raw = file.native();
        auto summary = detail::sized<trireme_backup_summary>();
        detail::check(trireme_backup, native(), &raw, detail::milliseconds(limit), &summary);
        return summary;
    }
    void resync(int32_t from = -1, timeout limit = forever) const { detail::check(trireme_resync, native(), from, detail::milliseconds(limit)); }
    trireme_replica *native() const noexcept { return handle_; }

protected:
    trireme_replica *handle_;
};

// Its destructor ends the replica, and waits until the state machine has returned. Call stop() first, to hand the order over.
class replica : public replica_view {
public:
    // `make` gets a `place`, and returns a state machine in its initial state.
    template <std::invocable<place> Make> replica(options settings, Make make) : replica(detail::hooks_for(std::move(settings), std::move(make))) {}
    static replica witness(options settings) { return replica(std::make_unique<detail::hooks>(detail::hooks{std::move(settings)})); }

    replica(replica &&other) noexcept : replica_view(nullptr) { swap(other); }
    replica &operator=(replica &&other) noexcept {
        replica(std::move(other)).swap(*this);
        return *this;
    }
    ~replica() { trireme_replica_free(handle_); }

    // These two return the port.
    uint16_t listen(const std::string &address, const std::string &advertised = {}) {
        uint16_t port;
        detail::check(trireme_listen, native(), address.c_str(), detail::or_null(advertised), &port);
        return port;
    }
    uint16_t serve_admin(const std::string &address = {}) {
        uint16_t port;
        detail::check(trireme_serve_admin, native(), detail::or_null(address), &port);
        return port;
    }
    void reload_access() { detail::check(trireme_reload_access, native()); }
    void stop(timeout limit = std::chrono::seconds(2)) { detail::check(trireme_stop, native(), static_cast<uint32_t>(detail::milliseconds(limit))); }

private:
    explicit replica(std::unique_ptr<detail::hooks> hooks) : replica_view(nullptr), hooks_(std::move(hooks)) {
        auto raw = hooks_->native();
        detail::check(trireme_open, &raw, &handle_);
    }
    void swap(replica &other) noexcept {
        std::swap(handle_, other.handle_);
        hooks_.swap(other.hooks_);
    }

    std::unique_ptr<detail::hooks> hooks_;
};

// A host with its shards. Several threads may call `make`, also later.
class host {
public:
    template <std::invocable<place> Make> host(options settings, Make make) : state_(std::make_unique<state>()) {
        state_->hooks = detail::hooks_for(std::move(settings), std::move(make));
        auto raw = state_->hooks->native();
        trireme_host *opened;
        detail::check(trireme_open_host, &raw, &opened);
        state_->handle.reset(opened);
    }

    replica_view shard(uint32_t id) const {
        trireme_replica *result;
        detail::check(trireme_host_replica, native(), id, &result);
        return replica_view(result);
    }
    // A client that needs a key for each request.
    client attach(const connect_options &settings = {}) const {
        auto raw = settings.native();
        trireme_client *result;
        detail::check(trireme_attach_host, native(), &raw, &result);
        return client(result);
    }
    uint16_t serve_admin(const std::string &address = {}) {
        uint16_t port;
        detail::check(trireme_serve_host_admin, native(), detail::or_null(address), &port);
        return port;
    }
    void reload_access() { detail::check(trireme_reload_host_access, native()); }
    void stop(timeout limit = std::chrono::seconds(2)) { detail::check(trireme_stop_host, native(), static_cast<uint32_t>(detail::milliseconds(limit))); }
    trireme_host *native() const noexcept { return state_ ? state_->handle.get() : nullptr; }

private:
    // The host ends before its hooks.
    struct state {
        std::unique_ptr<detail::hooks> hooks;
        std::unique_ptr<trireme_host, detail::freeing<trireme_host_free>> handle;
    };
    std::unique_ptr<state> state_;
};

inline trireme_backup_summary verify_backup(const backup_file &file) {
    auto raw = file.native();
    auto summary = detail::sized<trireme_backup_summary>();
    detail::check(trireme_verify_backup, &raw, &summary);
    return summary;
}
// Makes the directory of a member of a new cluster, whose ID is a summary's new_cluster.
inline void restore(options settings, const backup_file &file) {
    detail::hooks hooks{std::move(settings)};
    auto raw = hooks.native();
    auto raw_file = file.native();
    detail::check(trireme_restore, &raw, &raw_file);
}
// Writes a backup of what a stopped member's directory holds, if `accepts_loss` agrees.
template <std::invocable<place> Make>
trireme_backup_summary recover(options settings, Make make, const std::string &path, std::function<bool(const trireme_survival &)> accepts_loss,
                               uint64_t before_slot = 0) {
    auto hooks = detail::hooks_for(std::move(settings), std::move(make));
    hooks->accepts_loss = std::move(accepts_loss);
    trireme_recovery recovery{sizeof recovery, 0, path.c_str(), before_slot, [](void *user, const trireme_survival *found) {
        int accepts = 0;
        detail::guarded("accepts_loss", [&] { accepts = static_cast<detail::hooks *>(user)->accepts_loss(*found); });
        return accepts;
    }};
    auto raw = hooks->native();
    auto summary = detail::sized<trireme_backup_summary>();
    detail::check(trireme_recover, &raw, &recovery, &summary);
    return summary;
}

// Makes SIGINT and SIGTERM wait for this thread. Make it before any other thread starts, since those inherit that.
class termination {
public:
    termination() {
        sigemptyset(&signals_);
        sigaddset(&signals_, SIGINT);
        sigaddset(&signals_, SIGTERM);
        pthread_sigmask(SIG_BLOCK, &signals_, nullptr);
    }
    // Returns after one of the signals. A later one ends the process, also where a state machine hangs.
    void wait() const { wait_or([] {}); }
    // The same, and it throws when the replica has ended.
    void wait(const replica_view &running) const {
        wait_or([&] { if (auto status = running.status(); status.has_ended) throw error(errc::stopped, status.reason); });
    }

private:
    void wait_or(auto check) const {
        timespec tick{0, 100'000'000};
        while (sigtimedwait(&signals_, nullptr, &tick) < 0) check();
        // Wrappers such as timeout(1) send one request several times.
        nanosleep(&tick, nullptr);
        for (timespec none{}; sigtimedwait(&signals_, nullptr, &none) > 0;) {}
        pthread_sigmask(SIG_UNBLOCK, &signals_, nullptr);
    }

    sigset_t signals_;
};

}  // namespace trireme
#endif
