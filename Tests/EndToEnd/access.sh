#!/usr/bin/env bash
# TLS and users at the RESP port, with redis-cli and redis-py: who gets in, files that cannot be used, and SIGHUP.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
PORT=$BASE_PORT
HERE=$(cd "$(dirname "$0")" && pwd)
cd "$WORK"
umask 077

NEW_KEY=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
authority() { openssl req -x509 "${NEW_KEY[@]}" -subj "/CN=$1" -keyout "$1.key" -out "$1.pem" 2>/dev/null; }
# certificate NAME AUTHORITY DAYS
certificate() {
    openssl req "${NEW_KEY[@]}" -subj "/CN=$1" -addext subjectAltName=IP:127.0.0.1 -keyout "$1.key" 2>/dev/null \
        | openssl x509 -req -copy_extensions copy -CA "$2.pem" -CAkey "$2.key" -days "$3" -out "$1.pem" 2>/dev/null
}
# cluster SETTINGS
cluster() {
    echo "{\"clusterID\": \"$ID\", \"interface\": \"lo\", \"group\": {\"address\": \"239.77.11.9\", \"port\": $GROUP},
        \"log\": {\"segmentMebibytes\": 8, \"segments\": 4}, \"allowSingleCopy\": true,
        \"members\": [{\"id\": 0, \"address\": \"127.0.0.1\", \"respPort\": $PORT}]$1}" >cluster.json
}
tls() { echo ", \"tls\": {\"certificate\": \"$1\", \"privateKey\": \"$2\"${3:-}}"; }
SERVE=("$TRIREME" serve --config "$WORK/cluster.json" --replica 0 --data "$WORK/data")
start() {
    : >serve.log
    launch 0 serve.log "${SERVE[@]}" "$@"
    PID=${PIDS[0]}
    logs '^replica 0 pid'
}
logs() { eventually 30 grep -q "$1" serve.log || die "the log does not say: $1"; }
# says TEXT COMMAND...
says() {
    local said
    said=$(timeout 20 "${@:2}" 2>&1 </dev/null) || true
    [[ $said == *"$1"* ]] || die "\"$1\" was expected, and ${*:2} said: $said"
}
CLI=(redis-cli -p "$PORT" --tls --cacert ca.pem)

authority ca && authority other
certificate server ca 90 && certificate client ca 90 && certificate expired ca -1 && certificate renewed other 90
openssl x509 -in server.pem -outform der -out der.pem
openssl pkey -in server.key -outform der -out der.key
openssl pkey -in server.key -aes256 -passout pass:test -out encrypted.key
install -m 644 server.key open.key
head -c 300 server.pem >short.pem
while read -r certificate key text; do
    cluster "$(tls "$certificate" "$key")"
    says "$text" "${SERVE[@]}" --format
done <<END
none.pem server.key none.pem cannot be read
server.pem client.key does not belong
server.pem encrypted.key is encrypted
der.pem server.key is in DER format
server.pem der.key is not in PEM format
server.pem open.key chmod 600
short.pem server.key cut short
server.key server.pem swapped
END
[ ! -e data ] || die "a refused start made a data directory"

APP=$("$TRIREME" user add users app --permission write)
printf 'a chosen secret\r\n' | "$TRIREME" user add users default --permission read --choose-secret
says "already has" "$TRIREME" user add users app --permission read
cp users users.before
! "$TRIREME" user add users app --permission write --replace >/dev/full 2>&1 && cmp -s users users.before || die "a secret that nobody saw is in use"
says $'app write generated\ndefault read chosen' "$TRIREME" user list users
cp server.pem live.pem && cp server.key live.key
cluster "$(tls live.pem live.key), \"usersFile\": \"users\""
start --format
says "needs TLS" redis-cli -p "$PORT" ping
logs "sent plaintext"
says "protocol version" openssl s_client -tls1_2 -connect "127.0.0.1:$PORT"
logs "handshake failed"
says NOAUTH "${CLI[@]}" get a
REDISCLI_AUTH=$APP says WRONGPASS "${CLI[@]}" get a
REDISCLI_AUTH=$APP says OK "${CLI[@]}" --user app set a 1
REDISCLI_AUTH=$APP says NOPERM "${CLI[@]}" --user app -3 flushall
REDISCLI_AUTH="a chosen secret" says NOPERM "${CLI[@]}" set a 2
head -c 3000000 /dev/urandom >large
REDISCLI_AUTH=$APP "${CLI[@]}" --user app -x set large <large >/dev/null
cmp -s -n 3000000 large <(REDISCLI_AUTH=$APP "${CLI[@]}" --user app get large) || die "a large value has changed"
if has_resp_libraries; then
    APP=$APP timeout 60 "$VENV/bin/python" "$HERE/access-library.py" "$PORT" || die "redis-py"
