// Replicas and hosts, for any thread. It is a part of trireme.hpp.
#pragma once

#include "callbacks.hpp"
#include "client.hpp"

namespace TRIREME_NAMESPACE {

struct backup_file {
    std::string path{}, key_file{};
    bool allow_stale = false;
    std::string pool{};  // For a state with files: a folder that several backups share.

    trireme_backup_file native() const {
        return {sizeof(trireme_backup_file), allow_stale ? uint32_t{TRIREME_ALLOW_STALE} : 0, path.c_str(), detail::or_null(key_file), detail::or_null(pool)};
    }
};

struct attach_options { uint32_t outstanding = 0, extra_copies = 0; };

// trireme.h says which kind needs which fields, such as {.kind = TRIREME_ADD_MEMBER, .address = "10.0.0.4"}.
struct member_change {
    uint32_t kind = 0;
    int32_t member = -1;
    uint32_t role = TRIREME_VOTER;
    std::string address{}, quorums{};
    bool force = false;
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
    // Waits until the readiness, the sequencer, the number of members or the divergence differs, the replica ends, or the time is over.
    trireme_status await_status(trireme_status known, timeout limit = forever) const {
        known.size = sizeof known;
        detail::check(trireme_await_status, native(), &known, detail::milliseconds(limit));
        return known;
    }
    std::string configuration() const { return detail::text(trireme_get_configuration, native()); }
    std::string metrics() const { return detail::text(trireme_get_metrics, native()); }
    // It does not retry. It may outlive the replica.
    client attach(const attach_options &settings = {}) const {
        trireme_attach_options raw{sizeof raw, settings.outstanding, settings.extra_copies, 0};
        trireme_client *result;
        detail::check(trireme_attach, native(), &raw, &result);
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
    // Returns its slot, once it is durable.
    uint64_t snapshot(timeout limit = forever) const {
        uint64_t slot = 0;
        detail::check(trireme_snapshot, native(), detail::milliseconds(limit), &slot);
        return slot;
    }
    void reload_keys() const { detail::check(trireme_reload_keys, native()); }

    std::vector<trireme_member> members() const { return detail::list<trireme_member>(std::bind_front(trireme_get_members, native())); }
    // Waits until the change holds, and returns the member's number. After errc::outcome_unknown, repeat it.
    int32_t change_members(const member_change &change, timeout limit = forever) const {
        trireme_change raw{sizeof raw, change.kind, change.member, change.role, detail::or_null(change.address), detail::or_null(change.quorums), change.force, 0};
        int32_t member = -1;
        detail::check(trireme_change_members, native(), &raw, detail::milliseconds(limit), &member);
        return member;
    }
    bool is_ok_to_stop(uint32_t member) const {
        uint32_t is_ok = 0;
        detail::check(trireme_is_ok_to_stop, native(), member, &is_ok);
        return is_ok;
    }
    void hand_over(uint32_t member) const { detail::check(trireme_hand_over, native(), member); }
    void readmit() const { detail::check(trireme_readmit, native()); }

    // Makes a hold, or advances it. The position {} is before the first entry.
    void set_hold(std::string_view name, const position &after, uint64_t bound_bytes, uint32_t feed = TRIREME_EVENTS, timeout limit = forever) const {
        trireme_hold raw{sizeof raw, feed, after, bound_bytes, {}};
        name.copy(raw.name, sizeof raw.name - 1);
        detail::check(trireme_set_hold, native(), &raw, detail::milliseconds(limit));
    }
    void release_hold(const std::string &name, timeout limit = forever) const { detail::check(trireme_release_hold, native(), name.c_str(), detail::milliseconds(limit)); }
    std::vector<trireme_hold> holds(timeout limit = forever) const {
        return detail::list<trireme_hold>([&](trireme_hold *all, size_t capacity, size_t *count, trireme_error *why) {
            return trireme_get_holds(native(), all, capacity, count, detail::milliseconds(limit), why);
        });
    }
    // The replica keeps the entries after the first position, up to the second.
    std::pair<position, position> feed_bounds(uint32_t feed = TRIREME_EVENTS) const {
        std::pair<position, position> bounds{};
        detail::check(trireme_get_feed_bounds, native(), feed, &bounds.first, &bounds.second);
        return bounds;
    }

    trireme_replica *native() const noexcept { return handle_; }

protected:
    trireme_replica *handle_;
};

// Its destructor ends the replica, and waits until the state machine has returned. Call stop() first, to hand the order over.
class replica : public replica_view {
public:
    // `make` gets a `place`, and returns a state machine in its initial state.
    template <std::invocable<place> Make> replica(options settings, Make make) : replica(detail::hooks_for(std::move(settings), std::move(make))) {}
    template <detail::doubtful Make> TRIREME_DOUBTFUL replica(options settings, Make make) : replica(detail::hooks_for(std::move(settings), std::move(make))) {}
    static replica witness(options settings) { return replica(std::make_unique<detail::hooks>(detail::hooks{std::move(settings)})); }

    replica(replica &&other) noexcept : replica_view(nullptr) { swap(other); }
    replica &operator=(replica &&other) noexcept {
        replica(std::move(other)).swap(*this);
        return *this;
    }
    ~replica() { trireme_replica_free(handle_); }

    // These two return the port.
    uint16_t listen(const std::string &address, const std::string &advertised = {}) {
        uint16_t port = 0;
        detail::check(trireme_listen, native(), address.c_str(), detail::or_null(advertised), &port);
        return port;
    }
    uint16_t serve_admin(const std::string &address = {}) {
        uint16_t port = 0;
        detail::check(trireme_serve_admin, native(), detail::or_null(address), &port);
        return port;
    }
    void stop_listening() { detail::check(trireme_stop_listening, native()); }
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
    template <std::invocable<place> Make> host(options settings, Make make) : host(detail::hooks_for(std::move(settings), std::move(make))) {}
    template <detail::doubtful Make> TRIREME_DOUBTFUL host(options settings, Make make) : host(detail::hooks_for(std::move(settings), std::move(make))) {}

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
        uint16_t port = 0;
        detail::check(trireme_serve_host_admin, native(), detail::or_null(address), &port);
        return port;
    }
    void reload_access() { detail::check(trireme_reload_host_access, native()); }
    void stop(timeout limit = std::chrono::seconds(2)) { detail::check(trireme_stop_host, native(), static_cast<uint32_t>(detail::milliseconds(limit))); }
    trireme_host *native() const noexcept { return state_ ? state_->handle.get() : nullptr; }

private:
    explicit host(std::unique_ptr<detail::hooks> hooks) : state_(new state{std::move(hooks), nullptr}) {
        auto raw = state_->hooks->native();
        trireme_host *opened;
        detail::check(trireme_open_host, &raw, &opened);
        state_->handle.reset(opened);
    }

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
        return detail::guarded("accepts_loss", [&] { accepts = static_cast<detail::hooks *>(user)->accepts_loss(*found); }) ? accepts : 0;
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
        wait_or([&] { if (auto status = running.status(); status.has_ended) detail::raise<error>(TRIREME_STOPPED, status.reason); });
    }

private:
    void wait_or(auto check) const {
        timespec tick{0, 100'000'000};
        while (!detail::has_failed() && sigtimedwait(&signals_, nullptr, &tick) < 0) check();
        // Wrappers such as timeout(1) send one request several times.
        nanosleep(&tick, nullptr);
        for (timespec none{}; sigtimedwait(&signals_, nullptr, &none) > 0;) {}
        pthread_sigmask(SIG_UNBLOCK, &signals_, nullptr);
    }

    sigset_t signals_;
};

}  // namespace trireme
