// A replica's options, and the C callbacks around a state machine. It is a part of trireme.hpp.
#pragma once

#include "machine.hpp"

namespace TRIREME_NAMESPACE {

struct options {
    std::string cluster_file{};  // Its path,
    std::string cluster_json{};  // or its text.
    uint32_t id = 0;
    std::string directory{};
    bool format = false, join = false;
    // Any thread may call these two. They must not wait for the replica.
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
    static constexpr size_t most_partitions = 64;
    struct box {
        M state;
        uint32_t snapshot_version = 0;
    };
    static M &of(void *state) { return static_cast<box *>(state)->state; }
    static const M &of(const void *state) { return static_cast<const box *>(state)->state; }

    // A database throws when its disk fails, which is no reason to end the process.
    template <class Body> [[gnu::always_inline]] static void or_end(const char *callback, Body &&body) noexcept {
        if constexpr (has_files<M>) guarded<fail_for_thrown>(callback, body);
        else or_abort(callback, body);
    }

    [[gnu::always_inline]] static void each_command(const trireme_batch *batch, trireme_effects *effects, auto execute, M *machine = nullptr) noexcept {
        or_end("apply", [execute, own = *batch, batch, effects, machine] {
            static_cast<void>(machine);
            if constexpr (has_begin_batch<M>) if (machine) machine->begin_batch(own);
            for (uint32_t i = 0; i < own.count; i++) {
                command context(batch, effects, i, own.wants_replies);
                execute(view(own.commands[i].data, own.commands[i].length), context);
                context.finish();
            }
            if constexpr (has_end_batch<M>) if (machine) machine->end_batch(own);
        });
    }
    // A query changes nothing, so an exception only refuses it.
    static void each_query(const trireme_batch *batch, trireme_effects *effects, auto execute) noexcept {
        for (uint32_t i = 0; i < batch->count; i++) {
            query context(batch, effects, i, true);
            guarded("answer", [&] {
                execute(view(batch->commands[i].data, batch->commands[i].length), context);
                if (!has_failed()) context.finish();
            });
            context.refuse();
        }
    }
    static void apply(void *state, const trireme_batch *batch, trireme_effects *effects) noexcept {
        each_command(batch, effects, [machine = &of(state)](bytes data, command &context) { machine->apply(data, context); }, &of(state));
    }
    static void answer(const void *state, const trireme_batch *batch, trireme_effects *effects) noexcept {
        each_query(batch, effects, [state](bytes data, query &context) { of(state).answer(data, context); });
    }

    static void add_partitions(trireme_machine &c) {
        if constexpr (has_route<M>) c.route = [](void *, const trireme_bytes *all, uint32_t count, uint32_t are_queries, uint64_t *keys) {
            // For a machine that never spans partitions, the highest key is one like any other.
            constexpr uint64_t highest = all_partitions - !(has_apply_all<M> || has_answer_all<M>);
            or_end("route", [&] {
                for (uint32_t i = 0; i < count; i++) keys[i] = std::min<uint64_t>(M::route(view(all[i].data, all[i].length), are_queries != 0), +highest);
            });
        };
        if constexpr (has_apply_all<M>) c.apply_all = [](void *const *states, uint32_t count, const trireme_batch *batch, trireme_effects *effects) {
            M *all[most_partitions];
            for (uint32_t i = 0; i < count; i++) all[i] = &of(states[i]);
            each_command(batch, effects, [&](bytes data, command &context) { M::apply_all(std::span<M *const>(all, count), data, context); });
        };
        if constexpr (has_answer_all<M>) c.query_all = [](const void *const *states, uint32_t count, const trireme_batch *batch, trireme_effects *effects) {
            const M *all[most_partitions];
            for (uint32_t i = 0; i < count; i++) all[i] = &of(states[i]);
            each_query(batch, effects, [&](bytes data, query &context) { M::answer_all(std::span<const M *const>(all, count), data, context); });
        };
    }

