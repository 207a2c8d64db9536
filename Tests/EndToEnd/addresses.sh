#!/usr/bin/env bash
# IPv6, names that come late, multicast across a router, and NAT: addresses.py has the cases.
#   Tests/EndToEnd/addresses.sh [CASE...]
set -euo pipefail
source "$(dirname "$0")/lib.sh"
has_namespaces || skip_all "root, iproute2 and network namespaces"
for program in nft smcrouted redis-cli; do command -v "$program" >/dev/null || skip_all "nftables, smcroute and redis-tools"; done
# The cases have an /etc/hosts of their own.
PYTHONPATH=$ROOT/Benchmarks/network:$ROOT/Examples/Consortium unshare --mount --net python3 -B -u "$ROOT/Tests/EndToEnd/addresses.py" "$WORK" "$@" || die "addresses"
