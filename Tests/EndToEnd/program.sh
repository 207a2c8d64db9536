#!/usr/bin/env bash
# A typed service as a ServiceProgram (Tests/EndToEnd/Jobs): its commands, its own task, its figures, and `trireme follow` and `bench` at it.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
JOBS=$ROOT/.build/release/jobs
DIR=$WORK
cd "$WORK"
umask 077

soon() { eventually 60 says_now "$@" || die "program: ${*:2}: no \"$1\" in $(cat said.log)"; }
says_now() { "${@:2}" >said.log 2>&1 && grep -q -- "$1" said.log; }
add() { echo "{\"add\": {\"queue\": \"$1\", \"id\": $2, \"afterMilliseconds\": ${3:-3600000}}}"; }
field() { python3 -c 'import json, sys; print(json.loads(sys.stdin.readline())[sys.argv[1]])' "$1"; }
metrics() { curl -sf --noproxy '*' "$1/metrics"; }
# local_cluster NAME OPTION…
local_cluster() {
    launch 9 "$1.log" "$JOBS" cluster --data "$1" --client-port "$BASE_PORT" --durability memory "${@:2}"
    soon 'shows how they fare' cat "$1.log"
    PAGE=$(sed -n 's|^\(http://.*\)/ shows how they fare$|\1|p' "$1.log")
}
AT=127.0.0.1:$BASE_PORT

says afterMilliseconds "$JOBS" schema
says -- "$JOBS" --help && grep -q 'USAGE: jobs' said.log || die "program: the help does not name it"
refuses 'do not fit serve.*--wrok' "$JOBS" cluster --data mistyped -- --wrok add
[ ! -e mistyped ] || die "program: a mistyped option has left a directory"

# A local cluster, whose tasks each add a job.
local_cluster trial -- --work add --log-format json
says "replica 2 pid [0-9]* clients 127.0.0.1:$((BASE_PORT + 2))" cat trial.log
soon '^3$' "$TRIREME" call "$AT" --query '"own"'
says '^4$' "$TRIREME" call "$AT" "$(add '<b>bold</b>' 0)"
says '^5$' "$TRIREME" call "$AT" "$(add mail 7 1)"
first=$(timeout 60 "$TRIREME" follow "$AT" --oldest --count 1)
[ "$(field event <<<"$first")" = "{'due': {'id': 7}}" ] || die "program: follow has printed $first"
for line in 'trireme_service_gauge{name="open jobs"} 5' 'trireme_service_pending_timers 4' 'trireme_service_commands_total{case="add"} 5' \
    'trireme_service_commands_total{case="finish"} 0'; do
    soon "^$line\$" metrics "$PAGE"
done
if has_browser; then
    python3 -B "$ROOT/Tests/EndToEnd/program-page.py" "$PAGE" "${PICTURES:-}" || die "program: the page shows something else"
else
    skip "the page" Chromium
fi

# A follower goes on behind its cursor, and at another replica when its own dies.
launch 8 follow.log "$TRIREME" follow "$AT" --after "$(field cursor <<<"$first")" --count 2
says . "$TRIREME" call "$AT" "$(add mail 8 1)"
soon '"id": 8' cat follow.log
kill -KILL "$(sed -n 's/^replica 0 pid \([0-9]*\).*/\1/p' trial.log)"
says . "$TRIREME" call "127.0.0.1:$((BASE_PORT + 1))" "$(add mail 9 1)"
eventually 60 has_ended 8 && wait "${PIDS[8]}" && [ "$(grep -o '"id": [0-9]*' follow.log | xargs)" = "id: 8 id: 9" ] || die "program: follow has a gap or a duplicate"
refuses 'cannot be written' sh -c '"$@" >/dev/full' - "$TRIREME" follow "127.0.0.1:$((BASE_PORT + 1))" --oldest
refuses 'has no shard 1' "$TRIREME" follow "127.0.0.1:$((BASE_PORT + 1))" --after "$(field cursor <<<"$first" | sed 's/0=/1=/')"
status=0
timeout 30 "$TRIREME" follow "127.0.0.1:$((BASE_PORT + 1))" --oldest | head -n 1 >/dev/null || status=$?
[ $status = 141 ] || die "program: follow has ended with $status after its reader"
refuses 'is no cursor' "$TRIREME" follow "$AT" --after 17

