// Which member `trireme serve` runs, and with which cluster file: one that is named, fetched from a member, or kept in the data directory.
import Glibc
import Trireme
import TriremePlacement
import TriremeRuntime
import TriremeShards
import TriremeTerminal

/// In a cluster with shards, the member is a host.
struct ServedMember: Sendable {
    private(set) var configuration: Configuration
    let id: Int
    /// Where the file is, for messages.
    let source: String
    /// Whether this start stores its file in the directory.
    private var keepsFile: Bool = false
    private var isFetched: Bool = false
    /// The directory keeps this one, since a later start may have another profile.
    private var withoutProfile: Configuration?
    private(set) var required: RequiredAccess?

    var entry: Configuration.Member { configuration.members[place] }
    private var place: Int { configuration.members.firstIndex { $0.id == id }! }

    static func keptFile(in directory: String) -> String { directory + "/cluster.json" }
    private static func keptNumber(in directory: String) -> SmallFile { SmallFile(path: directory + "/member") }
    static func isKept(in directory: String) -> Bool {
        // Whoever loads a file that cannot be read gets the reason.
        do { return try SmallFile(path: keptFile(in: directory)).read(limit: 0) != nil } catch { return true }
    }

    private init(_ configuration: Configuration, id: Int, source: String, joins: Bool) throws {
        guard let place = configuration.members.firstIndex(where: { $0.id == id }) else {
            throw TriremeError(
                .invalidConfiguration,
                "--replica is \(id); the members in \(source) are \(configuration.memberIDs). For the first start of a member that was added, use the file that trireme member file prints"
            )
        }
        (self.configuration, self.id, self.source) = (configuration, id, source)
        // The cluster does not record the ports of a member that was added.
        guard let founded = configuration.founded, entry.role != .witness else { return }
        // A founder may do without a clientPort on purpose.
        let isNew: Bool = configuration.shards.isEmpty && (joins || id >= founded.members)
        for path in [ClientPort.resp.path] + (isNew ? [ClientPort.native.path] : []) where entry[keyPath: path] == nil {
            guard let model = configuration.members.first(where: { $0[keyPath: path] != nil }) else { continue }
            self.configuration.members[place][keyPath: path] = model[keyPath: path].flatMap {
                port(like: $0, of: model)
            }
        }
    }

    /// - Parameters:
    ///   - path: `nil` for the file that the directory keeps.
    ///   - joins: whether this is the first start in that directory.
    init(file path: String?, id: Int?, directory: String, joins: Bool, bindAddress: String? = nil) throws {
        guard path != nil || Self.isKept(in: directory) else {
            throw CLIError(
                "\(directory) keeps no cluster file: name one with --config, or give a new member --join and the admin address of another one"
            )
        }
        let source = path ?? Self.keptFile(in: directory)
        var configuration = try ClusterFile.load(source)
        let kept = try Self.keptNumber(in: directory).readText().flatMap { Int($0.filter { !$0.isNewline }) }
        let stored =
            configuration.shards.isEmpty
            ? nil : try DirectoryFile(in: directory, of: configuration.clusterID).read()?.directory
        let recorded = stored == nil ? nil : try HostDirectory.record(at: directory)?.host
        let id = try id ?? kept ?? recorded ?? Self.ownNumber(configuration, source: source)
        // The founders' file lacks a host that was added.
        if var entry = stored?.layout.member(id), configuration.member(id) == nil {
            let own = try? ClusterFile.load(Self.keptFile(in: directory)).member(id)
            if own?.address == entry.address { entry.bindAddress = own?.bindAddress }
            configuration.members = (configuration.members + [entry]).sorted { $0.id < $1.id }
        } else if id == kept {
            Self.restoreOwnSettings(of: id, in: &configuration, directory: directory)
        }
        try self.init(configuration, id: id, source: source, joins: joins)
        keepsFile = joins && configuration.founded != nil
        guard keepsFile else { return }
        try checkAddress(bindAddress)
        takeAdminPort(of: configuration.members.first { $0.adminAddress != nil })
    }

