// What a state machine has, and what its members get. It is a part of trireme.hpp.
#pragma once

#include "values.hpp"

namespace TRIREME_NAMESPACE {

// What a command and a query share. It is valid during one call.
class request {
public:
    request(const request &) = delete;
    request &operator=(const request &) = delete;

    // Once at most. Without it the reply is empty.
    [[gnu::always_inline]] void reply(bytes data) {
        if (has_replied_) [[unlikely]] return detail::raise<error>(TRIREME_INVALID_ARGUMENT, "this request has a reply already; it takes one at most");
        if (wants_reply_) detail::check(trireme_reply, effects_, index_, static_cast<const void *>(data.data()), data.size());
        has_replied_ = true;
    }
    template <plain T> void reply(T value) { reply(bytes_of(value)); }
    template <has_bytes T> requires(!plain<T>) void reply(const T &value) { reply(bytes_of(value)); }
    TRIREME_TAKES_ARRAYS(reply)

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
    TRIREME_TAKES_ARRAYS(emit)
    // 0 for a command without a session.
    uint64_t session() const { return batch_->sessions ? batch_->sessions[index_] : 0; }
    // The authenticated user whose remote client sent it, or empty. It lasts until `apply` returns.
    std::string_view user() const {
        trireme_bytes name{};
        detail::check(trireme_user_of, effects_, index_, &name);
        return text_of(detail::view(name.data, name.length));
    }
    uint32_t index_in_slot() const { return batch_->indexes ? batch_->indexes[index_] : batch_->first_index + index_; }

private:
    using request::request;
};

class query : public request {
public:
    // The client gets invalid_argument, unless the query has its answer already.
    void refuse() { if (!std::exchange(has_replied_, true)) trireme_refuse_read(effects_, index_, nullptr); }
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
    TRIREME_TAKES_ARRAYS(emit)

private:
    trireme_effects *effects_;
};

class snapshot_writer {
public:
    snapshot_writer(trireme_writer *writer, uint32_t version) : writer_(writer), version_(version) {}
    void write(bytes data) { detail::check(trireme_write, writer_, static_cast<const void *>(data.data()), data.size()); }
    template <has_bytes T> void write(const T &value) { write(bytes_of(value)); }
    TRIREME_TAKES_ARRAYS(write)
    uint32_t version() const { return version_; }

private:
    trireme_writer *writer_;
    uint32_t version_;
};

namespace detail {
template <class T> T &any();
// Only a class that has a name, however private, makes it ambiguous beside this one's.
struct hook_names { int snapshot_piece, snapshot_end, snapshot_backlog, restore_piece, next_timer, fire, session_ended, answer, route, newest_version, apply_all, answer_all, invariant,
                    open_files, save_files, begin_batch, end_batch; };
template <class M> struct beside_hook_names : M, hook_names { beside_hook_names(); };
#define TRIREME_NAMED(name) \
    template <class M> concept hides_##name = !has_##name<M> && std::is_class_v<M> && !std::is_final_v<M> && !std::has_virtual_destructor_v<M> && \
        !requires { &beside_hook_names<M>::name; }
// The name finds a member with another signature, which then does not compile. The call finds templates and overloads.
#define TRIREME_OPTIONAL(name, ...) \
    template <class M> concept has_##name = requires { &M::name; } || requires(M state) { state.name(__VA_ARGS__); }; \
    TRIREME_NAMED(name)
TRIREME_OPTIONAL(snapshot_piece, size_t{}, any<snapshot_writer>());
TRIREME_OPTIONAL(snapshot_end, );
TRIREME_OPTIONAL(snapshot_backlog, );
TRIREME_OPTIONAL(restore_piece, any<const trireme_piece>());
TRIREME_OPTIONAL(next_timer, );
// Only trireme_testing.hpp looks for this one.
TRIREME_OPTIONAL(invariant, );
TRIREME_OPTIONAL(fire, any<moment>());
TRIREME_OPTIONAL(session_ended, uint64_t{}, true, any<moment>());
TRIREME_OPTIONAL(answer, bytes{}, any<query>());
TRIREME_OPTIONAL(route, bytes{}, true);
template <class M> concept has_newest_version = requires { M::newest_version; };
template <class M> concept has_open_files = requires(M state, const char *path) { state.open_files(path, path); };
template <class M> concept has_save_files = requires(M state, const char *path) { state.save_files(path); };
template <class M> concept has_files = has_open_files<M> && has_save_files<M>;
template <class M> concept has_begin_batch = requires(M state, const trireme_batch &batch) { state.begin_batch(batch); };
template <class M> concept has_end_batch = requires(M state, const trireme_batch &batch) { state.end_batch(batch); };
template <class M> concept has_apply_all = requires { M::apply_all(std::span<M *const>{}, bytes{}, any<command>()); };
template <class M> concept has_answer_all = requires { M::answer_all(std::span<const M *const>{}, bytes{}, any<query>()); };
TRIREME_NAMED(newest_version);
TRIREME_NAMED(open_files);
TRIREME_NAMED(save_files);
TRIREME_NAMED(begin_batch);
TRIREME_NAMED(end_batch);
TRIREME_NAMED(apply_all);
TRIREME_NAMED(answer_all);
#undef TRIREME_OPTIONAL
#undef TRIREME_NAMED

// Whether a snapshot or a restore has succeeded, by what it has returned.
inline bool is_success(std::same_as<bool> auto result) { return result; }
inline bool is_success(std::same_as<int> auto result) { return result == 0; }
inline bool is_success(std::errc result) { return result == std::errc{}; }
inline bool is_success(const std::error_code &result) { return !result; }
template <class R> requires requires(const R result) { result.has_value(), result.error(); } bool is_success(const R &result) { return result.has_value(); }
template <class R> requires requires(const R result) { result.ok(); } && (!requires(const R result) { result.has_value(); })
bool is_success(const R &result) { return result.ok(); }
template <class R> concept verdict = requires(R result) { detail::is_success(result); };
template <auto report = report_thrown, class Call> bool succeeds(const char *callback, Call call) noexcept {
    bool is_done = true;
    bool has_returned = guarded<report>(callback, [&] {
        if constexpr (verdict<decltype(call())>) is_done = detail::is_success(call());
        else static_cast<void>(call());
    });
    if (!is_done) std::fprintf(stderr, "trireme: %s has returned a failure, such as false or an int other than 0\n", callback);
    return has_returned && is_done;
}

template <class M> using snapshot_result = decltype(any<M>().snapshot(any<snapshot_writer>()));
// Before pieces, false may mean that more follow.
template <class M> concept has_unclear_snapshot = !std::is_void_v<snapshot_result<M>> &&
    (!verdict<snapshot_result<M>> || (has_snapshot_piece<M> && std::same_as<snapshot_result<M>, bool>));
template <class M> concept has_unclear_restore = !has_restore_piece<M> && !std::is_void_v<decltype(any<M>().restore(bytes{}, 0u))> &&
    !verdict<decltype(any<M>().restore(bytes{}, 0u))>;

template <class M> concept has_unclear_piece = has_snapshot_piece<M> && !std::same_as<decltype(any<M>().snapshot_piece(size_t{}, any<snapshot_writer>())), bool>;

// The first member of a state machine that does not do what its author may think.
template <class M> constexpr const char *doubt =
    hides_snapshot_piece<M> ? "snapshot_piece" : hides_snapshot_end<M> ? "snapshot_end" : hides_snapshot_backlog<M> ? "snapshot_backlog" :
    hides_restore_piece<M> ? "restore_piece" : hides_next_timer<M> ? "next_timer" : hides_fire<M> ? "fire" :
    hides_session_ended<M> ? "session_ended" : hides_answer<M> ? "answer" : hides_route<M> ? "route" :
    hides_newest_version<M> ? "newest_version" : hides_apply_all<M> ? "apply_all" : hides_answer_all<M> ? "answer_all" :
    // A machine in memory may use one of these names for its own ends.
    !has_files<M> && (has_open_files<M> || hides_open_files<M>) && (has_save_files<M> || hides_save_files<M>) ? "open_files or save_files" :
    has_files<M> && hides_begin_batch<M> ? "begin_batch" : has_files<M> && hides_end_batch<M> ? "end_batch" :
    has_unclear_snapshot<M> ? "the result of snapshot" : has_unclear_piece<M> ? "a failure in the result of snapshot_piece" : has_unclear_restore<M> ? "the result of restore" :
    !std::is_void_v<decltype(any<M>().apply(bytes{}, any<command>()))> ? "the result of apply" : "";
#define TRIREME_DOUBT "make each hook public with its documented signature, or rename that member; let apply return void, and snapshot and restore void or an int that is 0 for success"
#define TRIREME_DOUBTFUL [[deprecated("Trireme ignores a member of this state machine, or its result: " TRIREME_DOUBT)]]
}  // namespace detail

// The state, the replies and the events may depend only on the state and the arguments. A machine may also have:
//   static constexpr uint32_t newest_version
//   void answer(bytes, query &) const
//   std::optional<uint64_t> next_timer() const, with void fire(moment &)
//   void session_ended(uint64_t session, bool has_expired, moment &)
//   static uint64_t route(bytes, bool is_query)
//   static void apply_all(std::span<M *const>, bytes, command &), for the commands that `route` gives all_partitions
//   static void answer_all(std::span<const M *const>, bytes, query &), for such queries
//   bool snapshot_piece(size_t budget, snapshot_writer &), which follows `snapshot` until it returns true, and void snapshot_end()
//   size_t snapshot_backlog() const
//   size_t restore_piece(const trireme_piece &), which returns the bytes that it has taken, in the place of `restore`
//   void begin_batch(const trireme_batch &) and void end_batch(const trireme_batch &), around the calls of `apply` for one batch
//   open_files(const char *work, const char *saved) and save_files(const char *folder), for a state on disk, as trireme.h describes them
// These two, `snapshot` and `restore` fail by throwing, or by returning false, an int other than 0, an error code, or a status that is not ok().
// An exception from `apply` aborts the process. In a machine with files it ends only the replica, as `fail` does.
template <class M>
concept state_machine = requires(M state, const M constant, bytes data, command &context, snapshot_writer &writer) {
    state.apply(data, context);
    state.snapshot(writer);
    { constant.digest() } -> std::convertible_to<uint64_t>;
} && (requires(M state, bytes data) { state.restore(data, uint32_t{}); } || detail::has_restore_piece<M>);

// Ends the replica that has called this member, for a local error. The batch's replies and events are dropped. Return soon after it.
// With is_damage, the next start fetches another member's files. Returns false outside a state machine's call.
inline bool fail(const std::string &why, bool is_damage = false) { return trireme_fail(is_damage, why.c_str()) == TRIREME_OK; }

// Which state is to be made.
struct place { uint32_t shard, partition; };
inline constexpr uint64_t all_partitions = TRIREME_ALL_PARTITIONS;

}  // namespace trireme
