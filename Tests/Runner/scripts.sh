#!/usr/bin/env bash
# The shell fixture's own checks must be able to fail, and ./run must choose the right build. Stand-ins replace trireme and the compiler.
set -euo pipefail
SUITE=harness
source "$(dirname "$0")/../EndToEnd/lib.sh"
cd "$WORK"

status() { printf '%s\n' "process $PROCESSES" "executedSlot 1,000 1,000 1,000" "commitIndex 7 7 7" "$HASHES"; }
agree() { HASHES=$1 PROCESSES=${2:-1 2 3} TRIREME=status DIR=. states_agree; }
agree "stateHash 3f 3f 3f" || die "equal states do not agree"
for row in "" stateHash "stateHash 3f 3f" "stateHash - - -" "stateHash 3f 3f 40" "stateHash 18446744073709551614 18446744073709551615 18446744073709551615"; do
    ! agree "$row" || die "the states agree with the row \"$row\""
done
! agree "stateHash 3f 3f 3f" "1 ended 3" || die "a replica that has ended agrees"
[ "$(take_ports && echo "$BASE_PORT")" != "$BASE_PORT" ] || die "two tests get the same ports"

for ending in 'exit 0' 'exec timeout 0.1 sleep 9' 'kill -KILL $$'; do
    ! (trap - EXIT && refuses no sh -c "echo no; $ending") 2>/dev/null || die "\"$ending\" passes for a refusal"
done

mkdir Tools
cp "$ROOT"/Tools/{bench,build} Tools
cp "$ROOT/run" .
install /dev/stdin Tools/swift <<'END'
#!/bin/bash
echo "[1/2] Compiling TriremeCore Advice.swift"
[ ! -e broken ] || { echo "A.swift:1: error: no"; exit 1; }
[[ $* == *--traits* ]] && binary=.build/bench/release/trireme-bench || binary=.build/release/trireme
install -D /dev/stdin $binary <<<$'#!/bin/sh\necho "${0##*/} $*"'
END
says '^trireme-bench bench --service counter --encryption off$' Tools/bench --service counter --encryption off
[ "$(wc -l <said.log)" = 2 ] || die "the build prints more than one line"
for option in --limits "--service kv" --service=kv "--clients remote" "--encryption on" --cluster=file; do
    rm -r .build
    read -ra words <<<"$option"
    says 'needs the whole binary' Tools/bench --seconds 1 "${words[@]}"
done
says '^trireme bench$' Tools/bench
says '^trireme cluster --data /var/tmp/trireme$' ./run cluster
says '^trireme cluster --data=other$' ./run cluster --data=other
touch broken
refuses 'error: no' Tools/bench
