# Measurements beyond `make bench`; see Benchmarks/README.md. Included by the top Makefile.
#   make bench-network [ROWS="…"]   the transport under loss, shallow queues and rate limits, beside TCP (root)
#   make bench-network ARGS="…"     one run of replicas in network namespaces with shaped links (root)
#   make bench-hosts [ARGS="…"]     the same through a daemon on each, as on real hosts, beside bench-network (root)
#   make bench-moves [ARGS="…"]     what a move between shards costs their writers, and a transaction beside a command
#   make bench-overload [ARGS="…"]  clients with timeouts and retries after a burst, and at twice the capacity (root)
#   make bench-sites [ARGS="…"]     latency from each of some distant sites, in each ordering (root)
#   make bench-pauses [ARGS="…"]    each site's own pause when another dies: in one shard, in home shards, with registers (root)
#   make bench-byzantine [PARTS=…]  four members that need not trust each other: throughput, latency, failover, liars
#   make bench-failover [ARGS="…"]  the longest gap when the sequencer is killed or stopped, over 15 runs
#   make bench-quorums [MEMBERS="…"] small second-phase quorums beside majorities
#   make bench-votes [MEMBERS="…"] votes to everybody first beside votes to the sequencer first, by number of members
#   make micro-bench [ARGS="…"]     the hot paths, one by one
#   make micro-bench-check          the same against Benchmarks/Thresholds
#   make bench-recovery [ARGS="…"]  a log of a gigabyte recovered, beside its disk
#   make bench-restart ARGS=PROGRAM  the time from a start after kill -9 to the first write, beside another build
#   make bench-block-requests       block requests of one durable command, on ext4 and on a raw device (root)
#   make bench-snapshot [SIZE=MiB] [ENTRIES="N …"]  latencies beside snapshots of a large store and of a typed ledger, and without
#   make bench-catch-up [SIZE=MiB]  a cluster's throughput while a replica catches up by a snapshot
#   make bench-cores [CORES=N]      one replica whose state machine computes: fused, split and in partitions
#   make bench-shards [PARTS=links,cores,idle,lag,transactions]   throughput by the number of shards (links: root), an idle shard, a merged feed
#   make bench-interfaces [ARGS="…"]  CPU time of awaits, remote events, large tables, timers and other languages, also beside another checkout
#   make bench-store                CPU time of large and of lone Redis commands beside redis-server, and an idle replica's wake-ups
#   make bench-typed [ARGS="…"]     a typed service beside the same one in the raw layer
#   make bench-c [ARGS="ROUNDS SECONDS"]   a counter in C beside the same one in Swift, C++ and Rust
#   make bench-rocksdb [MEBIBYTES=1024]    what a state in RocksDB costs
#   make bench-rocksdb-large [ARGS="…"]    members whose state is eight times their memory: a kill, and a join under writes (root)
#   make bench-encryption [ARGS="…"]   throughput, CPU time and latency with encryption beside those without
#   make bench-remote [ARGS="…"]    CPU time and latency of a client over TCP beside one in a thread
#   make bench-instructions [ARGS="…"]   instructions, system calls and wake-ups of one lone command
#   make bench-turns [ARGS="…"]          its turns, datagrams and writes, and the instructions that its client waits for
#   make bench-check [ARGS=--record]     those counts, the ones at full load, in packets and the ledger's, against the recorded ones (root)
#   make bench-compression [ARGS="…"]  throughput with compression beside that without: on slow links (root), on the disk, of random bytes
#   make bench-exchange [SECONDS=N] orders a second and latencies of Examples/Exchange
#   make bench-ledger [ARGS="ACCOUNTS TRANSFERS"]   a ledger with large tables beside one without, its snapshot and its restart
#   make compare [ARGS="…"]         redis beside Trireme
#   make bench-yardstick YARDSTICK=PROGRAM [ARGS="…"]   the counts of bench-instructions beside those of a bare program of the same work

.PHONY: bench-moves bench-hosts bench-restart bench-recovery bench-snapshot bench-catch-up bench-network bench-sites bench-pauses bench-byzantine bench-failover bench-quorums bench-votes bench-cores micro-bench micro-bench-check compare \
  bench-overload bench-yardstick bench-shards bench-c bench-rocksdb bench-rocksdb-large bench-interfaces bench-store bench-typed bench-exchange build-ledger bench-ledger bench-encryption bench-remote bench-instructions bench-turns bench-check bench-block-requests bench-compression
