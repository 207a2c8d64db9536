// Tests of a state machine in C++, around trireme_testing.h. The manual is docs/coding/native-tests.md.
#pragma once

#include <trireme_testing.h>

#include "trireme.hpp"

namespace TRIREME_NAMESPACE {
namespace testing {

// Zero means the default of trireme_test_options. A state machine's `bool invariant() const` is checked after each step.
struct options { uint32_t partitions = 0, version = 0, members = 0, seeds = 0, spared_faults = 0; };

inline constexpr int32_t sequencer = TRIREME_THE_SEQUENCER, follower = TRIREME_A_FOLLOWER, any_member = TRIREME_ANY_MEMBER;

// The steps that one instance and a simulated cluster share.
template <class M> class test {
public:
    test(const test &) = delete;
    test &operator=(const test &) = delete;

    // These two return the reply, which lasts until the next step.
    bytes submit(bytes data, uint64_t session = 0) { return take(TRIREME_STEP_SUBMIT, data, session); }
    bytes ask(bytes data = {}) { return take(TRIREME_STEP_QUERY, data); }
    // In a cluster it does not wait, so many commands can be in flight.
    void send(bytes data, uint64_t session = 0) { take(TRIREME_STEP_SEND, data, session); }
    // Lets virtual time pass, in which timers fire.
    void wait(std::chrono::microseconds time) { take(TRIREME_STEP_WAIT, {}, 0, 0, static_cast<uint64_t>(std::max<int64_t>(0, time.count()))); }
    void snapshot() { take(TRIREME_STEP_SNAPSHOT); }
    uint64_t open_session(const std::string &user = {}) {
        uint64_t session = 0;
        detail::check(trireme_test_open_session, handle_, detail::or_null(user), &session);
        return session;
    }
    void close_session(uint64_t session) { take(TRIREME_STEP_END_SESSION, {}, session); }

    // All up to the last step.
    const std::vector<std::vector<std::byte>> &events() const { return events_; }
    // It lasts until the next call that can fail.
    const M &state(uint32_t partition = 0) {
        const void *found = nullptr;
        detail::failure why;
        // Without exceptions there is no state to return.
        if (trireme_test_state(handle_, partition, &found, &why.raw)) why.raise(), std::fprintf(stderr, "trireme: %s\n", why.raw.message), std::abort();
        return detail::adapter<M>::of(found);
    }
    // Draw your workload from this, so that the seed repeats it.
    uint64_t random() { return trireme_test_random(handle_); }

protected:
    explicit test(trireme_test *handle) : handle_(handle) {}

    static trireme_test_options native(const options &settings, detail::hooks &hooks) {
        trireme_test_options raw{sizeof raw, settings.partitions, &hooks.machine, &hooks, nullptr, settings.version, settings.members, settings.seeds, settings.spared_faults};
        static_assert(!detail::hides_invariant<M>, "no test would check this invariant: make `bool invariant() const` public, or rename that member");
        if constexpr (detail::has_invariant<M>) raw.invariant = [](void *, const void *state) -> int {
            return detail::succeeds("invariant", [&]() -> bool { return detail::adapter<M>::of(state).invariant(); });
        };
        return raw;
    }
    bytes take(uint32_t kind, bytes data = {}, uint64_t session = 0, int32_t member = 0, uint64_t wait_us = 0) {
        trireme_step step{sizeof step, kind, {data.data(), data.size()}, session, wait_us, member, 0};
        const trireme_outcome *outcome = nullptr;
        detail::check(trireme_test_step, handle_, &step, &outcome);
        if (!outcome) return {};
        for (auto [start, length] : std::span(outcome->events, outcome->event_count)) {
            bytes event = detail::view(start, length);
            events_.emplace_back(event.begin(), event.end());
        }
        return detail::view(outcome->reply.data, outcome->reply.length);
    }

    trireme_test *handle_;

private:
    std::vector<std::vector<std::byte>> events_;
};

// One state machine without a cluster.
template <class M> class instance : public test<M> {
public:
    template <std::invocable<place> Make> requires std::same_as<std::invoke_result_t<Make &, place>, M>
    explicit instance(Make make_state, const options &settings = {}) : test<M>(nullptr), hooks_(detail::hooks_for({}, std::move(make_state))) {
        auto raw = this->native(settings, *hooks_);
        detail::check(trireme_test_open, &raw, &this->handle_);
    }
    ~instance() { trireme_test_free(this->handle_); }

    // Repeats the steps so far in other ways, and fails if something differs. One way is a second process, which runs this program up to
    // this call, with `arguments` if there are any.
    void check_determinism(bool in_second_process = true, const std::string &arguments = {}, const char *file = __builtin_FILE(), int line = __builtin_LINE()) {
        std::string site = file + (":" + std::to_string(line));
        detail::check(trireme_check_determinism, this->handle_, in_second_process ? site.c_str() : nullptr, detail::or_null(arguments));
    }

private:
    std::unique_ptr<detail::hooks> hooks_;
};
template <class Make> instance(Make, const options & = {}) -> instance<std::invoke_result_t<Make &, place>>;

template <class M> class cluster : public test<M> {
public:
    // These three take a member's number, or `sequencer`, `follower` or `any_member`. The first two last until heal().
    void kill(int32_t member) { this->take(TRIREME_STEP_KILL, {}, 0, member); }
    void isolate(int32_t member) { this->take(TRIREME_STEP_ISOLATE, {}, 0, member); }
    void restart(int32_t member) { this->take(TRIREME_STEP_RESTART, {}, 0, member); }
    void heal() { this->take(TRIREME_STEP_HEAL); }
    // Ends all faults for good, and waits until all members have executed all commands.
    void settle() { this->take(TRIREME_STEP_SETTLE); }

private:
    explicit cluster(trireme_test *handle) : test<M>(handle) {}
    template <class Make, class Body> friend void simulate(Make, const options &, Body);

    template <class Body> static int run(void *body, trireme_test *handle, trireme_error *why) noexcept {
        cluster own(handle);
        auto fail = [why](const char *sentence) { return std::snprintf(why->message, sizeof why->message, "%s", sentence), TRIREME_STATE_MACHINE; };
        auto call = [&]() -> int {
            Body &steps = *static_cast<Body *>(body);
            using result = std::remove_cvref_t<decltype(steps(own))>;
            if constexpr (std::is_void_v<result>) {
                return steps(own), TRIREME_OK;
            } else if constexpr (std::convertible_to<result, std::optional<error>>) {
                std::optional<error> found = steps(own);
                return found ? fail(found->what()) : TRIREME_OK;
            } else {
                static_assert(std::same_as<result, bool>, "let the body return nothing, a bool or a trireme::error: a number may mean either outcome");
                return steps(own) ? TRIREME_OK : fail("the body has returned false");
            }
        };
#if __cpp_exceptions
        try {
            return call();
        } catch (const std::exception &thrown) {
            return fail(thrown.what());
        } catch (...) {
            return fail("the body has thrown something that is no std::exception");
        }
#else
        int code = TRIREME_OK;
        auto found = attempt([&] { code = call(); });
        return found ? fail(found->what()) : code;
#endif
    }
};

// Calls `body` with a new `cluster` for each seed. Its error names the first seed in which members differ, or in which the body fails.
template <class Make, class Body> void simulate(Make make_state, const options &settings, Body body) {
    using simulated = cluster<std::invoke_result_t<Make &, place>>;
    auto hooks = detail::hooks_for({}, std::move(make_state));
    auto raw = simulated::native(settings, *hooks);
    detail::check(trireme_simulate, &raw, &simulated::template run<Body>, &body);
}

}  // namespace testing
}  // namespace trireme