# The benchmark translates JSON by the cluster's schema.
printf '%s\r\n' '{"finish": {"queue": "mail", "id": 7}}' '' '{"finish": {"queue": "mail", "id": 8}}' >finish.jsonl
BENCH=("$TRIREME" bench --target "trireme://127.0.0.1:$((BASE_PORT + 1))" --rate 200 --seconds 0.3 --warmup 0 --commands finish.jsonl)
says . "${BENCH[@]}"
says '^1$' "$TRIREME" call "127.0.0.1:$((BASE_PORT + 1))" --query '"mail"'
echo '{"finish": {"queue": "mail"}}' >>finish.jsonl
refuses 'line 4.*id' "${BENCH[@]}"
stop 9
[ "$(grep -c '^{"time": "20[^"]*Z", "level": "notice", "message": "the task was cancelled", "replica": [12]}$' trial.log)" = 2 ] || die "program: a stop cancels no task"
say "program: a local cluster serves, and shows its gauges, commands and events"

# One durable replica with users.
cat >one.json <<END
{"clusterID": "$ID", "interface": "lo", "group": {"port": $GROUP}, "allowSingleCopy": true, "log": {"segmentMebibytes": 1, "segments": 8},
 "usersFile": "users", "tls": {"certificate": "member.pem", "privateKey": "member.key"},
 "members": [{"id": 0, "address": "127.0.0.1", "clientPort": $BASE_PORT}]}
END
certificate member -addext subjectAltName=IP:127.0.0.1
"$TRIREME" user add users first --permission write >first.secret
SERVE=("$JOBS" serve --config one.json --data one --format)
python3 -u -c 'import socket
with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
    manager.bind("notify")
    while True: print(manager.recv(999).decode())' >notify.log &
CHILDREN+=($!)
eventually 30 test -S notify
NOTIFY_SOCKET=$WORK/notify launch 0 one.log "${SERVE[@]}" --log-level warning
soon READY=1 cat notify.log
says '^1$' "$TRIREME" call "$AT" --authority member.pem --user first --secret-file first.secret "$(add mail 1)"
refuses 'TLS.*--authority' "$TRIREME" follow "$AT" --tls
"$TRIREME" user add users second --permission write >second.secret
"$TRIREME" user remove users first
soon '^2$' "$TRIREME" call "$AT" --authority member.pem --user second --secret-file second.secret "$(add mail 2)"
kill -HUP "${PIDS[0]}"
refuses . "$TRIREME" call "$AT" --authority member.pem --user first --secret-file first.secret --query '"mail"'
# A certificate that is not valid yet is taken once it is, although no file changes then.
mkdir ca && : >ca/index && echo 01 >ca/serial
printf '[ca]\ndefault_ca=d\n[d]\ndatabase=ca/index\nserial=ca/serial\nnew_certs_dir=ca\ndefault_md=sha256\npolicy=p\ncopy_extensions=copy\n[p]\n' >ca/settings
openssl req -new -key member.key -subj /CN=renewed -addext subjectAltName=IP:127.0.0.1 -out ca/request 2>openssl.log
openssl ca -batch -config ca/settings -selfsign -keyfile member.key -preserveDN -in ca/request -notext -days 90 \
    -startdate "$(date -u -d '+4 seconds' +%y%m%d%H%M%SZ)" -out member.pem 2>openssl.log
soon '^2$' "$TRIREME" call "$AT" --authority member.pem --user second --secret-file second.secret --query '"mail"'
! grep -q ' info ' one.log || die "program: --log-level has no effect"
says 'has the state' "$TRIREME" backup --data one one.backup
stop 0
says 'this program restores' "$JOBS" verify one.backup
head -c -1 one.backup >short.backup
refuses '^jobs verify: ' "$JOBS" verify short.backup

# The key-value store never touches this data.
sed 's/clientPort/respPort/' one.json >store.json
refuses "that service's own program" "$TRIREME" serve --config store.json --data one
refuses "that service's own program" "$TRIREME" recover --from one --config one.json --accept-loss wrong.backup

# The advice of recover works as it is printed.
"$JOBS" recover --from one --config one.json --accept-loss recovered >recover.log || die "program: recover has failed"
PATH=$ROOT/.build/release:$PATH bash -ec "$(sed -n 's/^    \(printf\|trireme restore\)/\1/p' recover.log)" >restore.log 2>&1 || die "program: the advice of recover fails"
read -ra advised < <(sed -n 's/^    jobs serve/serve/p' recover.log)
launch 0 recovered.log "$JOBS" "${advised[@]}"
soon '^2$' "$TRIREME" call "$AT" --authority member.pem --user second --secret-file second.secret --query '"mail"'
stop 0

# How a task ends its process.
ends_with() { # ends_with CODE TEXT OPTION…
    local status=0
    TRIREME_FINAL_EXIT_CODE=78 timeout 60 "${SERVE[@]}" "${@:3}" >ended.log 2>&1 || status=$?
    [ $status = "$1" ] && grep -q "$2" ended.log || die "program: ${*:3} has ended with $status, and without \"$2\""
}
ends_with 1 "^jobs serve: replica 0: the program's task has failed" --work fail
ends_with 1 'has stopped the replica' --work stop
ends_with 78 '"level": "critical".*use process.replica' --work addAtHost --log-format json
launch 0 stubborn.log "${SERVE[@]}" --work ignoreTheEnd
soon clients cat stubborn.log
stop 0
says 'has not returned within 5 s' cat stubborn.log
say "program: one replica tells systemd, loads changed users, and is backed up and recovered"

local_cluster hosts --shards 2 -- --work addAtHost
soon '^3$' "$TRIREME" call "$AT" --key own --query '"own"'
says . "$TRIREME" call "$AT" --key mail "$(add mail 7 1)"
says '"due"' timeout 60 "$TRIREME" follow "$AT" --oldest --count 1
soon '^trireme_service_gauge{.*name="open jobs".*} [1-4]$' metrics "$PAGE"
says . "$TRIREME" backup --data hosts/0 set
[ "$("$JOBS" verify set | grep -c 'this program restores')" = 2 ] || die "program: verify misses a shard"
stop 9
[ "$(grep -c 'the task was cancelled' hosts.log)" = 3 ] || die "program: a host's stop cancels no task"
say "program: hosts with shards serve, and their tasks reach all shards"
