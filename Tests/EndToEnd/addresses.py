"""The cases of addresses.sh. Every host is a network namespace."""

import contextlib
import json
import pathlib
import re
import secrets
import shutil
import subprocess
import sys

import demo
from switched import TRIREME, wait_for
from topology import TRUSTED_NETWORK, Namespace

WORK = pathlib.Path(sys.argv[1])
NAMES = WORK / "hosts"
LARGE = "x" * 100_000


def place(address, port):
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


class Site(contextlib.ExitStack):
    """Four hosts with addresses of both families, on one bridge or each in its own subnet behind a router."""

    def __init__(self, is_routed=False):
        super().__init__()
        self.is_routed, self.processes = is_routed, {}
        self.folder = WORK / "site"
        self.folder.mkdir()
        self.callback(shutil.rmtree, self.folder)
        self.hub = Namespace(self)
        self.hosts = [Namespace(self) for _ in range(4)]
        for namespace in [self.hub, *self.hosts]:
            namespace.run("sysctl -qw net.ipv6.conf.all.accept_dad=0 net.ipv6.conf.default.accept_dad=0")
        self.hub.run("ip link add br0 type bridge mcast_snooping 0", "ip link set br0 up", "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1")
        for number, host in enumerate(self.hosts):
            self.hub.run(f"ip link add p{number} type veth peer name eth0 netns {host.path}", f"ip link set p{number} up")
            host.run(f"ip addr add {self.v4(number)}/24 dev eth0", f"ip addr add {self.v6(number)}/64 dev eth0", "ip link set eth0 gso_max_segs 1 up")
            if is_routed:
                self.hub.run(f"ip addr add 10.82.{number}.254/24 dev p{number}", f"ip addr add fd82:{number}::fe/64 dev p{number}")
                host.run(f"ip route add default via 10.82.{number}.254", f"ip route add default via fd82:{number}::fe")
            else:
                self.hub.run(f"ip link set p{number} master br0")
        self.trireme(0, "keygen key")
        self.callback(self.stop_all)

    def __exit__(self, kind, *rest):
        for log in sorted(self.folder.glob("*.log")) if kind else []:
            print(f"--- {log.name}", *log.read_text().splitlines()[-4:], sep="\n")
        return super().__exit__(kind, *rest)

    def v4(self, host):
        return f"10.82.{host * self.is_routed}.{host + 1}"

    def v6(self, host):
        return f"fd82:{host}::{host + 1}" if self.is_routed and host else f"fd82::{host + 1}"

    def configure(self, addresses, each=lambda host: {}, name="cluster.json", **settings):
        members = [{"id": host, "address": address, "respPort": 6379} | each(host) for host, address in enumerate(addresses)]
        common = {"clusterID": secrets.token_hex(16), "log": {"segmentMebibytes": 2, "segments": 8}, "pollMicroseconds": 0, "members": members}
        trust = {"access": "open"} if "keyFile" in settings else TRUSTED_NETWORK
        (self.folder / name).write_text(json.dumps(common | trust | settings))

    def trireme(self, host, words, succeeds=True):
        done = subprocess.run([*self.hosts[host].prefix, TRIREME, *words.split()], cwd=self.folder, capture_output=True, text=True, timeout=120)
        assert succeeds is None or (done.returncode == 0) == succeeds, f"{words}: {done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def launch(self, name, namespace, *command):
        with open(self.folder / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen([*namespace.prefix, *command], cwd=self.folder, stdout=log, stderr=log)

    def serve(self, host, options="--config cluster.json --format"):
        self.launch(host, self.hosts[host], TRIREME, "serve", "--replica", str(host), "--data", str(host), *options.split())

    def stop_all(self, keeps_data=False):
        for name, process in list(self.processes.items()):
            if name != "router" or not self.folder.joinpath("routes").exists():
                process.terminate()
                self.processes.pop(name).wait()
        for host in [] if keeps_data else range(4):
            shutil.rmtree(self.folder / str(host), ignore_errors=True)

    def log(self, host):
        return (self.folder / f"{host}.log").read_text()

    def redis(self, host, address, *words):
        command = [*self.hosts[host].prefix, "timeout", "5", "redis-cli", "-c", "-h", address, *words]
        return subprocess.run(command, capture_output=True, text=True).stdout.strip()

    def serves(self, address, hosts=range(3)):
        """Every host takes a value of many packets, and reads that of another."""
        for host in hosts:
            wait_for(f"host {host}", lambda: self.redis(host, address(host), "set", f"key{host}", LARGE) == "OK", 60)
            assert self.redis(host, address(host), "get", f"key{hosts[0]}") == LARGE

    def start(self, address):
        for host in range(3):
            self.serve(host)
        self.serves(address)

    def counter(self, host, name):
        return json.loads(self.trireme(host, f"status {host} --json"))[name]

    def count(self, *matches):
        """Counts the packets that leave host 0. Returns how to read the counts."""
        rules = "\n".join(f"{match} counter" for match in matches)
        self.hosts[0].run("nft -f -", text=f"flush ruleset\ntable inet t {{\nchain c {{ type filter hook postrouting priority 0;\n{rules}\n}}\n}}\n")
        return lambda: [int(count) for count in re.findall(r"packets (\d+)", self.hosts[0].run("nft list ruleset"))]


def members():
    with Site() as site:
        site.configure(map(site.v6, range(3)), lambda host: {"adminAddress": place(site.v6(host), 7401)}, keyFile="key")
        counts = site.count("ip6 daddr ff15::/16 meta length > 1400")
        site.start(site.v6)
        wait_for("multicast", lambda: site.counter(0, "membersByUnicast") == 0, 30)
        site.serves(site.v6)
        assert counts()[0] > 0 and site.counter(0, "pathMtuBytes") == 1500
        assert "Ip6FragCreates 0" in " ".join(site.hosts[0].run("cat /proc/net/snmp6").split())
        assert "IPv4 or IPv6" in site.trireme(0, f"member add --address {site.v4(3)} --data 0", succeeds=False)
        site.trireme(0, f"member add --address {site.v6(3)} --data 0")
        site.serve(3, f"--key-file key --join {place(site.v6(0), 7401)}")
        site.serves(site.v6, range(4))
        # The founders' file lacks the new member, so its address has to come from the log.
        site.stop_all(keeps_data=True)
        for host in range(4):
            site.serve(host, "--config cluster.json" if host < 3 else "")
        site.serves(site.v6, range(4))
        assert f'"{site.v6(3)}"' in site.trireme(1, "member file --data 1")
        for family in site.v4, site.v6:
            site.trireme(0, f"backup {family.__name__}.backup --data 0")
            site.stop_all()
            site.configure(map(family, range(3)))
            restore = f"restore {family.__name__}.backup --config cluster.json"
            advice = site.trireme(0, f"{restore} --replica 0 --data 0", succeeds=False)
            site.configure(map(family, range(3)), clusterID=re.findall(r'"clusterID": "(\w+)"', advice)[0])
            for host in range(3):
                site.trireme(host, f"{restore} --replica {host} --data {host}")
                site.serve(host, "--config cluster.json")
            site.serves(family)
            assert site.redis(2, family(2), "get", "key3") == LARGE
    return "IPv6 members multicast with a key, take a new member, and their backup restores into either family"


def names():
    with Site() as site:
        def write(hosts):
            NAMES.write_text("".join(f"{site.v4(host)} db{host}\n{site.v6(host)} db{host}\n" for host in hosts))

        write([0, 1])
        site.configure(["db0", "db1", "db2"], group={"address": "ff15::1:0"})
        for host in range(3):
            site.serve(host)
        site.serves(site.v6, range(2))
        wait_for("the log", lambda: "waits up to two minutes" in site.log(2), 30)
        write([0, 1, 2])
        site.serves(site.v6)
        site.stop_all()
        site.configure(["::1"] * 3, lambda host: {"respPort": 6379 + host})
        for host in range(3):
            site.launch(host, site.hosts[0], TRIREME, *f"serve --config cluster.json --replica {host} --data {host} --format".split())
        site.serves(lambda _: "::1", range(1))
    return "a replica waits for its own name, names take the group's family, and ::1 works"


SHARDS = [{"id": shard, "members": [0, 1, 2], "ranges": [8192 * shard, 8192 * shard + 8191]} for shard in range(2)]


def shards():
    for settings in {}, {"keyFile": "key"}:
        with Site() as site:
            # Host 0 has a number, and so decides the family of the names.
            NAMES.write_text("".join(f"{site.v4(host)} db{host}\n{site.v6(host)} db{host}\n" for host in range(3)))
            site.configure([site.v6(0), "db1", "db2"], lambda host: {"clientPort": 7000, "adminAddress": "[::]:7401"}, shards=SHARDS, **settings)
            site.start(site.v6)
            site.trireme(0, f"host add --address {site.v6(3)} --data 0")
            site.serve(3, f"--join {place(site.v6(0), 7401)}" + " --key-file key" * bool(settings))
            wait_for("host 3", lambda: "no running host" not in site.trireme(0, "host drain 2 --dry-run --data 0", None), 60)
            site.trireme(0, "host drain 2 --data 0")
            site.trireme(0, "shard move --ranges 0-8191 --to 1 --data 0")
            for key in range(3):
                assert site.redis(3, site.v6(0), "get", f"key{key}") == LARGE
            site.serves(site.v6, [0, 1, 3])
    return "IPv6 hosts with shards gossip, take a new host, drain one and move ranges"


def daemons():
    with Site() as site:
        site.configure(map(site.v6, range(3)), lambda host: {"benchAddress": place(site.v6(host), 7500)}, durability="memory")
        for host in range(3):
            site.launch(host, site.hosts[host], TRIREME, *f"bench-daemon --config cluster.json --replica {host} --data {host} --token key".split())
            wait_for("the daemon", lambda: "can be measured" in site.log(host), 30)
        site.trireme(3, "bench --cluster cluster.json --token key --seconds 0.5 --warmup 0.2 --limits --json result.json")
        assert '"agreement": true' in (site.folder / "result.json").read_text()
    return "the benchmark's daemons run over IPv6"


def router():
    if not pathlib.Path("/proc/net/ip6_mr_vif").exists():
        return "this kernel routes no multicast, so Tests/Kernel/run has that case"
    with Site(is_routed=True) as site:
        routes = site.folder / "routes"
        routes.write_text("".join(f"phyint p{host} enable\n" for host in range(3)) + "".join(
            f"mroute from p{host} source {source(host)} group {first}{lane:{digits}} to {' '.join(f'p{other}' for other in range(3) if other != host)}\n"
            for source, first, digits in [(site.v4, "239.77.1.", "d"), (site.v6, "ff15::ef4d:1", "02x")] for host in range(3) for lane in (1 + host, 17 + host)))
        site.launch("router", site.hub, "smcrouted", "-n", "-N", "-f", routes, "-P", site.folder / "router.pid", "-u", site.folder / "router.socket")
        site.callback(routes.unlink)
        for family, protocol in (site.v4, "ip"), (site.v6, "ip6"):
            site.configure(map(family, range(3)))
            site.start(family)
            wait_for("the cause", lambda: "does not cross the router" in site.trireme(0, "status 0", None), 30)
            site.stop_all()
            site.configure(map(family, range(3)), group={"ttl": 2}, dscp=46)
            counts = site.count(f"udp dport 7400 {protocol} dscp 46 meta length > 1400", f"meta l4proto udp {protocol} dscp != 46")
            site.start(family)
            wait_for("multicast", lambda: [site.counter(host, "membersByUnicast") for host in range(3)] == [0, 0, 0], 30)
            site.serves(family)
            assert counts()[0] > 0 and counts()[1] == 0, counts()
            assert "router" not in site.trireme(0, "status 0")
            site.stop_all()
    return "the status names a router that multicast does not cross, and with group.ttl it crosses, with its DSCP"


def outer(host):
    return f"10.99.0.{host + 1}"


def translate(site):
    inward = "".join(f"ip daddr {outer(host)} dnat to {site.v4(host)}\n" for host in range(4))
    outward = "".join(f"ip saddr {site.v4(host)} snat to {outer(host)}\n" for host in range(4))
    site.hub.run("nft -f -", text="table ip n {\nchain a { type nat hook prerouting priority -100;\n" + inward
                 + "}\nchain b { type nat hook postrouting priority 100;\n" + outward + "}\n}\n")


def nat():
    with Site(is_routed=True) as site:
        translate(site)
        for host in range(3):
            site.configure([site.v4(other) if other == host else outer(other) for other in range(3)], name=f"{host}.json", keyFile="key", clusterID="1" * 32)
            site.serve(host, f"--config {host}.json --format")
        wait_for("the advice", lambda: "bindAddress" in site.log(0), 30)
        site.stop_all()
        site.configure(map(outer, range(3)), lambda host: {"bindAddress": site.v4(host), "adminAddress": "0.0.0.0:7401"}, keyFile="key")
        site.start(site.v4)
        site.trireme(0, f"member add --address {outer(3)} --data 0")
        site.serve(3, f"--key-file key --bind-address {site.v4(3)} --join {outer(0)}:7401")
        site.serves(site.v4, range(4))
        assert site.counter(0, "strangerAddress") in (0, "none")
        site.stop_all()
        site.configure(map(outer, range(3)), lambda host: {"bindAddress": site.v4(host), "clientPort": 7000, "adminAddress": "0.0.0.0:7401"}, shards=SHARDS,
                       keyFile="key")
        for host in range(3):
            site.serve(host)
        wait_for("a write", lambda: site.redis(3, outer(0), "set", "b", LARGE) == "OK", 60)
        site.trireme(0, "shard move --ranges 0-8191 --to 1 --data 0")
        assert site.redis(3, outer(2), "get", "b") == LARGE
        site.trireme(0, f"host add --address {outer(3)} --data 0")
        site.serve(3, f"--key-file key --bind-address {site.v4(3)} --join {outer(0)}:7401")
        wait_for("host 3", lambda: "no running host" not in site.trireme(0, "host drain 2 --dry-run --data 0", None), 60)
        site.trireme(0, "host drain 2 --data 0")
        site.stop_all(keeps_data=True)
        # The founders' file lacks host 3, and the directory lacks its bindAddress.
        for host in 0, 3:
            site.serve(host, "--config cluster.json")
        wait_for("a read", lambda: site.redis(2, outer(3), "get", "b") == LARGE, 60)
    return "behind NAT the log asks for bindAddress, and with it members and shards work with a key"


class Firms:
    """Four members of Examples/Consortium. `each` has a member's entry in the cluster file."""

    def __init__(self, site, each):
        self.site, self.members = site, {}
        keys = [subprocess.check_output([TRIREME, "keygen", "--member", site.folder / f"{host}.key"], text=True).strip() for host in range(4)]
        self.settings = {"clusterID": secrets.token_hex(16), "batchBytes": 8192, "log": {"segments": 8, "segmentMebibytes": 2}, "refuseAfterMilliseconds": 60_000,
                         "members": [{"id": host, "publicKey": keys[host]} | each(host) for host in range(4)]}

    def start(self, host, *options, **settings):
        file = self.site.folder / f"{host}.json"
        file.write_text(json.dumps(self.settings | {"keyFile": f"{host}.key"} | settings))
        command = [*self.site.hosts[host].prefix, pathlib.Path(TRIREME).with_name("consortium"), file, str(host), self.site.folder / str(host), *options]
        self.members[host] = demo.Member(command, self.site.folder / f"{host}.log")
        self.site.processes[host] = self.members[host].process

    def serve(self):
        for member in self.members.values():
            assert member.ask("fill 1000") == "done"
            wait_for("all votes", lambda: member.ask("status").count(" votes,") == 3, 60)


def firms():
    with Site(is_routed=True) as site:
        def write(moved):
            NAMES.write_text("".join(f"{site.v6(host)}{'0' * (host in moved)} firm{host}\n" for host in range(4)))

        write([])
        cluster = Firms(site, lambda host: {"address": f"firm{host}" if host else site.v6(0)})
        for host in range(4):
            cluster.start(host, "--format")
        cluster.serve()
        for host in 3, 2:
            cluster.members[host].kill()
            site.hosts[host].run(f"ip addr add {site.v6(host)}0/64 dev eth0", f"ip addr del {site.v6(host)}/64 dev eth0")
            write(range(host, 4))
            cluster.start(host)
            cluster.serve()
    with Site(is_routed=True) as site:
        translate(site)
        cluster = Firms(site, lambda host: {"address": outer(host)} | ({"bindAddress": site.v4(host)} if host else {}))
        cluster.start(0, "--format", interface="eth0")
        for host in range(1, 4):
            cluster.start(host, "--format")
        cluster.serve()
    return "Byzantine members use IPv6, follow names to other addresses, and work behind NAT"


CASES = {case.__name__: case for case in (members, names, shards, daemons, router, nat, firms)}
NAMES.write_text("")
subprocess.run(["mount", "--bind", NAMES, "/etc/hosts"], check=True)
for name in sys.argv[2:] or CASES:
    print("addresses:", CASES[name]())
