#!/usr/bin/env bash
# Real sockets on a switch that loses and limits single packets.
#   Tests/EndToEnd/switch.sh upgrade [PROGRAM|COMMIT]: instead an upgrade under loss, by default from the last release
set -euo pipefail
source "$(dirname "$0")/lib.sh"
has_namespaces && command -v nft >/dev/null || skip_all "root, network namespaces and nftables"
OLDER=
[ $# = 0 ] || use_older "${@:2}"

TRIREME=$TRIREME TMPDIR=$WORK PYTHONPATH=$ROOT/Benchmarks/network timeout 600 python3 -B "$ROOT/Tests/EndToEnd/switch.py" ${OLDER:+"$OLDER"} &
wait $! || die "switch: exit code $?"
