"""What `./run test` and `make test-long` run. Among stages of one load, long ones come first."""

from stage import Load, Stage

HOUR = 3600
SUITES = ".build/release/triremePackageTests.xctest --testing-library swift-testing"
# Idle replicas poll, so many tests at once take three times as long.
FEW_AT_ONCE = "SWT_EXPERIMENTAL_MAXIMUM_PARALLELIZATION_WIDTH=8"
MODELS = r"^Trireme(Core|Explorer|Simulator)Tests\."
ENGINE_PARTS = r"^Trireme(Runtime|Storage|Transport)Tests\."
ENGINE_TARGETS = "Core Simulator Runtime Storage Transport"
SMALL = "--traits Bench --scratch-path .build/bench"
# Many fixed seeds of one mix. The regular stages keep the seeds that once failed, and ten of each mix.
SWEEPS = "SeedsEndWell|distantSeeds|discordantSeeds|CircumstanceTests/eachIsMet|faultsMeetReplicasAtRest|LinkSetsOf|aRemovedMemberRunsBeside|AtFullSize|CannotCarryTheLoad|aSlowSnapshotSlows|LoadNearlyFills"
FOLLOWED = ".build/release/trireme simulate --steps --mix all --seeds {seeds} | Tests/Proof/accept.py"
# Correct runs that are hard for the checker: a late answer of an ended epoch, a read through two epochs, a vote after a repair.
ONCE_REFUSED = " ".join(f".build/release/trireme {run} --steps;" for run in (
    "explore --seed 2212", "explore --seed 2331", "simulate --mix encrypted --seed 148", "simulate --mix wide --seed 225"))
WITH_IO = "DirectReceiveTests|RingDeviceTests|SharedDatagramTests|NetworkTests|WindowTests|ReplicaTests|ReplicaLifeTests|SnapshotTests"


def scripts(names: str, group: str, load: Load = Load.WAITS) -> list[Stage]:
    return [Stage(name, f"Tests/EndToEnd/{name}.sh", load, ("build",), group) for name in names.split()]


def slow(name: str, command: str, *needs: str) -> Stage:
    return Stage(name, command, Load.ALONE, needs, timeout_seconds=3 * HOUR)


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
    # All tests of a process share a few threads. Beside anything that computes, their tasks would wait until their timeouts.
    Stage("replicas", rf"{FEW_AT_ONCE} {SUITES} --filter '^TriremeTests\.'", Load.ALONE, ("build-suites",), "suites"),
    Stage("parts", rf"{SUITES} --skip '^TriremeTests\.|{ENGINE_PARTS}|{MODELS}'", Load.ALONE, ("build-suites",), "suites"),
    *scripts("chaos network switch daemons faults strangers sites cards", "networks"),
    *scripts("languages log device files settings compression resp redis-cluster access catchup announced watching remote backup "
             "recover returning replacing shards moves comparing contained c-library operable container simulator consortium", "processes"),
    Stage("tuning", "Tests/Tuning/check.sh", needs=("build",)),
    Stage("lint", "make lint mutants-check", Load.COMPUTES),
    Stage("docs", "Tests/links-in-docs.py && Tests/names-in-docs.py && Tests/capabilities.py", Load.COMPUTES, ("build",)),
    Stage("bench-types", "Tests/small-bench-types", Load.COMPUTES, ("build",)),
    Stage("proof", f"Tests/Proof/prove.py; Tests/Proof/sentences.py; python3 -m unittest discover -s Tests/Proof; {FOLLOWED.format(seeds=2)}; "
          f"{{ {ONCE_REFUSED} }} | Tests/Proof/accept.py", Load.COMPUTES, ("build",)),
    Stage("seeds", ".build/release/trireme simulate --mix all --seed 201 --seeds 10", Load.COMPUTES, ("build",)),
]

LONG: list[Stage] = [
    slow("upgrade", "Tests/EndToEnd/upgrade.sh", "build"),
    slow("older-upgrade", "Tests/EndToEnd/upgrade.sh 91547c5", "build"),
    slow("lossy-upgrade", "Tests/EndToEnd/switch.sh 44b896a4", "build"),
    slow("upgrade-shards", "Tests/EndToEnd/upgrade-shards.sh", "build"),
    slow("registers", "Tests/EndToEnd/registers.sh; .build/release/trireme simulate --registers --seeds 2000", "build"),
    slow("kept", "Tests/EndToEnd/kept.sh; Tests/Chaos/kept.py --seed 1", "build"),
    slow("addresses", "Tests/EndToEnd/addresses.sh; Tests/Kernel/run 6.1 router", "build"),
    slow("kernel", "Tests/Kernel/run", "build"),
    slow("byzantine", "Tests/EndToEnd/consortium-links.sh; .build/release/trireme simulate --byzantine --seeds 100000", "build"),
    slow("upgrade-directory", "Tests/EndToEnd/upgrade-directory.sh", "build"),
    slow("filesystems", "Tests/EndToEnd/filesystems.sh", "build"),
    slow("growing", "Tests/EndToEnd/growing.sh", "build"),
    slow("directory", "Tests/EndToEnd/directory.sh", "build"),
    slow("changes", "Tests/EndToEnd/changes.sh --seed 1; Tests/EndToEnd/operable.sh changing_shards", "build"),
    slow("order-book", "Tests/EndToEnd/languages.sh kit book gevent", "build"),
    slow("lost-shards", "Tests/EndToEnd/lost-shards.sh", "build"),
    slow("advice", "Tests/EndToEnd/advice.sh", "build"),
    slow("advice-hosts", "Tests/EndToEnd/advice-hosts.sh", "build"),
    slow("budgets", "Tests/EndToEnd/budgets.sh", "build"),
    slow("busy-poll", "Tests/EndToEnd/busy-poll.sh", "build"),
    slow("counts", "make bench-check"),
    slow("shim-checked", "make -j2 shim-test"),
    slow("threads", f"TRIREME_IO=threads {SUITES} --filter '{WITH_IO}'", "build-suites"),
    slow("sweeps", f"{SUITES} --filter '{SWEEPS}'", "build-suites"),
    slow("more-seeds", "make simulate SEEDS=50"),
    slow("proof-rules", "Tests/Proof/prove.py --rules; Tests/Proof/search.py readmission; Tests/Proof/search.py progress"),
    slow("followed-seeds", FOLLOWED.format(seeds=1000), "build"),
    slow("followed-walks", ".build/release/trireme explore --steps --walks 3000 | Tests/Proof/accept.py", "build"),
    slow("refused-mutants", "Tests/Mutants/run --steps"),
    slow("examples", "make embedding-test", "build"),
    slow("small-bench", "Tests/EndToEnd/small-bench.sh"),
    slow("reference", "make docs"),
    slow("install", "make install-test"),
    slow("races", "make race-test"),
    slow("memory", "make memory-test"),
    slow("fuzz", "Tests/Fuzz/run 60"),
    slow("mutants", "Tests/Mutants/run --sample 20 --folder .build_mutants"),
]
