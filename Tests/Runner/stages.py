"""What `./run test`, `make test-long` and `make soak` run. Among stages of one load, long ones come first."""

from stage import Load, Stage

HOUR = 3600
SUITES = ".build/release/triremePackageTests.xctest --testing-library swift-testing"
# Idle replicas poll, so many tests at once take three times as long.
FEW_AT_ONCE = "SWT_EXPERIMENTAL_MAXIMUM_PARALLELIZATION_WIDTH=8"
MODELS = r"^Trireme(Core|Explorer|Simulator)Tests\."
ENGINE_PARTS = r"^Trireme(Runtime|Storage|Transport)Tests\."
HOSTS = "TriremeTests.ShardHostTests"
ENGINE_TARGETS = "Core Simulator Runtime Storage Transport"
SMALL = "--traits Bench --scratch-path .build/bench"
# Many fixed seeds of one mix, and long stretches of simulated load: each takes about ten seconds of CPU time or more.
# The regular stages keep the seeds that once failed, and three of each mix.
SWEEPS = "|".join("""
    SeedsEndWell distantSeeds discordantSeeds CircumstanceTests/eachIsMet faultsMeetReplicasAtRest LinkSetsOf aRemovedMemberRunsBeside AtFullSize
    CannotCarryTheLoad aSlowSnapshotSlows LoadNearlyFills fifteenMembersLeave theLargestCommandsOnASlowLink OrderingTests/aCommandTakesTwoDelays
    oneMachinesJump UnharmedByOneStalledDisk aSaveThatHangsStops aNewVersionWaitsForASave aFlippedBatchIsExecutedNowhere LargeSnapshotTests/membersTakeTurns
    WhoseClocksStoodStill AfterAPauseOfAll mixesDrawTheSwitch noMemberCountsAsSlowOnEqualLinks twoNearOriginsLeave damageThatTheStateMachineFinds
    """.split())
FOLLOWED = ".build/release/trireme simulate --steps --mix all --seeds {seeds} | Tests/Proof/accept.py"
# Correct runs that are hard for the checker: a late answer of an ended epoch, a read through two epochs, a vote after a repair,
# a frozen process that starts again.
ONCE_REFUSED = " ".join(f".build/release/trireme {run} --steps;" for run in (
    "explore --seed 120", "explore --seed 2212", "explore --seed 2331", "simulate --mix encrypted --seed 148", "simulate --mix wide --seed 225"))
WITH_IO = "JoinedReceiveTests|RingDeviceTests|SharedDatagramTests|NetworkTests|WindowTests|ReplicaTests|ReplicaLifeTests|SnapshotTests"


def scripts(names: str, group: str, load: Load = Load.WAITS) -> list[Stage]:
    return [Stage(name, f"Tests/EndToEnd/{name}.sh", load, ("build",), group) for name in names.split()]


def slow(load: Load, name: str, command: str, *needs: str) -> Stage:
    return Stage(name, command, load, needs, timeout_seconds=HOUR)


def slow_build(name: str, command: str) -> Stage:
    """Under root, Swift's build resets the niceness of its compilers to 0. It leaves the idle policy alone, so timed stages come first."""
    return slow(Load.COMPUTES, name, f"chrt --idle 0 {command}")


def real(name: str, command: str, *needs: str) -> Stage:
    """Real processes. One such stage runs at a time, while builds and seeds take the CPU time that it leaves."""
    return Stage(name, command, Load.TIMED, ("build", *needs), "long-processes", HOUR)


def soak(name: str, command: str, *needs: str) -> Stage:
    return Stage(name, command, Load.ALONE, needs, "soak", 8 * HOUR)


def engine_suites(folder: str, options: str, names: str, *needs: str, skip: str = SWEEPS) -> list[Stage]:
    targets = " ".join(f"Trireme{name}Tests" for name in names.split())
    suites = f"{folder}/engine.xctest --testing-library swift-testing"
    return [
        # The next build of suites replaces the bundle.
        Stage("build-engine", f"TRIREME_TEST_TARGETS='{targets}' Tools/build 'the suites of the engine' --product triremePackageTests {options}; "
              f"cp {folder}/triremePackageTests.xctest {folder}/engine.xctest", Load.COMPUTES, needs, timeout_seconds=HOUR),
        Stage("engine-parts", f"{suites} --filter '{ENGINE_PARTS}'", Load.WAITS, ("build-engine",), "engine suites"),
        Stage("models", f"{suites} --filter '{MODELS}' --skip '{skip}'", Load.COMPUTES, ("build-engine",), "engine suites"),
    ]


