// Which member, cards and disks `trireme tune` is about.
import ArgumentParser
import Glibc
import TriremeConfiguration
import TriremePlacement
import TriremeShards
import TriremeTuning

struct TuneMachine: ParsableArguments {
    /// Where the systemd unit has them.
    private static let usualFile: String = "/etc/trireme/cluster.json"
    private static let usualData: String = "/var/lib/trireme"

    @Option(
        help: ArgumentHelp(
            "The cluster file, which tells the cards (default: \(usualFile), if it is there).", valueName: "file"))
    var config: String?
    @Option(
        help: ArgumentHelp("Which member this is (default: the first with this machine's address).", valueName: "id"))
    var replica: Int?
    @Option(
        help: ArgumentHelp(
            "The member's directory, which tells its disk (default: the unit's, if it is there).", valueName: "dir"))
    var data: String?
    @Option(
        help: ArgumentHelp(
            "The network interface towards the other members, in place of the cluster file's.", valueName: "name"))
    var interface: String?
    /// A directory that stands for "/", for tests.
    @Option(help: .hidden) var root: String = "/"

    /// What Trireme uses of the machine.
    struct Use {
        let files: KernelFiles
        fileprivate var configuration: Configuration
        fileprivate let id: Int
        fileprivate let data: String?
        var cards: [NetworkCard] = []
        var disks: [(path: String, device: DiskDevice)] = []
        /// What the options have left open.
        var hints: [String] = []

        /// The plan, and a name for each of its placements.
        func plan(_ profile: Profile?) throws -> (plan: MachinePlan, names: [String]) {
            var configuration = configuration
            configuration.adopt(profile: profile?.placement)
            guard configuration.shards.isEmpty else {
                let host = try HostPlan(configuration, host: id, dataDirectory: data ?? "\(usualData)/\(id)", files)
                return (host.machine, host.parts.map { "shard \($0.shard)" })
            }
            let (plan, ids) = try configuration.machinePlan(for: id, dataDirectory: data, files)
            return (plan, ids.map { "replica \($0)" })
        }

        func names(of device: DiskDevice) -> [String] {
            device.disks(files).compactMap { $0.split(separator: "/").last.map(String.init) }
        }
    }

    func use() throws -> Use {
        let files = KernelFiles(root: root)
        let path = config ?? Self.existing(root + Self.usualFile)
        var file =
            try path.map(ClusterFile.load)
            ?? Configuration(clusterID: .random(), members: [.init(id: replica ?? 0, address: "127.0.0.1")])
        let own = try member(of: file, path ?? "")
        let data = data ?? Self.existing(root + Self.usualData).map { "\($0)/\(own.id)" }
        if let data, !file.shards.isEmpty {
            file = try HostBase.configuration(from: file, host: own.id, dataDirectory: data)
        }
        if let interface {
            guard !interface.contains("/"), files.resolved(NetworkCard.folder(interface)) != nil else {
                throw TuningError(
                    "--interface is \"\(interface)\"; this machine has \(files.names(in: NetworkCard.folder("")).joined(separator: ", "))"
                )
            }
            file.interface = interface
        }
        var use = Use(files: files, configuration: file, id: own.id, data: data)
        let seats = file.shards.compactMap { shard in shard.seat(of: own.id).map { (shard, $0) } }
        let names = seats.map {
            MemberInterface(named: $0.interface ?? file.interface, address: $1.address ?? own.address).name
        }
        use.cards = Set(names + [file.interface(of: own.id).name]).sorted().map { NetworkCard($0, files) }
        let paths = ([data, own.logDevice] + seats.map(\.1.logDevice)).compactMap(\.self) + own.disks
        use.disks = paths.compactMap { path in DiskDevice(holding: path).map { (path, $0) } }
        if path == nil, interface == nil {
            use.cards = []
            use.hints.append("no card is known: name the cluster file with --config, or the card with --interface")
        }
        if paths.isEmpty { use.hints.append("no disk is known: name the data directory with --data") }
        return use
    }

    /// The machine's settings, without those of other disks and cards.
    func settings(_ use: Use) -> HostSettings {
        var settings = HostSettings(root: root)
        settings.devices = Set(use.cards.flatMap(\.ports) + use.disks.flatMap { use.names(of: $0.device) })
        return settings
    }

    func requireRoot() throws(TuningError) {
        guard geteuid() != 0, root == "/" else { return }
        throw TuningError(
            "this changes settings of the whole machine and needs root: run it with sudo, or add --dry-run to see what it would do"
        )
    }

    private func member(of file: Configuration, _ path: String) throws(TuningError) -> Configuration.Member {
        let own = file.members.first { member in
            replica.map { $0 == member.id } ?? (try? HostName.onlyAddress(member.localAddress, "")).map(
                Configuration.isHostAddress) ?? false
        }
        if let own { return own }
        let found = replica.map { "--replica is \($0)" } ?? "no member has an address of this machine"
        throw TuningError(
            "\(found); the members in \(path) are \(file.memberIDs): name one with --replica, or another file with --config"
        )
    }

    private static func existing(_ path: String) -> String? {
        access(path, R_OK) == 0 ? path.replacing("//", with: "/") : nil
    }
}
