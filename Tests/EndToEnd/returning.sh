#!/usr/bin/env bash
# Under load, each of three members loses its process and its data, the one that orders included, and returns with an empty directory. No
# acknowledged write may be missing, and afterwards any one of them may fail.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
DIR=$WORK/cluster
mkdir -p "$DIR"
LOG=', "log": {"segmentMebibytes": 4, "segments": 8}'
file cluster "$LOG"
file manual "$LOG, \"readmit\": \"manual\""

ask() {
    echo "$1" >&"${WRITES[1]}"
    read -r ANSWER <&"${WRITES[0]}"
}

for i in 0 1 2; do start "$i" cluster --format; done
for i in 0 1 2; do eventually 60 ready "$i" || die "replica $i does not serve"; done
coproc WRITES { "$CLIENT" --rate 1000 "$BASE_PORT" $((BASE_PORT + 1)) $((BASE_PORT + 2)); }
sleep 4
ask mark
for lost in 1 2 0; do
    kill_it "$lost"
    rm -r "${DIR:?}/$lost"
    # Neither the word for a new member nor none is taken for it.
    ! "$TRIREME" serve --config "$DIR/cluster.json" --replica "$lost" --data "$DIR/$lost" >"$WORK/refused.log" 2>&1 || die "an empty directory starts"
    grep -q -- --join "$WORK/refused.log" || die "the refusal does not name --join: $(tail -n 1 "$WORK/refused.log")"
    [ "$lost" = 2 ] && settings=manual || settings=cluster
    start "$lost" "$settings" --join
    if [ "$lost" = 2 ]; then
        eventually 30 ready 2 || die "replica 2 does not serve after it has lost its data"
        sleep 1
        [ "$(counter 2 isForgetful)" = 1 ] || die "replica 2 counts again, though its file says that it waits for an operator"
        "$TRIREME" member readmit --data "$DIR/2" >"$WORK/member.log" || die "member readmit: $(cat "$WORK/member.log")"
    fi
    eventually 30 counts "$lost" || die "replica $lost does not count again: $("$TRIREME" status --ready "$DIR/$lost")"
    sleep 1
done
ask dip
DIP=${ANSWER% *}
grep -q 'Any one replica may fail' <("$TRIREME" member list --data "$DIR/0") || die "not every replica counts again"
# A later start is an ordinary one: the others remember nothing against it.
kill_it 1
start 1 cluster
eventually 30 counts 1 || die "replica 1 does not count after a restart"
[ "$(counter 1 readmissions)" = 0 ] || die "replica 1 was taken for one that has forgotten something"
# The two that returned last decide without the other one.
kill_it 1
eventually 20 bash -c "[ \"\$(timeout 5 redis-cli -p $BASE_PORT set after loss 2>/dev/null)\" = OK ]" || die "two that have returned decide nothing"
start 1 cluster
eventually 30 counts 1 || die "replica 1 does not return"
sleep 1
echo verify >&"${WRITES[1]}"
CHECKED=$(cat <&"${WRITES[0]}") || true
[[ $CHECKED == *"missing 0"* && $CHECKED == *linearizable* && $CHECKED != *"not linearizable"* ]] || die "writes are missing: $CHECKED"
eventually 30 stay_equal || die "the states differ: $(status_row stateHash)"
say "returning: all three members have lost their data, one after another, and the throughput was below 80 % of that before for $DIP ms at most; $CHECKED"
