#!/usr/bin/env bash
# Members that need not trust each other, on hosts with real links between them.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
has_namespaces && [ -c /dev/net/tun ] || skip_all "root, network namespaces and /dev/net/tun"

timeout 400 python3 -uB "$ROOT/Tests/EndToEnd/consortium-links.py" "$WORK" &
wait $! || die "consortium-links: exit code $?"
