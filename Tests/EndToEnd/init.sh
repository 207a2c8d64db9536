#!/usr/bin/env bash
# `trireme init` and `trireme certificate`: the commands of docs/operating/install.md on three hosts in namespaces, real clients, and bad input.
# This test takes the place of ssh, apt and systemd. Tests/Install/run has the real packages and the real systemd.
#   Tests/EndToEnd/init.sh [manual] [names] [embedded] [refusals]
set -euo pipefail
source "$(dirname "$0")/lib.sh"
source "$ROOT/Tests/EndToEnd/hosts.sh"
cd "$WORK"
SUBNET=10.0.0
hosts 4

# shrink_logs FOLDER: a replica fills its log with zeros at its first start.
shrink_logs() { sed -i 's/^  "keyFile"/  "log": {"segmentMebibytes": 4, "segments": 4},\n&/' "$1"/*/cluster.json; }
# redis FOLDER ADDRESS OPTION…: from host 4, which has only the authority's certificate and the secret.
redis() { REDISCLI_AUTH=$SECRET on 4 "${NAMED[@]}" timeout 5 redis-cli -h "$2" --tls --cacert "$1/ca.pem" --user admin "${@:3}"; }
writes() { [ "$(redis "$@" set probe 1 2>&1)" = OK ]; }
# It runs a command with this test's host names.
printf '127.0.0.1 localhost\nfd00::1 db0.test\nfd00::2 db1.test\n' >names
# shellcheck disable=SC2016  # The inner shell expands these.
NAMED=(unshare --mount sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' "$WORK/names")

# type_in SECTION N: types a block of the manual. Host N has its files in hostN, and the group nogroup stands for trireme.
type_in() (
    make() { mkdir -p "${2#PACKAGES=}" && : >"${2#PACKAGES=}/trireme_0_all.deb"; }
    ssh() { (cd "host${1##*.}" && eval "$2"); }
    apt-get() { [ -f "$3" ]; }
    systemctl() { echo "$*" >>systemctl; }
    redis-cli() { on 4 timeout 20 redis-cli "$@" <<<"$SECRET"; }
    eval "$(install_block "$@" | sed "s|/tmp/trireme|$WORK/packages|g; s|~/|$WORK/|g; s|.build/install/trireme|$TRIREME|; s|/etc/trireme|etc|; s|-g trireme|-g nogroup|")"
)
# start_unit HOST: runs the command of the shipped unit, without privileges, for the member that was enabled there.
start_unit() {
    local id words
    id=$(sed -n 's/^enable --now .*trireme@//p' "host$1/systemctl")
    read -ra words < <(sed -n "s|^ExecStart=/usr/bin/trireme ||p" "$ROOT/Tuning/systemd/trireme@.service" \
        | sed "s/ --format//; s/ \$TRIREME_OPTIONS.*//; s/%i/$id/g; s|/etc/trireme|$WORK/host$1/etc|; s|/var/lib/trireme|$WORK/host$1/data|")
    install -d -o nobody "host$1/data"
    launch "$1" "host-$1.log" ip netns exec "${PREFIX}n$1" setpriv --reuid nobody --regid nogroup --clear-groups "$WORK/trireme" "${words[@]}" --format
}
all_encrypt() { on 4 "$TRIREME" status --at 10.0.0.2:7401 "$@" >status.log 2>&1 && grep -q 'every member encrypts' status.log; }
shown_certificate() { on 4 openssl s_client -connect "10.0.0.$1:6379" </dev/null 2>/dev/null | openssl x509; }
is_renewed() { cmp -s <(shown_certificate "$1") "trireme-renewed/10.0.0.$1/member.pem"; }