bench-network: build
	Benchmarks/network/$(if $(ARGS),run $(ARGS),conditions.py $(ROWS))

bench-hosts: build
	Benchmarks/network/hosts $(ARGS)

bench-overload: build
	Benchmarks/network/overload.py $(ARGS)

bench-moves: build
	Benchmarks/network/moves.py $(ARGS)

bench-sites: build
	Benchmarks/network/sites $(ARGS)
bench-byzantine:
	Tools/build 'the load of Byzantine members' --product byzantine-load
	.build/release/byzantine-load .build/byzantine-bench $(PARTS)

bench-pauses:
	Tools/build 'the load of sites' --product site-load
	Benchmarks/network/pauses.py $(ARGS)

bench-failover: build
	Benchmarks/compare/failover $(ARGS)

bench-restart: build
	Benchmarks/compare/restart $(ARGS)

bench-encryption: build
	Benchmarks/compare/encryption $(ARGS)

bench-remote: build
	Benchmarks/compare/remote $(ARGS)

bench-instructions: build
	Benchmarks/compare/instructions $(ARGS)

bench-turns: build
	Benchmarks/compare/turns $(ARGS)

bench-check: build build-ledger
	Benchmarks/compare/counts $(ARGS)

bench-compression: build
	Benchmarks/compare/compression $(ARGS)

bench-quorums: build
	for replicas in $(or $(MEMBERS),5 7 9); do \
	  $(BINARY) bench --replicas $$replicas --seconds 3 --versus "--quorums $$((replicas - 1)),2,$$(((replicas + 3) / 2))" $(ARGS) || exit; done

bench-votes: build
	for replicas in $(or $(MEMBERS),5 9 12 15); do \
	  $(BINARY) bench --replicas $$replicas --durability memory --seconds 3 --gather-votes off --versus "--gather-votes on" $(ARGS) || exit; done

bench-block-requests: build
	Benchmarks/compare/block-requests $(ARGS)

bench-recovery: build
	$(BINARY) bench-recovery $(ARGS)

bench-snapshot: build
	$(BINARY) bench-snapshot $(if $(SIZE),--size $(SIZE)) $(ARGS)
	for entries in $(or $(ENTRIES),1000000 10000000); do $(BINARY) bench-snapshot --entries $$entries --rate 50000 $(ARGS) || exit; done

bench-catch-up: build
	$(BINARY) bench-catch-up $(if $(SIZE),--size $(SIZE)) $(ARGS)

bench-cores: build
	$(BINARY) bench-cores $(if $(CORES),--cores $(CORES)) --report .build/bench-cores.html $(ARGS)

bench-shards: PARTS ?= links,cores,idle,lag,transactions
bench-shards: build
	$(if $(findstring links,$(PARTS)),Benchmarks/network/run --shards --link-rate 100mbit,$(BINARY) bench-shards) --parts $(PARTS) \
	  --json .build/bench-shards.json --report .build/bench-shards.html $(ARGS)

bench-interfaces: test-setup
	Benchmarks/interfaces/costs $(ARGS)

bench-store: build
	Benchmarks/interfaces/store $(ARGS)

bench-typed: build
	$(BINARY) bench-typed $(ARGS)

bench-c: test-setup
	Benchmarks/c/run $(ARGS)

bench-rocksdb: test-setup
	$$(Examples/RocksDB/build Benchmarks/rocksdb/costs.cpp) /var/tmp/trireme-rocksdb-$$$$ $(or $(MEBIBYTES),1024)

bench-rocksdb-large: test-setup build
	Benchmarks/rocksdb/large.py $(ARGS)

bench-exchange: setup
	swift run -c release --package-path Examples/Exchange exchange-bench $(SECONDS)

build-ledger: setup
	@Tools/build 'the ledger' --product ledger-bench

bench-ledger: build-ledger
	.build/release/ledger-bench $(ARGS)

micro-bench: setup
	swift package --package-path Benchmarks benchmark --no-progress $(ARGS)

# The tool's code is 2 where something is slower than its threshold and 4 where everything that differs is faster.
micro-bench-check: setup
	cd Benchmarks && swift package benchmark thresholds check --no-progress || [ $$? = 4 ]

compare: build test-setup
	Benchmarks/compare/run $(ARGS)

bench-yardstick: build
	Benchmarks/compare/instructions --yardstick "$(or $(YARDSTICK),$(error name a program with YARDSTICK=))" $(ARGS)