def small_cluster(folder: str) -> Stage:
    return Stage("small-cluster", f"Tests/EndToEnd/small-cluster.sh {folder}/trireme-bench", Load.TIMED, ("build",), "engine processes")


# Its threads yield to each other, which takes ten times as long on a busy machine.
SHIM = Stage("shim", "make shim-plain", Load.ALONE, groups="engine")

# `./run test engine` shares the small build of `./run bench`, which has no BoringSSL and no SwiftNIO. So it leaves out the tests of encryption.
# To end within 15 minutes, it also leaves out the explorer's, and the simulator's longest suites.
ENGINE_ALONE: list[Stage] = [
    SHIM,
    *engine_suites(".build/bench/release", SMALL, ENGINE_TARGETS, skip=f"{SWEEPS}|MixTests|SearchTests|SwitchTests|ComebackTests"),
    Stage("build", f"Tools/build 'the benchmark' --product trireme-bench {SMALL}", Load.COMPUTES, ("build-engine",), timeout_seconds=HOUR),
    small_cluster(".build/bench/release"),
]

REGULAR: list[Stage] = [
    SHIM,
    Stage("build", "Tools/build 'the products'; Tools/link-library .build/release .build/release/libtrireme.so", timeout_seconds=HOUR),
    small_cluster(".build/release"),
    *engine_suites(".build/release", "", f"{ENGINE_TARGETS} Explorer", "build"),
    Stage("build-suites", "Tools/build 'the suites' --build-tests --explicit-target-dependency-import-check error", Load.COMPUTES,
          ("build-engine",), timeout_seconds=HOUR),
    Stage("harness", "python3 -B -m unittest discover -s Tests/Runner; Tests/Runner/scripts.sh"),
    *scripts("cluster reads bench", "processes", Load.TIMED),
    *scripts("switched-off paths encryption ending", "networks", Load.TIMED),
    # The tests of shard hosts run one at a time, and mostly wait.
    Stage("shard-changes", f"{SUITES} --filter {HOSTS}/Changes/", Load.WAITS, ("build-suites",), "suites"),
    Stage("shard-hosts", f"{SUITES} --filter {HOSTS} --skip {HOSTS}/Changes/", Load.WAITS, ("build-suites",), "suites"),
    # It blocks its thread for up to a minute, and the tasks of other tests with it.
    Stage("fault-sites", f"{SUITES} --filter FaultTests/everySite", Load.WAITS, ("build-suites",), "suites"),
    # All tests of a process share a few threads. Beside anything that computes, their tasks would wait until their timeouts.
    Stage("replicas", rf"{FEW_AT_ONCE} {SUITES} --filter '^TriremeTests\.' --skip '{HOSTS}|FaultTests/everySite'", Load.ALONE, ("build-suites",), "suites"),
    Stage("parts", rf"{SUITES} --skip '^TriremeTests\.|{ENGINE_PARTS}|{MODELS}'", Load.ALONE, ("build-suites",), "suites"),
    *scripts("chaos network switch daemons faults strangers sites cards closed init", "networks"),
    *scripts("languages log device files settings compression resp redis-cluster access catchup announced watching remote backup "
             "founding recover returning replacing shards moves moments comparing contained c-library operable container program simulator consortium", "processes"),
    *(Stage(f"released-{part}", f"Tests/Compatibility/run {part}", Load.WAITS, ("build",), "compatibility processes") for part in ("data", "names", "c-symbols")),
    *scripts("clocks", "processes"),
    Stage("tuning", "Tests/Tuning/check.sh", needs=("build",)),
    Stage("lint", "make lint", Load.COMPUTES),
    Stage("mutants-places", "Tests/Mutants/run --places", Load.COMPUTES),
    Stage("released-symbols", "python3 -B -m unittest discover -s Tests/Compatibility; Tests/Compatibility/symbols.py", Load.COMPUTES, ("build",),
          "compatibility"),
    Stage("docs", "Tests/links-in-docs.py && Tests/names-in-docs.py && Tests/capabilities.py", Load.COMPUTES, ("build",)),
    Stage("bench-types", "Tests/small-bench-types", Load.COMPUTES, ("build",)),
    Stage("proof", f"Tests/Proof/prove.py; Tests/Proof/sentences.py; python3 -m unittest discover -s Tests/Proof; {FOLLOWED.format(seeds=2)}; "
          f"{{ {ONCE_REFUSED} }} | Tests/Proof/accept.py", Load.COMPUTES, ("build",)),
    Stage("seeds", ".build/release/trireme simulate --mix all --seed 201 --seeds 3", Load.COMPUTES, ("build",)),
]

