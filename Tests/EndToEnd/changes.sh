#!/usr/bin/env bash
# Runs Tests/Chaos/changes.py with the Redis libraries that it needs.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
has_namespaces && [ -c /dev/net/tun ] || skip_all "root, network namespaces and /dev/net/tun"
has_resp_libraries || exit 0
"$VENV/bin/python" -B "$ROOT/Tests/Chaos/changes.py" "$@"