manual() {
    local host login=(--authority trireme-cluster/ca.pem --user admin)
    chmod 711 "$WORK"
    ln "$(realpath "$TRIREME")" trireme 2>/dev/null || cp "$TRIREME" trireme
    install -d host{1,2,3}
    (umask 0 && type_in "On three hosts" 1) >secret 2>init.log
    SECRET=$(<secret)
    export TRIREME_SECRET=$SECRET
    [[ $SECRET =~ ^[0-9a-f]{64}$ ]] || die "standard output has more than the secret"
    ! grep -rq "$SECRET" trireme-cluster init.log || die "the secret is stored, or shown twice"
    [ "$(find trireme-cluster -perm /077 -printf '%m %f\n' | sort -u | xargs)" = "644 ca.pem 644 cluster.json 644 member.pem" ] \
        || die "other users can read a secret: $(ls -lR trireme-cluster)"
    grep -qF '10.0.0.3/* && systemctl enable --now --no-block trireme@2' init.log || die "the next steps are missing"

    shrink_logs trireme-cluster
    type_in "On three hosts" 2
    ! grep -rqF "$(sed -n 2p trireme-cluster/ca.key)" host? || die "a host has the authority's key"
    [ "$(cat host?/etc/member.key | grep -A 1 BEGIN | sort -u | wc -l)" = 5 ] || die "hosts share a private key"
    for host in 1 2 3; do start_unit $host; done
    for host in 1 2 3; do eventually 60 writes trireme-cluster 10.0.0.$host || die "the replica on host $host does not answer"; done
    type_in "On three hosts" 3 >client.log
    [ "$(tail -n 1 client.log)" = hello ] || die "the manual's client did not get its greeting"

    says NOAUTH on 4 redis-cli -h 10.0.0.2 --tls --cacert trireme-cluster/ca.pem get greeting
    says 'needs TLS' on 4 redis-cli -h 10.0.0.2 get greeting
    eventually 20 all_encrypt "${login[@]}" || die "the members do not encrypt"
    says '"accessWarnings": \[\]' on 4 curl -fsS --noproxy '*' --cacert trireme-cluster/ca.pem --user "admin:$SECRET" https://10.0.0.1:7401/status
    # These are the default checks from Python 3.13 on.
    says '+OK.*hello' on 4 python3 -c 'import socket, ssl, sys
context = ssl.create_default_context(cafile="trireme-cluster/ca.pem")
context.verify_flags |= ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN
with context.wrap_socket(socket.create_connection(("10.0.0.1", 6379), 20), server_hostname="10.0.0.1") as stream:
    stream.sendall(f"AUTH admin {sys.argv[1]}\r\nGET greeting\r\nQUIT\r\n".encode())
    print(stream.makefile("rb").read())' "$SECRET"
    says OK openssl verify -x509_strict -purpose sslclient -CAfile trireme-cluster/ca.pem host1/etc/member.pem
    refuses mismatch openssl verify -verify_ip 10.0.0.2 -CAfile trireme-cluster/ca.pem host1/etc/member.pem
    say "init: the manual's steps lead to a cluster with a key, TLS and a user"

    type_in "Renew or add a certificate" 1 >renew.log
    for host in 1 2 3; do
        grep -q '^reload trireme@' host$host/systemctl && kill -HUP "${PIDS[host]}"
        eventually 20 is_renewed $host || die "host $host does not show its new certificate"
        says hello redis trireme-cluster 10.0.0.$host get greeting
    done

    "$TRIREME" certificate 10.0.0.4 --output added >added.log
    says 'serve .* --join https://10.0.0.1:7401' on 4 "$TRIREME" member add --address 10.0.0.4 --at 10.0.0.1:7401 "${login[@]}"
    # The hosts share a file system here, so the new member finds the key and the users at the first one's paths.
    launch 4 host-4.log ip netns exec "${PREFIX}n4" "$TRIREME" serve --data added/data --replica 3 --join https://10.0.0.1:7401 "${login[@]}" \
        --tls-certificate added/10.0.0.4/member.pem --tls-private-key added/10.0.0.4/member.key
    eventually 60 writes trireme-cluster 10.0.0.4 || die "the added member does not answer"
    for host in 1 2 3 4; do stop $host; done
    say "init: certificates were renewed without a restart, and an added member got one"
}

# Two members share a host that has a name. The third has an IPv6 address and a further name. The files are used where they were written.
names() {
    local host id places=(1 1 2) folders=(db0.test db0.test fd00::2)
    for host in 1 2 4; do on $host ip addr add fd00::$host/64 dev eth0 nodad; done
    mkdir named
    SECRET=$(on 4 "${NAMED[@]}" "$TRIREME" init db0.test DB0.test fd00:0::2+db1.test --output named/ 2>named.log)
    export TRIREME_SECRET=$SECRET
    grep -q 'db0.test/\* .* trireme@0 trireme@1$' named.log && ! grep -q Warning named.log || die "the next steps are wrong for a shared host"
    shrink_logs named
    for id in 0 1 2; do
        launch $id named-$id.log ip netns exec "${PREFIX}n${places[id]}" "${NAMED[@]}" \
            "$TRIREME" serve --config "named/${folders[id]}/cluster.json" --replica $id --data named/data-$id --format
    done
    eventually 60 writes named db0.test && eventually 60 writes named db0.test -p 6380 && eventually 60 writes named fd00::2 \
        || die "a member with a name or an IPv6 address does not answer"
    for host in db0.test:7401 db0.test:7402 db1.test:7401 '[fd00::2]:7401'; do
        says db0.test on 4 "${NAMED[@]}" "$TRIREME" member file --at "$host" --authority named/ca.pem --user admin
        says '"accessWarnings": \[\]' on 4 "${NAMED[@]}" curl -fsS --noproxy '*' --cacert named/ca.pem --user "admin:$SECRET" "https://$host/status"
    done
    for id in 0 1 2; do stop $id; done
    say "init: host names, IPv6 and two members on one host"
}