fi

# A key that does not fit changes nothing. Then the certificate follows.
cp renewed.key live.key && kill -HUP "$PID"
logs "does not belong.*stays in use"
REDISCLI_AUTH=$APP says PONG "${CLI[@]}" --user app ping
REDISCLI_AUTH=$APP timeout 30 "${CLI[@]}" --user app -r -1 -i 0.05 acl whoami >open 2>&1 &
OPEN=$!
CHILDREN+=("$OPEN")
eventually 20 grep -q app open || die "no connection is open"
cp renewed.pem live.pem && "$TRIREME" user remove users app && kill -HUP "$PID"
logs "were read again; in use: 1 user and a certificate"
wait "$OPEN" || [ $? != 124 ] || die "a removed user kept its connection"
says "verify failed" "${CLI[@]}" ping
REDISCLI_AUTH=$APP says WRONGPASS "${CLI[@]}" --cacert other.pem --user app ping
cp expired.pem live.pem && cp expired.key live.key && kill -HUP "$PID"
logs "expired on.*stays in use"
REDISCLI_AUTH="a chosen secret" says NOPERM "${CLI[@]}" --cacert other.pem set a 2
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=other -addext subjectAltName=IP:127.0.0.2 \
    -keyout live.key -out live.pem 2>/dev/null && kill -HUP "$PID"
logs "no longer lists 127.0.0.1"
! grep -e "$APP" -e "chosen secret" serve.log users || die "a secret is in the log or in the users file"
kill "$PID" && wait "$PID"

cluster "$(tls server.pem server.key ', "clientAuthority": "ca.pem"')"
start
says PONG "${CLI[@]}" --cert client.pem --key client.key ping
! "${CLI[@]}" ping >/dev/null 2>&1 || die "a client without a certificate got in"
! "${CLI[@]}" --cert renewed.pem --key renewed.key ping >/dev/null 2>&1 || die "another authority's client got in"
kill "$PID" && wait "$PID"

# 0.8.0 has stored the file's path as it was typed.
sed -i 's|cluster.json|data/../cluster.json|' data/required-access
cluster ""
start
logs "tls is switched off"
kill -HUP "$PID" && wait "$PID"

# An option that is merely left out opens nothing.
"$TRIREME" user add later-users ops --permission administer >/dev/null
start --users-file later-users
kill "$PID" && wait "$PID"
start
says NOAUTH redis-cli -p "$PORT" flushall
shows() { [[ $("$TRIREME" status --ready data) == *"$1"* ]]; }
eventually 20 shows "users on and TLS off at member 0" || die "status does not show the users"
chmod 644 later-users
kill -HUP "$PID"
eventually 20 shows "the last reload was refused" || die "status does not show a refused reload"
"$TRIREME" member readmit --data data >/dev/null
logs "uid $(id -u) on this host .* asked for: readmit; it was accepted"
kill "$PID" && wait "$PID"
says later-users "$TRIREME" recover --from data --config cluster.json --accept-loss recovered
says "usersFile stays" "${SERVE[@]}"
rm data/required-access

# The review at a reload is a handshake of the clients' own TLS, and --at has the other kind.
cluster "$(tls kind.pem kind.key ', "authority": "ca.pem"')"
for key in ed25519 "ec -pkeyopt ec_paramgen_curve:P-521"; do
    read -r -a NEW_KEY <<<"-nodes -newkey $key"
    certificate kind ca 90
    start --admin-address "127.0.0.1:$((PORT + 1))"
    eventually 20 shows "users off and TLS on" && ! shows "access:" || die "$key: $("$TRIREME" status --ready data)"
    says "TLS on" "$TRIREME" status --at "127.0.0.1:$((PORT + 1))" --authority ca.pem
    certificate kind other 90
    kill -HUP "$PID"
    eventually 20 shows "no trusted authority has signed it" || die "$key: status does not show that clients refuse the certificate"
    kill "$PID" && wait "$PID"
done

# While one authority replaces another, the one that has signed the certificate counts.
openssl req -x509 "${NEW_KEY[@]}" -keyout brief.key -out brief.pem -subj /CN=brief -days 3 2>/dev/null
certificate kind brief 90
cat brief.pem >>ca.pem
start
eventually 20 shows "ca.pem expires on" || die "status does not show that the authority expires"
kill "$PID" && wait "$PID"
say "access: TLS, users, client certificates and SIGHUP"