    /// The cluster does not record what is local to a member that was added, so a file from another member lacks it.
    private static func restoreOwnSettings(of id: Int, in configuration: inout Configuration, directory: String) {
        guard let kept = try? ClusterFile.load(keptFile(in: directory)), kept.clusterID == configuration.clusterID,
            let own = kept.member(id)
        else { return }
        // The systemd unit names the founders' file on every host. It may lack this member, or list a former one with its number.
        let isFormer = configuration.member(id).map {
            configuration.epoch < kept.epoch && (!isHere($0) || ($0.role == .witness) != (own.role == .witness))
        }
        guard isFormer == false, let place = configuration.members.firstIndex(where: { $0.id == id }) else {
            (configuration.members, configuration.quorums, configuration.shards) = (
                kept.members, kept.quorums, kept.shards
            )
            configuration.removedShards = kept.removedShards
            (configuration.founded, configuration.epoch, configuration.interface) = (
                kept.founded, kept.epoch, kept.interface
            )
            return
        }
        var entry = configuration.members[place]
        entry.respPort = entry.respPort ?? own.respPort
        if configuration.shards.isEmpty { entry.clientPort = entry.clientPort ?? own.clientPort }
        entry.adminAddress = entry.adminAddress ?? own.adminAddress
        if entry.address == own.address { entry.bindAddress = entry.bindAddress ?? own.bindAddress }
        entry.site = entry.site ?? own.site
        if entry.clientAddresses.isEmpty { entry.clientAddresses = own.clientAddresses }
        entry.disks = disks(entry.disks, otherwise: own.disks)
        entry.logDevice = entry.logDevice ?? own.logDevice
        configuration.members[place] = entry
    }

    /// Fetches the file in force from a member's admin address.
    init(joining address: String, id: Int?, bindAddress: String? = nil, _ credentials: RemoteCredentials) throws {
        let (file, link) = try Self.fetch(from: address, credentials)
        let source = "the cluster file of \(address)"
        let configuration: Configuration
        do { configuration = try ClusterFile.parse(file) } catch { throw CLIError("\(source): \(error)") }
        let report = configuration.shards.isEmpty ? try link.page().report : nil
        let id = try id ?? Self.ownNumber(configuration, source: source, report)
        guard configuration.member(id) != nil else {
            throw CLIError(
                "\(id) is not a member; the members are \(configuration.memberIDs): run trireme \(configuration.shards.isEmpty ? "member" : "host") add for this machine first"
            )
        }
        try self.init(configuration, id: id, source: source, joins: true)
        (keepsFile, isFetched) = (true, true)
        try checkAddress(bindAddress)
        takeAdminPort(of: report.flatMap { configuration.member($0.me) })
        takeOwnInterface()
        if report == nil { takeDisks(ofHost: try link.hostStatus().host) }
    }

    /// After `member add`, the directory has disks like those of whichever host noted the new one. Where this machine has none of these,
    /// it takes disks like those of the host through which it joins.
    private mutating func takeDisks(ofHost model: Int) {
        guard model != id, let model = configuration.member(model) else { return }
        var equipped = configuration
        equipped.equip(at: place, like: model, adminAddress: entry.adminAddress)
        configuration.members[place].disks = Self.disks(entry.disks, otherwise: equipped.members[place].disks)
    }
    private static func disks(_ listed: [String], otherwise others: [String]) -> [String] {
        func exist(_ disks: [String]) -> Bool { disks.contains { access($0, F_OK) == 0 } }
        return listed.isEmpty || exist(listed) || !exist(others) ? listed : others
    }

