#!/usr/bin/env bash
# Reaches messages that report a loss, follows their advice, and checks what data is left. Tests/Advice.md lists them.
#   Tests/EndToEnd/advice.sh [CASE...]: a case is a name such as old-copy, or one of its clusters, such as old-copy/three
set -euo pipefail
source "$(dirname "$0")/lib.sh"
source "$(dirname "$0")/loop.sh"
has_namespaces || skip_all "root and network namespaces"
if has_loops; then new_loop 32 512; fi
export ADVICE_LOOP=${LOOPS[0]:-}

PYTHONPATH=$ROOT/Benchmarks/network timeout 1800 unshare --net python3 -B "$ROOT/Tests/EndToEnd/advice.py" "$TRIREME" "$WORK" "$@" &
CHILDREN+=($!)
wait $! || die "advice: exit code $?"