# A service that embeds Trireme takes the same files. Its client is the Python package.
embedded() {
    SECRET=$("$TRIREME" init 10.0.0.3 --user shop --output single 2>single.log)
    shrink_logs single
    launch 3 typed.log ip netns exec "${PREFIX}n3" "$ROOT/.build/release/typed-service" single/10.0.0.3/cluster.json 0 single/data 10.0.0.3:7500 --format
    says "'total': 5" on 4 env TRIREME_LIBRARY="$ROOT/.build/release/libtrireme.so" PYTHONPATH="$ROOT/Clients/Python" python3 -B -c 'import sys, trireme
settings = trireme.Settings("10.0.0.3:7500", user="shop", secret=sys.argv[1], tls=trireme.TLS(authority="single/ca.pem"), connect_timeout=60)
with trireme.Service(settings) as service:
    print(service.submit({"add": {"key": "a", "amount": 5, "note": None}}).value)' "$SECRET"
    stop 3
    say "init: the Python client reaches an embedded service of one member"
}

refusals() {
    local words text before
    mkdir refusals && cd refusals
    while IFS='|' read -r words text; do
        read -ra words <<<"$words"
        refuses "$text" on 4 "$TRIREME" "${words[@]}"
    done <<END
init|Missing expected argument
init 10.0.0.1,10.0.0.2,10.0.0.3|an argument of its own
init 10.0.0.1:6379|without a port
init 10.0.0.256|without a port
init ../up|without a port
init 10.0.0.1+|without a port
init 0.0.0.0|wildcard
init fe80::1%eth0|link-local
init db_0|underscore
init 10.0.0.1 fd00::2 10.0.0.3|one family
init 10.0.0.1 localhost 10.0.0.3|cannot reach a member at localhost
init $(echo 10.0.0.{1..16})|must be in 1 ... 15
init 10.0.0.1 --user a:b|ASCII letters
init 10.0.0.1 10.0.0.1 --resp-port 65535|from 1 to 65534
init 10.0.0.1 10.0.0.1 --resp-port 7400|at least 2 apart
init 10.0.0.1 --output absent/cluster|a folder that you can write to
init 10.0.0.1 --output $PWD|does not exist yet
certificate 10.0.0.1|give --from
END
    refuses 'could not be printed' sh -c '"$0" init 10.0.0.1 >/dev/full' "$TRIREME"
    mkdir small
    refuses 'Nothing was written' unshare --mount sh -c \
        'mount -t tmpfs -o size=40k none small && "$0" init 10.0.0.1 10.0.0.2 --output small/cluster || [ -n "$(ls -A small)" ]' "$TRIREME"
    [ "$(echo *)" = "said.log small" ] || die "a refused command has left $(echo *)"

    says 'only copy' "$TRIREME" init 127.0.0.1
    before=$(find trireme-cluster -type f -exec md5sum {} +)
    refuses 'nothing was changed' "$TRIREME" init 127.0.0.1
    refuses 'nothing was changed' "$TRIREME" certificate 127.0.0.1 --output trireme-cluster
    md5sum --check --quiet <<<"$before" || die "a second command has changed the cluster's files"
    says 'cannot look up db9.test' on 4 "${NAMED[@]}" "$TRIREME" init 10.0.0.1 db9.test --output two
    grep -q 'stop when either fails' said.log || die "nothing warns of a cluster of two"

    cp two/ca.key trireme-cluster
    refuses 'has no authority whose key' "$TRIREME" certificate 10.0.0.1
    # An authority of the operator's own, beside the one that it replaces.
    certificate ca -days 30 -addext keyUsage=critical,keyCertSign
    cat ca.pem >>trireme-cluster/ca.pem && cp ca.key trireme-cluster
    says "expire on $(date -u -d "$(openssl x509 -in ca.pem -noout -enddate | cut -d= -f2)" '+%F %R')" "$TRIREME" certificate 10.0.0.1
    says OK openssl verify -x509_strict -verify_ip 10.0.0.1 -CAfile ca.pem trireme-certificates/10.0.0.1/member.pem
    cd "$WORK"
    say "init: bad input, a full disk and a second command change nothing"
}

[ $# -gt 0 ] || set -- manual names embedded refusals
for part in "$@"; do $part; done
