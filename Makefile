# What ./run calls, the script with the README's commands, once it has installed make.
#   make bench [ARGS="…"]   three replica processes on this machine, measured
#   make test, test-long    the regular checks, and the slow ones; ARGS=--list names their stages
#   make example            three replicas of a service with its own program (Examples/Ledger)
#   make packages, install  for hosts without a Swift toolchain (docs/operating/install.md)
SHELL := /bin/bash
.DEFAULT_GOAL := help
BINARY := .build/release/trireme
# Of each mix.
SEEDS ?= 200
# Scripts with type annotations: every new one belongs here.
TYPED_PYTHON = Tests/EndToEnd/relay.py Tests/EndToEnd/intruder.py Benchmarks/compare/encryption Benchmarks/compare/remote Benchmarks/compare/paired.py Benchmarks/compare/instructions Benchmarks/compare/turns Benchmarks/compare/slowed.py Benchmarks/compare/counts Benchmarks/compare/curve Benchmarks/compare/compression $(wildcard Tools/Reference/*.py) Tests/names-in-docs.py Tests/core-view.py Benchmarks/compare/failover Benchmarks/network/sites_table.py
TYPED_PYTHON += Tests/EndToEnd/pipeline.py Tests/EndToEnd/pipeline-in-parts.py Tests/EndToEnd/redis-cluster.py Tests/EndToEnd/greedy.py Tests/EndToEnd/redis-moves.py Tests/EndToEnd/moments.py
TYPED_PYTHON += Examples/Consortium/demo.py Tools/unicode-tables.py Tests/links-in-docs.py Tests/capabilities.py Tests/layers.py Tests/formats.py Tests/EndToEnd/shards-page.py Tests/EndToEnd/program-page.py $(wildcard Tests/Runner/*.py)
TYPED_PYTHON += $(addprefix Benchmarks/network/,resp.py topology.py run namespaces.py follow.py pauses.py moves.py large_moves.py switched.py conditions.py troubles.py) Tests/EndToEnd/switch.py Tests/Chaos/shards.py Tests/Chaos/transfers.py
TYPED_PYTHON += $(wildcard Benchmarks/peers/*.py Clients/Python/*.py Clients/Python/trireme/*.py Tests/Python/*.py Tests/Proof/*.py Packaging/*.py)
TYPED_PYTHON += Benchmarks/compare/restart $(addprefix Benchmarks/interfaces/,costs calls.py store) Benchmarks/network/overload.py Benchmarks/rocksdb/large.py Tests/Mutants/compiles.py $(wildcard Tests/Compatibility/*.py)
SHELL_SCRIPTS = $$(Tests/files -z | xargs -0 grep -lsE '^\#!.*bash') $$(Tests/files '*.sh')
# Suites whose code runs in several threads.
THREADED := TriremeTests\.|TriremeAdminTests|Byzantine(Replica|Founding)Tests|RespPortTests|LocalServerTests|TriremeTransportTests|TriremeBenchTests|RingDeviceTests
THREADED_TARGETS := TriremeTests $(foreach name,Admin Bench Byzantine Service Storage Transport,Trireme$(name)Tests)
# Suites that take seconds in a debug build.
QUICK := TriremeWireTests|TriremeCLITests|TriremeTuningTests|TriremeBenchTests|TriremeRuntimeTests|TriremeTransportTests|Section|CodecTests|TranscriptTests
CORPUS := Tests/TriremeSimulatorTests/Corpus.txt

-include Benchmarks/benchmarks.mk
-include Benchmarks/peers/peers.mk
-include Tuning/install.mk

.PHONY: help setup test-setup build simulator bench test simulate search explore walks soak quick race-build race-test memory-build memory-test example lint test-build unit-test threads-test embedding-test tuning-test end-to-end-test test-long chaos upgrade-test fuzz docs docs-check tables fresh-machine-test numa-test mutants mutants-check clean

help:
	@sed -n '2,5s/^# *//p' Makefile

# Packages that are missing.
setup:
	@./run install bench

test-setup:
	@./run install test

build: setup
	@Tools/build trireme --product trireme

# `trireme simulate` and `trireme explore` exec a second executable beside trireme.
simulator: build
	@Tools/build trireme-simulator --product trireme-simulator

bench: setup
	@Tools/bench $(ARGS)

# The first seeds of each mix are among the unit tests.
simulate: simulator
	$(BINARY) simulate --mix all --seed 201 --seeds $(SEEDS)
	$(BINARY) simulate --mix transfers --lists --seeds $(or $(TRANSFER_SEEDS),1000)

# Every crash point of a small workload, every directed link set of three replicas and samples at five and seven.
search: simulator
	$(BINARY) simulate --crash-points
	$(BINARY) simulate --link-sets

# Every interleaving of the configurations of docs/internals/testing.md: some minutes, one thread.
explore: simulator
	$(BINARY) explore --replicas 2 --quorums 2,1,2 --candidacies 2 --crashes 1 --batches 1
	$(BINARY) explore --replicas 2 --quorums 1,2,2 --candidacies 3 --crashes 0 --batches 1
	$(BINARY) explore --replicas 2 --quorums 2,1,2 --candidacies 2 --crashes 1 --batches 1 --gather
	$(BINARY) explore --replicas 2 --quorums 1,2,2 --candidacies 1 --crashes 1 --batches 2 --states 5000000
	$(BINARY) explore --replicas 3 --quorums 2,2,3 --candidacies 1 --crashes 0 --batches 1
	$(BINARY) explore --replicas 2 --quorums 2,2,2 --candidacies 1 --losses 1 --batches 1
	$(BINARY) explore --replicas 2 --quorums 2,2,2 --candidacies 2 --losses 1 --batches 1 --states 5000000
	$(BINARY) explore --replicas 2 --quorums 2,1,2 --candidacies 1 --replacements 1 --batches 1
	$(BINARY) explore --replicas 2 --quorums 1,2,2 --candidacies 1 --replacements 2 --batches 1 --states 5000000
	$(BINARY) explore --replicas 2 --quorums 2,2,2 --candidacies 1 --replacements 1 --batches 1 --ordering fast --states 5000000
	$(BINARY) explore --replicas 2 --quorums 2,1,2 --candidacies 1 --crashes 1 --replacements 1 --batches 1 --states 5000000
	$(BINARY) explore --replicas 3 --quorums 2,2,3 --candidacies 2 --losses 1 --batches 1 --states 5000000
	$(BINARY) explore --replicas 2 --quorums 2,2,2 --candidacies 1 --crashes 0 --batches 1 --ordering fast
	$(BINARY) explore --replicas 2 --quorums 2,2,2 --candidacies 2 --crashes 0 --batches 1 --ordering mixed --states 5000000
	$(BINARY) explore --replicas 2 --quorums 2,2,2 --candidacies 2 --crashes 0 --batches 1 --ordering fast --states 5000000
	$(BINARY) explore --replicas 2 --quorums 2,1,2 --candidacies 2 --crashes 1 --batches 1 --ordering rotating --states 5000000
	$(BINARY) explore --replicas 2 --quorums 2,1,2 --candidacies 1 --replacements 1 --snapshots 1 --batches 1 --states 5000000
	$(BINARY) explore --replicas 2 --quorums 2,2,2 --candidacies 1 --freezes 1 --batches 1 --states 5000000
	$(BINARY) explore --replicas 3 --quorums 3,1,2 --candidacies 2 --crashes 0 --batches 1 --announce 1 --states 5000000

# Random walks through the explorer's model, on all cores: make walks SECONDS=3600 [SEED=N]. Some minutes go through every combination.
walks: simulator
	$(BINARY) explore --seconds $(or $(SECONDS),600) --seed $(or $(SEED),1)

# The stages of `./run test --list soak`, then new seeds on all cores for HOURS or SECONDS (600); those that fail are added to the corpus, which make test
# replays.
soak: test-setup
	@./run test-long --resume soak
	$(BINARY) simulate --soak $(if $(HOURS),$$(awk 'BEGIN { print $(HOURS) * 3600 }'),$(or $(SECONDS),600)) --corpus $(CORPUS) $(ARGS)

# After a change: the format of the changed files, and the tests of FILTER in a debug build. By default, the suites that need no long runs.
quick: setup
	@Tests/quick '$(or $(FILTER),$(QUICK))'

# The suites under the thread sanitizer, as far as their code runs in several threads; and under the address sanitizer.
# All at once, the slowed tests would run into their timeouts.
FEW_AT_ONCE := SWT_EXPERIMENTAL_MAXIMUM_PARALLELIZATION_WIDTH=6
# All tests of a process share a few threads, and some block theirs for seconds. The tasks of these suites would wait until their timeouts.
APART := ShardHostTests|Byzantine(Replica|Founding)Tests
UNDER_THREAD = $(FEW_AT_ONCE) TSAN_OPTIONS="allocator_may_return_null=1 suppressions=$(CURDIR)/Tests/thread-sanitizer.txt" \
  .build_thread/release/triremePackageTests.xctest --testing-library swift-testing --skip 'FaultTests|FirstCommandAtOnce|SwapsItsDictionary|everyAllocationIsCounted|StaysReadyWhileTheyFire'
# A digest is so slow here that replicas compare one only every few minutes, and SwapsItsDictionary waits for that.
# StaysReadyWhileTheyFire gives one large command a second, which is enough here only while no other test runs.
race-build: test-setup
	TRIREME_RACES=1 TRIREME_TEST_TARGETS='$(if $(FILTER),,$(THREADED_TARGETS))' Tools/build "the suites" --product triremePackageTests --scratch-path .build_thread
# A sanitizer has its own allocator, so it leaves out the test that counts allocations.
race-test: race-build
	@for module in .build_thread/release/Trireme*.build; do grep -qs __tsan_func_entry $$module/*.o || echo "not checked for races: $$(basename $$module .build)"; done
	$(UNDER_THREAD) --filter '$(or $(FILTER),$(THREADED))' $(if $(FILTER),,--skip '$(APART)')
	$(if $(FILTER),,$(UNDER_THREAD) --filter '$(APART)')
# In parts, since a test's time limit also runs while it waits for its turn. Behind tests that compute, it waits again at each await.
MODELS := ^Trireme(Core|Explorer|Simulator)Tests\.
# The address sanitizer skips the sweeps: they are long already, and it slows them down many times.
SWEEPS = $(shell cd Tests/Runner && python3 -B -c 'import stages; print(stages.SWEEPS)')
UNDER_ADDRESS = $(FEW_AT_ONCE) ASAN_OPTIONS=allocator_may_return_null=1:detect_leaks=0:suppressions=Tests/address-sanitizer.txt TRIREME_CORE_SEEDS=50 \
  .build_address/release/triremePackageTests.xctest --testing-library swift-testing $(if $(FILTER),,--skip 'everyAllocationIsCounted|everySite|StateTests|ExplorerTests|$(SWEEPS)|seedsThatOnceFailed')
memory-build: test-setup
	Tools/build "the suites" --product triremePackageTests --sanitize address --scratch-path .build_address
memory-test: memory-build
	$(UNDER_ADDRESS) --filter '$(or $(FILTER),^TriremeTests\.)' $(if $(FILTER),,--skip '$(APART)')
	$(if $(FILTER),,$(UNDER_ADDRESS) --filter '$(APART)')
	$(if $(FILTER),,$(UNDER_ADDRESS) --filter '^TriremeAdminTests\.')
	$(if $(FILTER),,$(UNDER_ADDRESS) --skip '^Trireme(Admin)?Tests\.|$(APART)|$(MODELS)')
	$(if $(FILTER),,$(UNDER_ADDRESS) --filter '$(MODELS)')

# Inputs that libFuzzer makes up, for everything that takes bytes from outside: make fuzz SECONDS=600 [DECODER=resp].
fuzz: test-setup
	Tests/Fuzz/run $(or $(SECONDS),60) $(DECODER)

# A replica on an emulated machine with two NUMA nodes: make numa-test KERNEL=/boot/vmlinuz-…, with qemu-system-x86 and busybox-static.
numa-test: build
	Tests/Numa/run "$(KERNEL)" 0
	Tests/Numa/run "$(KERNEL)" 1

# The C shim's own tests, also under the thread, address and undefined-behaviour sanitizers.
-include Tests/CTriremeTests/shim.mk
$(SHIM_DIRECTORY)/tests $(SHIM_DIRECTORY)/tests-thread $(SHIM_DIRECTORY)/tests-address: | test-setup

test-build: test-setup
	@Tools/build "the suites" --build-tests

unit-test: test-setup
	@Tests/run suites sweeps

threads-test: test-setup
	@Tests/run threads

# Real replicas and clients in namespaces, under faults that a seed draws: make chaos ARGS="--seconds 60 --seed S". Root only.
chaos: test-setup
	@Tools/build trireme --product trireme
	@Tools/build acknowledged-writes --product acknowledged-writes
	Tests/Chaos/run $(ARGS)

# Replicas of an earlier program are replaced by today's, one by one, under load: make upgrade-test [OLDER=COMMIT, or a program's path].
upgrade-test: test-setup
	@Tools/build trireme --product trireme
	@Tools/build acknowledged-writes --product acknowledged-writes
	Tests/EndToEnd/upgrade.sh $(OLDER)

# Real processes: the bench, and a cluster under redis-benchmark and kill -9.
end-to-end-test: test-setup
	@Tests/run processes networks

example: build
	TRIREME=$(CURDIR)/$(BINARY) Examples/Ledger/run

# docs/start.md, followed in an empty folder.
embedding-test: test-setup build library
	Tests/Embedding/run

# The files of Tuning under the tools that read them; sets nothing.
tuning-test: simulator library test-setup
	Tests/Tuning/check.sh

# Formatting and plain mistakes, in every language of the tree.
#
# A script that fails with any part of a pipe (pipefail) must not end one with grep -q: the program before it may still write when that has found
# its word, and then fails. It reads from the program instead: grep -q WORD <(PROGRAM).
lint: test-setup
	pyflakes3 $(TYPED_PYTHON) Tests/EndToEnd/sites.py Tests/EndToEnd/consortium-links.py Tests/EndToEnd/register-client.py Tests/Chaos/changes.py Tests/Chaos/kept.py \
	  Tests/EndToEnd/addresses.py Tests/EndToEnd/manifest.py Tests/Kernel/guest.py Tests/EndToEnd/consortium-upgrade.py
	mypy --strict --scripts-are-modules --cache-dir .build/mypy $(TYPED_PYTHON)
	swift format lint --strict --parallel --recursive Package.swift Sources Tools $(filter-out Tests/Compatibility/,$(wildcard Tests/*/)) Examples Benchmarks
	Tests/lint-rust
	clang++ -std=c++20 -fsyntax-only -Wall -Wextra -Wconversion -Wshadow -Wpedantic -Werror -I Sources/Bindings/CTriremeAPI/include -I Clients/Cpp \
	  Examples/Cpp/*.cpp Examples/OrderBook/Cpp/*.cpp $(filter-out %/warnings.cpp,$(wildcard Tests/Cpp/*.cpp)) Benchmarks/c/*.cpp Benchmarks/interfaces/*.cpp \
	  -I Examples/RocksDB Examples/RocksDB/*.cpp Benchmarks/rocksdb/*.cpp
	Tests/core-view.py
	Tests/layers.py
	Tests/formats.py
	python3 -B Tools/Reference/comments.py
	shellcheck --severity=warning $(SHELL_SCRIPTS)
	! grep -nE '\| *grep -[A-Za-z]*q' $(SHELL_SCRIPTS)
	cppcheck --quiet --error-exitcode=1 --enable=warning,portability,performance --inline-suppr \
	  -I Sources/Engine/CTrireme/include -I Sources/Engine/CTrireme -I Sources/Base/CTriremeClock/include \
	  Sources/Engine/CTrireme Sources/Base/CTriremeClock Sources/Base/CTriremeThread Tests/CTriremeTests
	cppcheck --quiet --error-exitcode=1 --enable=warning,portability,performance --inline-suppr \
	  -I Sources/Bindings/CTriremeAPI/include Sources/Bindings Examples/C Tests/CInterface Benchmarks/c Tools/*.c \
	  Sources/Remote/CTriremeSockets Sources/Security/CTriremeCrypto Benchmarks/compare/tcp-round-trip.c Benchmarks/peers

# The API reference, in .build/reference. It says how to view it.
docs: test-setup
	python3 -B Tools/Reference/build.py

# Links and anchors, the length of each page, and the files, commands, options, counters and settings that the documents name.
docs-check: simulator test-setup
	Tests/links-in-docs.py
	Tests/names-in-docs.py
	Tests/capabilities.py

# Writes the two generated tables of docs/internals again.
tables: simulator
	{ sed '/^| /,$$d' docs/internals/delays.md; $(BINARY) simulate --delays; } >.build/table && cp .build/table docs/internals/delays.md
	{ sed '/^| /,$$d' docs/internals/quorum-systems.md; $(BINARY) quorums --table; } >.build/table && cp .build/table docs/internals/quorum-systems.md

# Each planted bug's text is still in the code, and compiles.
mutants-check: test-setup
	@Tools/build "the products"
	Tests/Mutants/run --check

# Tests/Runner/stages.py has the stages: make test ARGS=--list, make test-long ARGS="kernel races".
test: test-setup
	@Tests/run $(ARGS)

test-long:
	@./run test-long $(ARGS)

# The README's two commands, or COMMAND, on a machine with nothing but a Swift toolchain: its head names the variables.
fresh-machine-test:
	Tests/FreshMachine/run $(if $(COMMAND),"$$COMMAND")

# Whether the tests notice bugs: Tests/README.md. make mutants ARGS="--only 7,23" tries two of them.
mutants: test-setup
	Tests/Mutants/run $(ARGS)

clean:
	rm -rf .build