    static void add_snapshots(trireme_machine &c) {
        constexpr bool has_pieces = has_snapshot_piece<M>;
        c.snapshot = [](void *state, uint32_t version, trireme_writer *raw) {
            snapshot_writer writer(raw, static_cast<box *>(state)->snapshot_version = version);
            bool has_begun = succeeds("snapshot", [&]() -> decltype(auto) {
                if constexpr (has_unclear_snapshot<M>) {
                    static_cast<void>(of(state).snapshot(writer));
                } else if constexpr (has_pieces && std::same_as<snapshot_result<M>, int>) {
                    int result = of(state).snapshot(writer);
                    return result == 0 || result == TRIREME_MORE;
                } else {
                    return of(state).snapshot(writer);
                }
            });
            return !has_begun ? 1 : has_pieces ? TRIREME_MORE : 0;
        };
        if constexpr (has_pieces) c.snapshot_piece = [](void *state, size_t budget, trireme_writer *raw) {
            snapshot_writer writer(raw, static_cast<box *>(state)->snapshot_version);
            int result = 1;
            return guarded("snapshot_piece", [&] { result = of(state).snapshot_piece(budget, writer) ? 0 : TRIREME_MORE; }) ? result : 1;
        };
        if constexpr (has_snapshot_end<M>) c.snapshot_end = [](void *state) {
            or_end("snapshot_end", [&] { of(state).snapshot_end(); });
        };
        if constexpr (has_snapshot_backlog<M>) c.snapshot_backlog = [](const void *state) {
            size_t backlog = 0;
            or_end("snapshot_backlog", [&] { backlog = of(state).snapshot_backlog(); });
            return backlog;
        };
        if constexpr (has_restore_piece<M>) {
            c.restore_piece = [](void *state, const trireme_piece *piece, size_t *used) {
                return guarded("restore_piece", [&] { *used = of(state).restore_piece(*piece); }) ? 0 : 1;
            };
        } else {
            c.restore = [](void *state, uint32_t version, const void *data, size_t length) {
                return succeeds("restore", [&]() -> decltype(auto) { return of(state).restore(view(data, length), version); }) ? 0 : 1;
            };
        }
    }

    static void add_files(trireme_machine &c) {
        c.open_files = [](void *state, const char *work, const char *saved) {
            return succeeds<fail_for_thrown>("open_files", [&]() -> decltype(auto) { return of(state).open_files(work, saved); }) ? 0 : 1;
        };
        c.save_files = [](void *state, const char *folder) {
            return succeeds("save_files", [&]() -> decltype(auto) { return of(state).save_files(folder); }) ? 0 : 1;
        };
    }

    static void add_moments(trireme_machine &c) {
        if constexpr (has_next_timer<M> || has_fire<M>) {
            c.next_timer = [](const void *state) {
                std::optional<uint64_t> due;
                or_end("next_timer", [&] { due = of(state).next_timer(); });
                return due.value_or(TRIREME_NEVER);
            };
            c.fire = [](void *state, const trireme_moment *at, trireme_effects *effects) {
                moment context(*at, effects);
                or_end("fire", [&] { of(state).fire(context); });
            };
        }
        if constexpr (has_session_ended<M>) {
            c.session_ended = [](void *state, uint64_t session, uint32_t reason, const trireme_moment *at, trireme_effects *effects) {
                moment context(*at, effects);
                or_end("session_ended", [&] { of(state).session_ended(session, reason == TRIREME_SESSION_EXPIRED, context); });
            };
        }
    }

    static trireme_machine callbacks() {
        auto c = sized<trireme_machine>();
        if constexpr (has_newest_version<M>) c.newest_version = M::newest_version;
        c.create_in_shard = [](void *user, uint32_t shard, uint32_t partition) {
            void *state = nullptr;
            if (guarded("making the state machine", [&] { state = static_cast<hooks *>(user)->make({shard, partition}); })) return state;
            delete static_cast<box *>(state);
            return static_cast<void *>(nullptr);
        };
        c.destroy = [](void *state) { guarded("the state machine's destructor", [&] { delete static_cast<box *>(state); }); };
        c.apply = apply;
        c.digest = [](const void *state) {
            uint64_t digest = 0;
            or_end("digest", [&] { digest = of(state).digest(); });
            return digest;
        };
        if constexpr (has_answer<M>) c.query = answer;
        add_partitions(c);
        add_snapshots(c);
        if constexpr (has_files<M>) add_files(c);
        add_moments(c);
        return c;
    }
};

template <class Make> concept doubtful = std::invocable<Make, place> && state_machine<std::invoke_result_t<Make &, place>> && *doubt<std::invoke_result_t<Make &, place>> != 0;

template <class Make> std::unique_ptr<hooks> hooks_for(options settings, Make make) {
    using M = std::invoke_result_t<Make &, place>;
    static_assert(state_machine<M>, "a state machine needs apply, snapshot, restore and digest");
    // The compiler does not warn of a call from within std::optional or std::make_unique.
    if constexpr (doubtful<Make>) std::fprintf(stderr, "trireme: %s of the state machine is ignored: " TRIREME_DOUBT "\n", doubt<M>);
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

}  // namespace trireme