    /// Refuses a directory of another cluster than the one at this admin address, and takes the shards that have changed since the kept file.
    /// An address that does not answer holds no start up for long.
    mutating func compare(with address: String, directory: String, _ credentials: RemoteCredentials) throws {
        guard let file = try? Self.fetch(from: address, credentials, timeoutSeconds: 1).0,
            let other = try? ClusterFile.parse(file)
        else { return }
        guard other.clusterID == configuration.clusterID else {
            throw CLIError(
                "\(directory) belongs to the cluster \(configuration.clusterID), and \(address) to the cluster \(other.clusterID): give --data "
                    + "an empty directory, or leave --join out")
        }
        guard try DirectoryFile(in: directory, of: configuration.clusterID).read()?.directory == nil else { return }
        for shard in other.shards where shard.epoch > configuration.shard(shard.id)?.epoch ?? .max {
            try configuration.update(shard: shard.id, from: other, model: id)
            keepsFile = true
        }
    }

    /// What `serve` sets in every cluster.
    mutating func prepare(for service: (some ServedService).Type, skipsLost: Bool, profile: PlacementProfile?) {
        withoutProfile = configuration
        configuration.adopt(profile: profile)
        if skipsLost { configuration.skipsLostCommands = true }
        service.adapt(&configuration)
    }

    mutating func apply<Service>(_ settings: OwnSettings, _ option: PortOption<Service>, directory: String) throws {
        let (place, written) = (place, configuration)
        if let port = option.port { configuration.members[place][keyPath: Service.port.path] = port }
        try settings.apply(to: &configuration, at: place)
        // A fetched file is kept together with the options.
        let (named, path) = isFetched ? (configuration, Self.keptFile(in: directory)) : (written, source)
        required = try RequiredAccess(in: directory, &configuration, written: named, source: path)
    }

    /// Waits while this member's name leads to another machine. A pod that has moved finds its former address until the DNS's cache expires.
    /// After the wait, the start fails with the reason.
    func awaitOwnAddress(goesOn: () -> Bool) {
        let (name, end) = (entry.localAddress, ContinuousClock.now + .seconds(60))
        var hasTold: Bool = false
        while HostName.isNeeded(name), .now < end, goesOn() {
            // The stale record may be gone for a moment before the new one comes.
            let found: IPAddress? = configuration.address(of: name)
            if found.map(Configuration.isHostAddress) ?? !hasTold { return }
            if let found, !exchange(&hasTold, with: true) {
                Announcer.warn(
                    "members: \"\(name)\" leads to \(found), which this machine lacks, so it waits up to a minute for that name to change; if this "
                        + "is not member \(id), correct --replica")
            }
            usleep(250_000)
        }
    }

    /// The replica makes the same check later, but only this refusal names the file. That may be the one in the data directory.
    func checkExposure() throws(TriremeError) {
        guard let own = configuration.address(of: entry.localAddress) else { return }
        try configuration.refusePlaintext(at: own, source: source)
        if !own.isLoopback, entry.role != .witness { Announcer.warn(configuration.hostRestriction?.sentence) }
    }

    /// Stores the file of a member that has joined, so that later starts need only the directory. Returns what went wrong.
    func keep(in directory: String) -> String? {
        Announcer.warn(required?.store())
        guard keepsFile else { return nil }
        let text = ClusterFileText.json(withoutProfile ?? configuration).text + "\n"
        let isKept =
            Self.keptNumber(in: directory).write(Array("\(id)\n".utf8))
            && SmallFile(path: Self.keptFile(in: directory)).write(Array(text.utf8))
        return isKept ? nil : "\(Self.keptFile(in: directory)) cannot be written: give the next start the same --join"
    }

    // MARK: A new machine