SIMULATE = ".build/release/trireme simulate"
WALKS = ".build/release/trireme explore --steps --walks {walks} | Tests/Proof/accept.py"

LONG: list[Stage] = [
    slow_build("build-older", "Tests/Compatibility/build-release"),
    slow_build("build-static", "make static"),
    slow_build("build-memory", "make memory-build"),
    slow_build("build-races", "make race-build"),
    # This stage judges the throughput in each half second. Stages beside it can disturb that, even at a low priority.
    Stage("upgrade", "Tests/EndToEnd/upgrade.sh", Load.ALONE, ("build", "build-older"), "long-processes", HOUR),
    real("byzantine-upgrade", "Tests/EndToEnd/consortium-upgrade.sh", "build-older"),
    real("lossy-upgrade", "Tests/EndToEnd/switch.sh upgrade", "build-older"),
    real("released-programs", "for part in swift languages older-data large-data in-flight archives; do Tests/Compatibility/run $part; done", "build-suites"),
    real("registers", "Tests/EndToEnd/registers.sh"),
    real("kept", "Tests/EndToEnd/kept.sh; Tests/Chaos/kept.py --seed 1"),
    real("addresses", "Tests/EndToEnd/addresses.sh; Tests/Kernel/run 6.1 router"),
    real("kernel", "Tests/Kernel/run"),
    real("byzantine", "Tests/EndToEnd/consortium-links.sh"),
    real("changes", "Tests/EndToEnd/changes.sh --seed 1; Tests/EndToEnd/operable.sh changing_shards"),
    real("order-book", "Tests/EndToEnd/languages.sh kit book gevent"),
    *(real(name, f"Tests/EndToEnd/{name}.sh") for name in "filesystems growing directory lost-shards advice advice-hosts budgets busy-poll rocksdb kubernetes".split()),
    real("install", "make install-test", "build-static"),
    real("examples", "make embedding-test"),
    real("small-bench", "Tests/EndToEnd/small-bench.sh"),
    slow(Load.COMPUTES, "sweeps", f"{SUITES} --filter '{SWEEPS}'", "build-suites"),
    slow(Load.COMPUTES, "more-seeds", f"{SIMULATE} --mix all --seed 204 --seeds 27; {SIMULATE} --mix transfers --lists --seeds 200; "
         f"{SIMULATE} --registers --seeds 500; {SIMULATE} --byzantine --seeds 5000", "build"),
    slow(Load.COMPUTES, "proof-rules", "Tests/Proof/prove.py --rules; Tests/Proof/search.py founding; Tests/Proof/search.py readmission; Tests/Proof/search.py progress"),
    slow(Load.COMPUTES, "followed", f"{FOLLOWED.format(seeds=15)}; {WALKS.format(walks=300)}", "build"),
    slow(Load.COMPUTES, "mutants-check", "Tests/Mutants/run --check", "build"),
    slow(Load.COMPUTES, "refused-mutants", "Tests/Mutants/run --steps"),
    slow(Load.COMPUTES, "reference", "make docs", "build-suites"),
    slow(Load.ALONE, "counts", "make bench-check", "build"),
    slow(Load.ALONE, "shim-checked", "make -j2 shim-test"),
    slow(Load.ALONE, "threads", f"TRIREME_IO=threads {SUITES} --filter '{WITH_IO}'", "build-suites"),
    slow(Load.ALONE, "races", "make race-test", "build-races"),
    slow(Load.ALONE, "memory", "make memory-test", "build-memory"),
]

SOAK: list[Stage] = [
    soak("upgrade-shards", "Tests/EndToEnd/upgrade-directory.sh", "build"),
    soak("long-forms", f"TRIREME_IO=threads {SUITES} --filter ClusterFault; TRIREME_HUNT=1 TRIREME_CORE_SEEDS=5000 {SUITES} "
         "--filter 'TriremeCoreTests.*Random|StateTests|FaultTests|AnnouncedModelTests|TransactionHistoryTests|crashPointsAtFullSize'", "build-suites"),
    soak("many-seeds", f"make simulate; {SIMULATE} --registers --seeds 2000; {SIMULATE} --byzantine --seeds 100000", "build"),
    soak("many-followed", f"{FOLLOWED.format(seeds=1000)}; {WALKS.format(walks=3000)}", "build"),
    soak("fuzz", "Tests/Fuzz/run 60"),
    soak("mutants", "Tests/Mutants/run --folder .build_mutants --sample 20"),
]
