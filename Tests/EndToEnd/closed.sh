#!/usr/bin/env bash
# What a cluster refuses with its default settings: a start without a key, clients on other hosts, other users, and core dumps.
# Each refusal's advice is followed. Hosts 1 and 2 are members, and host 3 is a neighbour in their subnet.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
source "$(dirname "$0")/hosts.sh"
hosts 3
cd "$WORK"
TYPED=$ROOT/.build/release/typed-service
NO_USERS='serves only its own host, since it has no users: set usersFile and tls'

"$TRIREME" keygen key >/dev/null
SECRET=$("$TRIREME" user add users default --permission administer 2>user.log)
certificate ca
certificate server -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:10.77.0.1
KEY=', "keyFile": "key"' USERS=', "usersFile": "users"' TLS=', "tls": {"certificate": "server.pem", "privateKey": "server.key"}'

# member HOST [SETTINGS]
member() { echo "{\"id\": $(($1 - 1)), \"address\": \"${AT:-10.77.0.$1}\", \"respPort\": 6379, \"adminAddress\": \"0.0.0.0:7500\"${2:-}}"; }
# write MEMBERS SETTINGS: ends the former cluster, and writes the file of a new one.
write() {
    for host in "${!PIDS[@]}"; do stop "$host"; done
    PIDS=()
    rm -rf 1 2 host-?.log
    echo "{\"clusterID\": \"$ID\", \"durability\": \"memory\", \"allowSingleCopy\": true, \"pollMicroseconds\": 0, \"members\": [$1]$2}" >cluster.json
}
alone() { write "$(member 1)" "${1:-}"; }
# Each host has one shard, so a transaction needs the other host's port.
sharded() {
    write "$(member 1 ', "clientPort": 7000'), $(member 2 ', "clientPort": 7000')" \
        "${1:-}"', "shards": [{"id": 0, "members": [0], "ranges": [0, 8191]}, {"id": 1, "members": [1], "ranges": [8192, 16383]}]'
}
shows() { "${@:2}" >said.log 2>&1 && grep -q -- "$1" said.log; }
soon() { eventually 60 shows "$@" || die "${*:2}: no \"$1\" in $(cat said.log)"; }
start() {
    serve 1 0 cluster.json --format
    soon . "$TRIREME" status --ready 1
    soon ' resp ' cat host-1.log
}
redis() { on "$1" timeout 10 redis-cli -h 10.77.0.1 "${@:2}"; }
page() { on "$1" curl -s --noproxy '*' -m 10 -w '\n%{http_code}\n' "http://10.77.0.1:7500$2"; }
call() { on "$1" "$TRIREME" call "10.77.0.1:$2" "${@:3}"; }
# refuses_start TEXT: the daemon and the library refuse for good, and write nothing.
refuses_start() {
    local status=0
    TRIREME_FINAL_EXIT_CODE=78 on 1 timeout 10 "$TRIREME" serve --config cluster.json --replica 0 --data 1 --format 2>said.log || status=$?
    [ $status = 78 ] && grep -q "cluster.json $1" said.log || die "closed: exit code $status, and no refusal with \"$1\" in $(cat said.log)"
    refuses "configuration $1" on 1 timeout 10 "$TYPED" cluster.json 0 1 0.0.0.0:7000 --format
    [ ! -e 1 ] || die "closed: a refused start has made a data directory"
}
# admin_is_closed PATH…: the neighbour gets health checks and metrics, and none of these pages.
admin_is_closed() {
    for path in /healthz /readyz /metrics; do says '^200$' page 3 $path; done
    for path in "$@"; do
        says "$NO_USERS" page 3 "$path"
        says '^200$' page 1 "$path"
    done
}

for layout in alone sharded; do
    $layout
    refuses_start 'has no keyFile.*"encryption": "off"'
    $layout "$KEY$USERS"
    refuses_start 'has usersFile and no tls.*"access": "plaintext"'
done
say "closed: off loopback, a start needs a key, and users need TLS"

alone "$KEY$USERS, \"access\": \"plaintext\""
start
says NOAUTH redis 3 get card
REDISCLI_AUTH=$SECRET says OK redis 3 set card 1
alone "$KEY$USERS$TLS"
start
REDISCLI_AUTH=$SECRET says OK redis 3 --tls --cacert ca.pem set card 1
alone "$KEY$TLS"
start
says "DENIED .*$NO_USERS" redis 3 --tls --cacert ca.pem set card 1
says OK redis 1 --tls --cacert ca.pem set card 1
# A member on loopback starts without TLS, but takes no secret from another host.
write "$(AT=127.0.0.1 member 1 ', "clientAddresses": ["0.0.0.0"]')" "$USERS"
start
says 'DENIED .*"access": "plaintext"' redis 3 auth "$SECRET"
says OK redis 1 auth "$SECRET"
says '"access": "plaintext"' page 3 /metrics
say "closed: another host gets in as a user, with TLS or where the file allows plaintext"

for protection in "$KEY" ', "encryption": "off"'; do
    sharded "$protection"
    for host in 1 2; do serve $host $((host - 1)) cluster.json --format; done
    soon OK redis 1 mset b 1 a 2
    says "DENIED .*$NO_USERS" redis 3 get b
    says "DENIED .*$NO_USERS" redis 3 flushall
    says '^1$' redis 1 get b
    for port in 7000 7001; do refuses "$NO_USERS" call 3 $port --key b 0; done
    admin_is_closed / /status /cluster.json /shards/0/status /shards/0/counters
    for port in RESP clients admin; do soon "$port: a client on another host was refused" cat host-1.log; done
done
soon 'serves only its own host, so write the cluster file here' on 1 "$TRIREME" host add --address 10.77.0.3 --data 1
say "closed: without users, hosts with shards serve each other and their own clients, and no neighbour"

embed() {
    launch 1 host-1.log ip netns exec "${PREFIX}n1" "$TYPED" cluster.json 0 1 0.0.0.0:7000 --format
    soon '^200$' page 3 /readyz
}
alone "$KEY"
embed
refuses "$NO_USERS" call 3 7000
says . call 1 7000
admin_is_closed /status /cluster
alone "$KEY, \"access\": \"open\""
embed
says . call 3 7000
says '^200$' page 3 /status
say "closed: an embedded replica serves a neighbour only where its configuration says so"

# The soft limit, and the kinds of memory that a dump would have.
dumps() { echo "$(awk '/^Max core/ { print $5 }' "/proc/$1/limits") $(cat "/proc/$1/coredump_filter")"; }
ulimit -Sc "$(ulimit -Hc)"
umask 0
alone "$KEY"
start
says '^600$' stat -c %a 1/control
says '^[01] 00000000$' dumps "${PIDS[1]}"
alone "$KEY, \"controlGroup\": \"daemon\", \"access\": \"open\""
TRIREME_CORE_DUMPS=1 start
says OK redis 3 set card 1
says '^660 daemon$' stat -c '%a %G' 1/control
says "^$(dumps $$)\$" dumps "${PIDS[1]}"
alone ', "encryption": "off", "controlGroup": "no such group"'
start
says '^600$' stat -c %a 1/control
says 'only this user can operate the replica, since this host has no such group' cat host-1.log
says "^$(dumps $$)\$" dumps "${PIDS[1]}"
say "closed: the control socket ignores the umask, and a replica with a secret leaves no core dump"