    /// An address without a scheme is asked in plaintext first, unless there are credentials.
    private static func fetch(
        from text: String, _ credentials: RemoteCredentials, timeoutSeconds: Int64 = RemoteReplica.timeoutSeconds
    ) throws -> ([UInt8], RemoteReplica) {
        if credentials.isEmpty, !text.contains("://") {
            do {
                return try fetch(from: "http://" + text, credentials, timeoutSeconds: timeoutSeconds)
            } catch is RemoteReplica.NeedsTLS {}
        }
        let link = try credentials.link(to: RemoteAddress(text, option: "--join"), timeoutSeconds: timeoutSeconds)
        return (try link.clusterFile(), link)
    }

    /// - Parameter report: of another member. It tells which of several members on this machine has not started.
    private static func ownNumber(_ configuration: Configuration, source: String, _ report: ReplicaReport? = nil) throws
        -> Int
    {
        let here = configuration.members.filter(isHere).map(\.id)
        let waiting = here.filter { id in
            report?.members.dropFirst(id).first.map { !$0.isHeard && !$0.isAcceptor } ?? false
        }
        if here.count == 1, report?.members.dropFirst(here[0]).first?.isHeard != true { return here[0] }
        if waiting.count == 1 { return waiting[0] }
        if here.isEmpty,
            let unknown = configuration.members.first(where: { configuration.address(of: $0.address) == nil })
        {
            throw CLIError(
                "no member in \(source) has an address of this machine, and \"\(unknown.address)\" cannot be looked up: give --replica, and the replica waits for its name"
            )
        }
        guard !here.isEmpty else {
            throw CLIError(
                "no member in \(source) has an address of this machine: run trireme \(configuration.shards.isEmpty ? "member" : "host") add with this machine's address first"
            )
        }
        throw CLIError(
            "\(source) has the members \(here.map(String.init).joined(separator: ", ")) on this machine: name one with --replica"
                + (report != nil && waiting.isEmpty ? ", or run trireme member add for a new one" : ""))
    }

    private static func isHere(_ member: Configuration.Member) -> Bool {
        let host: String = member.localAddress
        return (HostName.isNeeded(host) ? [false, true] : [false]).contains {
            (try? HostName.onlyAddress(host, "", prefersV6: $0)).map(Configuration.isHostAddress) ?? false
        }
    }

    private mutating func checkAddress(_ bindAddress: String?) throws {
        if let bindAddress { configuration.members[place].bindAddress = bindAddress }
        guard IPAddress(entry.address) != nil, !Self.isHere(entry) else { return }
        if let other = configuration.members.first(where: Self.isHere) {
            throw CLIError(
                "member \(id) is at \(entry.address), and this machine is that of member \(other.id): correct --replica"
            )
        }
        let own = Configuration.hostAddresses.filter { !$0.isLoopback && !$0.isLinkLocalV6 }.sorted().map(\.description)
        throw CLIError(
            "member \(id) is at \(entry.address), and this machine has \(own.isEmpty ? "only loopback" : own.joined(separator: ", ")): start it on that "
                + "machine. If that address was mistyped, run trireme member remove \(entry.address), and add the right one. Behind NAT, give --bind-address"
        )
    }

    private mutating func takeAdminPort(of model: Configuration.Member?) {
        guard entry.adminAddress == nil, let model, let address = configuration.address(of: entry.localAddress) else {
            return
        }
        let admin = model.adminAddress(at: address.description) { port(like: $0, of: model) }
        configuration.members[place].adminAddress = admin
    }

    /// The one that has this member's address.
    private mutating func takeOwnInterface() {
        let name = MemberInterface(named: "", address: entry.localAddress, prefersV6: configuration.prefersV6).name
        if !configuration.interface.isEmpty, name != entry.localAddress { configuration.interface = name }
    }

    /// Another member's port. On a shared machine it is as far from that one as the members' numbers are apart.
    private func port(like port: UInt16, of model: Configuration.Member) -> UInt16? {
        let isShared =
            IPAddress.isLoopback(entry.address)
            || configuration.members.contains { $0.id != id && $0.address == entry.address }
        return UInt16(exactly: Int(port) + (isShared ? id - model.id : 0))
    }
}
