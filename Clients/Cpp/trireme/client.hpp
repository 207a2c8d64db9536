// Clients, remote holds and agents. It is a part of trireme.hpp.
#pragma once

#include "values.hpp"

namespace TRIREME_NAMESPACE {

// ---- A client. One thread at a time; only wake() may come from another one meanwhile. ----

struct completion : trireme_completion {
    // The reply or the entry, until the next poll. Throws `refused` or `outcome_unknown` where there is none.
    bytes value() const {
        if (code == TRIREME_OK) [[likely]] return detail::view(data, length);
        if (kind == TRIREME_UNKNOWN) detail::raise<outcome_unknown>(code, static_cast<const char *>(data));
        else detail::raise<refused>(code, static_cast<const char *>(data));
        return {};
    }
    // Of the reply to submit_open_session.
    trireme_session opened_session() const {
        trireme_session result{};
        if (value().data()) detail::check(trireme_session_of, this, &result);
        return result;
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
    bool send_at_poll = false;  // Requests leave together at the next poll, which saves a system call for each.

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
        if (send_at_poll) raw.flags |= TRIREME_SEND_AT_POLL;
        raw.session_idle_ms = session_idle_ms;
        raw.silence_timeout_ms = silence_timeout_ms;
        raw.timeout_ms = timeout_ms;
        return raw;
    }
};

struct command_terms {
    std::optional<bytes> key{};              // In a cluster with shards.
    std::chrono::microseconds deadline{0};  // Not 0: the command is not executed later than so long from now.
    bool waits_for_lock = false;            // As TRIREME_WAIT_FOR_LOCK.
    // For an attached client: of all copies with this session and number, one is executed. Count from 0.
    trireme_session session{};
    uint64_t number = 0, oldest_unanswered = 0;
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
        auto raw = command_of(data, tag, terms);
        return send(trireme_submit, trireme_submit_by_key, raw, terms.key);
    }
    [[nodiscard]] bool read(bytes data, uint64_t tag, const read_terms &terms = {}) {
        uint32_t strength = terms.at_least ? TRIREME_AT_LEAST : terms.is_local ? TRIREME_LOCAL : TRIREME_LINEARIZABLE;
        trireme_query raw{sizeof raw, strength, data.data(), data.size(), tag, terms.at_least.value_or(position{})};
        return send(trireme_read, trireme_read_by_key, raw, terms.key);
    }
    // Commands of `length` bytes each, whose tags count up. Returns how many it has taken.
    [[nodiscard]] size_t submit_packed(bytes all, size_t length, uint64_t first_tag, const command_terms &terms = {}) {
        if (!length || all.size() % length || terms.key)
            return detail::raise<error>(TRIREME_INVALID_ARGUMENT, "the bytes are no whole number of commands of that length, or have a key"), 0;
        auto first = command_of(bytes(all.data(), length), first_tag, terms);
        detail::failure why;
        size_t taken = 0;
        int code = trireme_submit_packed(native(), &first, all.size() / length, &taken, &why.raw);
        // The next call reports the error of the first command that is left.
        if (code && code != TRIREME_OVERLOADED && !taken) why.raise<refused>();
        return taken;
    }

