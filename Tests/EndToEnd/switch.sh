#!/usr/bin/env bash
# Real sockets on a switch that loses and limits single packets.
#   Tests/EndToEnd/switch.sh [PROGRAM|COMMIT]: with an older release, instead an upgrade from it under loss
set -euo pipefail
source "$(dirname "$0")/lib.sh"
has_namespaces && command -v nft >/dev/null || skip_all "root, network namespaces and nftables"
OLDER=
[ $# = 0 ] || use_older "$1"

TRIREME=$TRIREME TMPDIR=$WORK PYTHONPATH=$ROOT/Benchmarks/network timeout 600 python3 -B "$ROOT/Tests/EndToEnd/switch.py" ${OLDER:+"$OLDER"} &
wait $! || die "switch: exit code $?"
