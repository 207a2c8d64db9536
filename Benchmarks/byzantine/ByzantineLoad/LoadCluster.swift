// Four durable members in this process, each on its own thread, with real keys, sockets and logs.
import Foundation
import Logging
import TriremeByzantine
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

struct LoadCluster {
    typealias Member = ByzantineReplica<Summing>

    /// By number, and then member 0's twin.
    private(set) var members: [Member] = []
    private let folder: String

    /// - Parameter liar: how member 0, the first leader, lies.
    init(in parent: String, liar: ByzantineScenario.Conduct? = nil, seed: UInt64 = 0) async throws {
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
        for place in 0..<(liar == .twins ? 5 : 4) {
            let id = place % 4
            configuration.keyFile = "\(folder)/\(id).key"
            // Member 3 knows only the twin.
            if liar == .twins, place == 3 { configuration.members[0].address = "127.0.0.9" }
            let conduct = id == 0 ? liar : nil
            members.append(
                try await Member(
                    configuration, id: id, dataDirectory: "\(folder)/\(place)", format: true, joins: false, backup: nil,
                    service: Summing(), logger: logger, onFailure: nil,
                    filter: conduct.map { conduct in { @Sendable in Liar(conduct, as: 0, $0, seed: seed) } }))
        }
        while !members[1...3].allSatisfy(\.status.isReady) { try await Task.sleep(for: .milliseconds(20)) }
    }

    func end() throws {
        for member in members { member.stop() }
        try FileManager.default.removeItem(atPath: folder)
    }
}