    // Sessions of an attached client, which return as `submit` does. A session expires when it is idle for so long.
    [[nodiscard]] bool submit_open_session(uint64_t tag, timeout idle = std::chrono::minutes(1)) {
        return offer(trireme_open_session, static_cast<uint32_t>(std::clamp<timeout::rep>(idle.count(), 1, UINT32_MAX)), tag);
    }
    [[nodiscard]] bool submit_keep_alive(const trireme_session &session, uint64_t oldest_unanswered, uint64_t tag) {
        return offer(trireme_keep_alive, &session, oldest_unanswered, tag);
    }
    [[nodiscard]] bool submit_close_session(const trireme_session &session, uint64_t tag) { return offer(trireme_close_session, &session, tag); }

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
        detail::check(trireme_poll, native(), completions_.data(), completions_.size(), detail::has_failed() ? 0 : detail::milliseconds(limit), &count);
        std::span<completion> all(completions_.data(), count);
        if (given_up_.empty()) [[likely]] return all;
        return {all.begin(), std::remove_if(all.begin(), all.end(), [this](auto &done) { return std::erase(given_up_, done.tag) > 0; })};
    }
    // These four wait for the reply, which lasts until the next poll. Nothing else may be outstanding. After `limit` a command's outcome is
    // unknown, and a read is refused.
    bytes execute(bytes data, const command_terms &terms = {}, timeout limit = forever) {
        return alone(limit, false, [&](uint64_t tag) { return submit(data, tag, terms); }).value();
    }
    bytes ask(bytes data, const read_terms &terms = {}, timeout limit = forever) {
        return alone(limit, true, [&](uint64_t tag) { return read(data, tag, terms); }).value();
    }
    trireme_session open_session(timeout idle = std::chrono::minutes(1), timeout limit = forever) {
        return alone(limit, false, [&](uint64_t tag) { return submit_open_session(tag, idle); }).opened_session();
    }
    void close_session(const trireme_session &session, timeout limit = forever) {
        alone(limit, false, [&](uint64_t tag) { return submit_close_session(session, tag); }).value();
    }

    int descriptor() {
        int result = -1;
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
    static trireme_command command_of(bytes data, uint64_t tag, const command_terms &terms) {
        auto raw = detail::sized<trireme_command>();
        raw.data = data.data();
        raw.length = data.size();
        raw.tag = tag;
        raw.flags = terms.waits_for_lock ? uint32_t{TRIREME_WAIT_FOR_LOCK} : 0;
        raw.deadline_us = terms.deadline.count() < 0 ? 1 : static_cast<uint64_t>(terms.deadline.count());
        raw.session = terms.session;
        raw.number = terms.number;
        raw.oldest_unanswered = terms.oldest_unanswered;
        return raw;
    }
    bool offer(auto call, auto... arguments) {
        detail::failure why;
        int code = call(native(), arguments..., &why.raw);
        if (code && code != TRIREME_OVERLOADED) why.raise<refused>();
        return !code;
    }
    bool send(auto without_key, auto with_key, const auto &raw, std::optional<bytes> key) {
        trireme_bytes raw_key{key ? key->data() : nullptr, key ? key->size() : 0};
        return key ? offer(with_key, &raw, &raw_key, size_t{1}, nullptr) : offer(without_key, &raw, size_t{1}, nullptr);
    }
    completion alone(timeout limit, bool is_read, auto try_to_send) {
        auto status = detail::sized<trireme_client_status>();
        detail::check(trireme_get_client_status, native(), &status);
        if (status.outstanding > given_up_.size()) detail::raise<error>(TRIREME_INVALID_ARGUMENT, "other requests are outstanding: use submit or read, and poll");
        // A poll that may not wait here has to say so before the request leaves.
        if (trireme_is_in_callback()) wake(), poll(timeout(1));
        const auto end = std::chrono::steady_clock::now() + timeout(detail::milliseconds(limit));
        const uint64_t tag = ++last_own_tag_;
        for (bool is_sent = false; !detail::has_failed();) {
            is_sent = is_sent || try_to_send(tag);
            auto left = limit.count() < 0 ? timeout::max() : std::max(timeout(0), std::chrono::ceil<timeout>(end - std::chrono::steady_clock::now()));
            if (auto done = poll(is_sent ? left : std::min(left, timeout(10))); !done.empty()) return done[0];
            if (left > timeout(0)) continue;
            if (is_sent) given_up_.push_back(tag);
            if (is_sent && is_read) abandon_read(tag);
            if (is_sent && !is_read) detail::raise<outcome_unknown>(TRIREME_OUTCOME_UNKNOWN, "no reply came within the timeout: the command may be executed or not");
            else detail::raise<refused>(is_read ? TRIREME_UNAVAILABLE : TRIREME_NOT_SUBMITTED, "no reply came within the timeout, and the request had no effect");
        }
        return {};
    }

    // Far from the tags that callers count or take from addresses. A poll drops the completions of those that have timed out.
    uint64_t last_own_tag_ = 0x9e37'79b9'0000'0000;
    std::vector<uint64_t> given_up_;
    std::unique_ptr<trireme_client, detail::freeing<trireme_client_free>> handle_;
    std::vector<completion> completions_;
};

// Makes the replicas keep a feed for a consumer on another host, also after this object is gone. Any thread. Each call may be repeated.
class remote_hold {
public:
    remote_hold(const connect_options &settings, const std::string &name, uint64_t bound_bytes, uint32_t feed = TRIREME_EVENTS) {
        auto raw = settings.native();
        trireme_remote_hold *opened = nullptr;
        detail::check(trireme_open_remote_hold, &raw, name.c_str(), feed, bound_bytes, &opened);
        handle_.reset(opened);
    }
    // Makes the hold, or advances it. An empty cursor is before the first entry.
    void keep(const std::string &after_cursor = {}, timeout limit = forever) const {
        detail::check(trireme_keep_remote_hold, handle_.get(), detail::or_null(after_cursor), detail::milliseconds(limit));
    }
    template <std::same_as<position> P> void keep(const P &after, timeout limit = forever) const { keep(to_string(after), limit); }
    void release(timeout limit = forever) const { detail::check(trireme_release_remote_hold, handle_.get(), detail::milliseconds(limit)); }

private:
    std::unique_ptr<trireme_remote_hold, detail::freeing<trireme_remote_hold_free>> handle_;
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
    using client::submit_close_session;
    using client::submit_keep_alive;
    using client::submit_open_session;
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
        if (started) static_cast<void>(state.release());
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

}  // namespace trireme
