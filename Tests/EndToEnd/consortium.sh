#!/usr/bin/env bash
# Examples/Consortium in real processes: the leader is killed and replaced by twins, and the honest members agree.
set -euo pipefail
source "$(dirname "$0")/lib.sh"

diff <(sed -n '/^struct Ledger/,/^}/p' "$ROOT/README.md") <(sed -n '/^struct Ledger/,/^}/p' "$ROOT/Examples/Consortium/Sources/consortium/Ledger.swift") ||
    die "the example's ledger is not the README's"
"$ROOT/Examples/Consortium/demo.py" "$TRIREME" "$ROOT/.build/release/consortium" "$BASE_PORT" || die "the example has failed"
