# Trireme beside other replicated systems; see Benchmarks/peers/README.md. Included by the top Makefile.
#   make compare-peers [AERON=JAR] [ARGS="…"]   etcd, Valkey, Aeron Cluster and TigerBeetle, interleaved with Trireme

.PHONY: compare-peers
compare-peers: $(if $(TRIREME),,build $(if $(LEDGER),,build-ledger))
	@Benchmarks/peers/compare_peers.py $(ARGS)
