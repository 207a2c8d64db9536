# Trireme beside other replicated systems; see Benchmarks/peers/README.md. Included by the top Makefile.
#   make compare-peers [AERON=JAR] [ARGS="…"]   etcd, Valkey and Aeron Cluster, interleaved with Trireme

.PHONY: compare-peers
compare-peers: $(if $(TRIREME),,build)
	@Benchmarks/peers/compare_peers.py $(ARGS)
