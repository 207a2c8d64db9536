// Four durable members in this process, each on its own thread, with real keys, sockets and logs.
import Foundation
import Logging
import Synchronization
import TriremeByzantine
import TriremeByzantineCore
import TriremeByzantineSimulator
import TriremeEncryption

/// Its commands have 64 bytes.
struct Summing: ReplicatedService {
    struct Command {
        var words: (UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64) = (1, 2, 3, 4, 5, 6, 7, 8)
    }
    var sum: UInt64 = 0

    mutating func execute(_ command: Command, in context: inout Context) -> UInt64 {
        sum &+= command.words.0
        return sum
    }
}

/// A liar that is honest until the measurement begins. Else the others would depose it while the cluster starts.
private final class LateLiar: MessageFilter {
    static let isAwake: Atomic<Bool> = Atomic(false)

    private let liar: Liar
    private var awake: Liar? { Self.isAwake.load(ordering: .relaxed) ? liar : nil }

    init(_ liar: Liar) { self.liar = liar }

    func hears(_ message: Message, from member: Int, send: Send) -> Bool {
        awake?.hears(message, from: member, send: send) ?? true
    }
    func says(_ message: Message, to member: Int, send: Send) {
        if let awake { awake.says(message, to: member, send: send) } else { send(message, member) }
    }
    func act(send: Send) { awake?.act(send: send) }
}

struct LoadCluster {
    struct LostLeader: Error, CustomStringConvertible {
        let description: String =
            "member 0 has lost its lead in five starts, so nothing was measured: try an idle machine"
    }
    typealias Member = ByzantineReplica<Summing>

    /// By number, and then member 0's twin.
    private(set) var members: [Member] = []
    private let folder: String

    /// Returns a cluster that member 0 leads.
    ///
    /// - Parameter liar: how that member lies from then on.
    static func start(in parent: String, liar: ByzantineScenario.Conduct? = nil, seed: UInt64 = 0) async throws
        -> LoadCluster
    {
        LateLiar.isAwake.store(false, ordering: .relaxed)
        defer { LateLiar.isAwake.store(true, ordering: .relaxed) }
        for _ in 0..<5 {
            let cluster = try await LoadCluster(in: parent, liar: liar, seed: seed)
            if cluster.members[1].status.view == 0 { return cluster }
            try cluster.end()
        }
        throw LostLeader()
    }

    private init(in parent: String, liar: ByzantineScenario.Conduct?, seed: UInt64) async throws {
        folder = "\(parent)/\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        var configuration = Configuration(
            clusterID: .random(), members: (0..<4).map { .init(id: $0, address: "127.0.0.\($0 + 1)") }, interface: "lo",
            group: .init(port: 27_400))
        (configuration.segmentMebibytes, configuration.refuseAfterMilliseconds) = (16, 20_000)
        for id in 0..<4 {
            let key = MemberKey()
            try key.create(at: "\(folder)/\(id).key")
            configuration.members[id].publicKey = key.publicKey.description
        }
        var logger = Logger(label: "trireme")
        logger.logLevel = .critical
        if liar != nil { logger = Logger(label: "trireme") { _ in SwiftLogNoOpLogHandler() } }
        func start(_ place: Int, in folder: String) async throws -> Member {
            let id = place % 4
            configuration.keyFile = "\(folder)/\(id).key"
            let conduct = id == 0 ? liar : nil
            return try await Member(
                configuration, id: id, dataDirectory: "\(folder)/\(place)", format: true, joins: false, backup: nil,
                service: Summing(), logger: logger, onFailure: nil,
                filter: conduct.map { conduct in { @Sendable in LateLiar(Liar(conduct, as: 0, $0, seed: seed)) } })
        }
        for place in 0..<4 { members.append(try await start(place, in: folder)) }
        try await awaitHonestMembers()
        guard liar == .twins else { return }
        // Only one directory of a member founds the cluster, so the twin is a copy. Member 3 knows only the twin.
        for member in members { try await member.submit(Summing.Command()) }
        for member in members { member.stop() }
        try FileManager.default.copyItem(atPath: "\(folder)/0", toPath: "\(folder)/4")
        // The twin's start flushes the copy. That would hold up the writes of running members.
        let address: String = exchange(&configuration.members[0].address, with: "127.0.0.9")
        members.append(try await start(4, in: folder))
        members[3] = try await start(3, in: folder)
        configuration.members[0].address = address
        for place in 0..<3 { members[place] = try await start(place, in: folder) }
        try await awaitHonestMembers()
    }

    private func awaitHonestMembers() async throws {
        while !members[1...3].allSatisfy(\.status.isReady) { try await Task.sleep(for: .milliseconds(20)) }
    }

    func end() throws {
        for member in members { member.stop() }
        try FileManager.default.removeItem(atPath: folder)
    }
}
