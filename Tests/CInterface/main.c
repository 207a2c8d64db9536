// tests DIRECTORY [NAME]: runs all tests of trireme.h, or one.
#include <signal.h>

#include "tests.h"

trireme_error error = {.size = sizeof error};

void fail(const char *file, int line, const char *what) {
    fprintf(stderr, "%s:%d: FAILED: %s\nthe last error was %s: %s\n", file, line, what, trireme_code_name(error.code), error.message);
    _exit(1);
}

static const struct { const char *name; void (*run)(void); } tests[] = {
    {"values", test_values}, {"wrong-options", test_wrong_options}, {"attached-client", test_attached_client},
    {"sessions-and-timers", test_sessions_and_timers}, {"partitions", test_partitions}, {"snapshots", test_snapshots},
    {"holds", test_holds}, {"closing", test_closing}, {"members", test_members},
    {"agent", test_agent}, {"operations", test_operations}, {"remote-hold", test_remote_hold},
    {"remote-client", test_remote_client}, {"failover", test_failover}, {"shards", test_shards}, {"one-shard", test_one_shard},
    {"ended-shard", test_ended_shard}, {"backup", test_backup}, {"recover", test_recover}, {"resync", test_resync},
    {"schema", test_schema}, {"files", test_files},
    // These come last, since the admin page makes the process ignore SIGPIPE.
    {"admin-descriptors", test_admin_descriptors}, {"admin", test_admin}, {"host-admin", test_host_admin},
};

// The shell may have started this program with some signals ignored, but SIGPIPE is reset below.
static void check_signals(void) {
    for (int number = 1; number < 32; number++) {
        // A replica that answers remote reads handles those of a crash.
        if (number == SIGSEGV || (number >= SIGILL && number <= SIGFPE)) continue;
        struct sigaction action;
        CHECK(sigaction(number, NULL, &action) == 0);
        CHECK(action.sa_handler == SIG_DFL || (action.sa_handler == SIG_IGN && number != SIGPIPE));
    }
}

int main(int argc, char **argv) {
    CHECK(argc == 2 || argc == 3);
    signal(SIGPIPE, SIG_DFL);
    work_directory = argv[1];
    const char *first_port = getenv("BASE_PORT");
    int ran = 0;
    for (size_t i = 0; i < sizeof tests / sizeof *tests; i++) {
        if (argc == 3 && strcmp(argv[2], tests[i].name)) continue;
        printf("%s\n", tests[i].name);
        fflush(stdout);
        next_port = first_port ? (unsigned)atoi(first_port) : 20000;
        tests[i].run();
        if (!strstr(tests[i].name, "admin")) check_signals();
        ran++;
    }
    CHECK(ran > 0);
    return 0;
}
