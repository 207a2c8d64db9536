#!/usr/bin/env bash
# Tuning/kubernetes.yaml fits Kubernetes' schema. Its command line and its probe found a cluster, restart it, replace a volume, and move to
# new addresses. Namespaces stand in for the pods, and a hosts file for the DNS. No Kubernetes runs here.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
source "$(dirname "$0")/hosts.sh"
MANIFEST=$ROOT/Tuning/kubernetes.yaml
cd "$WORK"
chmod 755 .
{ python3 -m venv --without-pip python && python3 -m pip --python python/bin/python install --quiet kubernetes-validate; } >pip.log 2>&1 || skip_all PyPI
python/bin/kubernetes-validate --strict "$MANIFEST" >schema.log 2>&1 && [ "$(grep -c '^INFO .* passed for' schema.log)" = 3 ] \
    || die "kubernetes: the manifest does not fit the schema"
sed 's/podManagementPolicy/podManagement/' "$MANIFEST" >wrong.yaml
! python/bin/kubernetes-validate --strict wrong.yaml >/dev/null 2>&1 || die "kubernetes: the check of the schema takes an unknown field"
read_manifest() { eval "$(python/bin/python -B "$ROOT/Tests/EndToEnd/manifest.py" "$MANIFEST" "$1")"; }
read_manifest 0

# The manual's own commands make the secret. This kubectl lays its files out as a pod gets them.
mkdir bin secret
cp "$TRIREME" "$ROOT/Tests/EndToEnd/no-uring.py" bin
PATH=$WORK/bin:$PATH
kubectl() {
    local word
    for word; do
        case $word in
            --from-file=*=*) word=${word#*=} && cp "${word#*=}" "$WORK/secret/${word%%=*}" ;;
            --from-file=*) cp "${word#*=}"/* "$WORK/secret" ;;
        esac
    done
}
eval "$(sed -n '/^    trireme init trireme-/,/^$/s/^    //p' "$ROOT/docs/operating/containers.md")" >password 2>init.log || die "kubernetes: the manual's commands fail"
sed -i 's/"keyFile"/"log": {"segmentMebibytes": 4, "segments": 8}, &/' secret/cluster.json
chown "0:$FILE_GROUP" secret/* && chmod "$SECRET_MODE" secret/*

hosts 7
# Most networks of pods have no multicast.
for host in 1 2 3 4 5 6; do bridge -n "${PREFIX}s" link set dev "p$host" mcast_flood off; done
ip -n "${PREFIX}s" link set br0 type bridge mcast_snooping 0
HOST_OF=(1 2 3)
: >names
publish_names() { for id in 0 1 2; do echo "$SUBNET.${HOST_OF[id]} trireme-$id.$SERVICE"; done >names; }
new_volume() { rm -rf "volume-$1" && install -d -m 2775 -g "$FILE_GROUP" "volume-$1" && mkdir -m 700 "volume-$1/lost+found"; }
# enter ID COMMAND…: takes the place of its shell. The root is read-only, and has the pod's two volumes.
enter() {
    # shellcheck disable=SC2016 # The inner shell expands these.
    exec ip netns exec "${PREFIX}n${HOST_OF[$1]}" unshare --mount bash -ec '
        root=$PWD/root; mount -t tmpfs -o mode=755 none "$root"
        for folder in usr proc sys dev; do mkdir "$root/$folder"; mount --rbind "/$folder" "$root/$folder"; done
        cp -P /bin /lib /lib64 "$root"
        for place in "secret:$2" "volume-$1:$3" bin:/opt; do mkdir -p "$root${place#*:}"; mount --bind "${place%:*}" "$root${place#*:}"; done
        echo "hosts: files" >"$root/etc/nsswitch.conf"; touch "$root/etc/hosts"; mount --bind names "$root/etc/hosts"
        mkdir -p "$root$4"; mount --bind "$4" "$root$4"
        mount -o remount,ro "$root"
        exec bin/no-uring.py /usr/sbin/chroot --userspec "$5" --groups "$6" "$root" env PATH=/opt "${@:7}"
    ' enter "$1" "$SECRET_PATH" "$DATA_PATH" "$RUNTIME" "$POD_USER:$POD_GROUP" "$FILE_GROUP" "${@:2}"
}
mkdir root
# This build's program is not static, as an image's is.
RUNTIME=$(dirname "$(ldd "$TRIREME" | awk '/libswiftCore/ { print $3 }')")
start_pod() { read_manifest "$1" && launch "$1" "pod-$1.log" enter "$1" "${COMMAND[@]}"; }
probe() { (enter "$1" "${PROBE[@]}") >/dev/null 2>&1; }
all_ready() { for id in 0 1 2; do eventually 90 probe $id || die "kubernetes: pod $id is not ready $1"; done; }
# ask ID WORD…: from another pod, by the member's name.
ask() {
    REDISCLI_AUTH=$(<password) on 7 timeout 10 redis-cli -h "$SUBNET.${HOST_OF[$1]}" --tls --cacert secret/ca.pem --user admin "${@:2}"
}
WRITES=0
all_count() { for id in 0 1 2; do [ "$(ask $id incr writes)" = $((++WRITES)) ] || die "kubernetes: pod $id has lost a write $1"; done; }

# A pod's name comes a moment after its start.
for id in 0 1 2; do new_volume $id; done
start_pod 0 && start_pod 1
sleep 1
publish_names
! eventually 3 probe 0 || die "kubernetes: a pod is ready before all founders run"
start_pod 2
all_ready "in a new cluster" && all_count "in a new cluster"

for id in 0 1 2; do kill -KILL "${PIDS[id]}"; done
for id in 0 1 2; do wait "${PIDS[id]}" 2>/dev/null || true; done
! probe 0 || die "kubernetes: a pod without its process is ready"
for id in 0 1 2; do start_pod $id; done
all_ready "after a restart of all" && all_count "after a restart of all"

stop 1 && new_volume 1 && start_pod 1
all_ready "with an empty volume" && all_count "with an empty volume"

# One after the other, as in a rolling update. The DNS has the old address for a moment.
for id in 2 1 0; do
    stop $id && HOST_OF[id]=$((id + 4)) && start_pod $id
    sleep 1
    publish_names
    all_ready "after pod $id has moved"
done
all_count "at new addresses"
# All at once, and each gets an address that another one had.
for id in 0 1 2; do stop $id; done
HOST_OF=(5 6 4)
for id in 0 1 2; do start_pod $id; done
sleep 1
publish_names
all_ready "after all have moved" && all_count "after all have moved"

python3 -c 'import json, sys; [json.loads(line)["level"] for path in sys.argv[1:] for line in open(path)]' pod-?.log || die "kubernetes: a log has other lines than JSON"
say "kubernetes: the manifest founds a cluster, restarts it, replaces a volume, and follows its pods to new addresses"
