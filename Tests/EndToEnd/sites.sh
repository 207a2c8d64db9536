#!/usr/bin/env bash
# Convergent views: three sites of Examples/Sites are cut apart, write, and come together again.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
has_namespaces && [ -c /dev/net/tun ] || skip_all "root, network namespaces and /dev/net/tun"

timeout 200 python3 -B "$ROOT/Tests/EndToEnd/sites.py" "$WORK" &
wait $! || die "sites: exit code $?"
