#!/usr/bin/env bash
# Members that need not trust each other upgrade from the last release, one at a time.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
use_older "$@"

[ -x "${OLDER%/*}/consortium" ] || "$ROOT/Tools/build" "the older example" --package-path "${OLDER%/.build/*}" --product consortium
"$ROOT/Tests/EndToEnd/consortium-upgrade.py" "$TRIREME" "${OLDER%/*}/consortium" "$ROOT/.build/release/consortium" "$BASE_PORT" "$WORK" ||
    die "consortium-upgrade: exit code $?"
