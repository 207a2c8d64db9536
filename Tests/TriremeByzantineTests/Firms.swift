// Real members in this process, with their own keys, directories and ports, and the services that they run.
import Foundation
import Logging
import Synchronization
import Testing
import TriremeByzantine
import TriremeByzantineCore
import TriremeEncryption

/// Books for the member that has sent the command, and tells of each booking and of a timer.
struct Accounts: TimedService {
    enum Command {
        case book(Int, note: [UInt8] = [])
        case remind
        /// Not deterministic: it changes the state only on these threads.
        case stray(threads: [String])
    }
    enum Event: Equatable {
        case booked(by: Int?)
        case reminded(by: Int?)
    }
    var balances: [Int: Int] = Dictionary(uniqueKeysWithValues: (10..<40).map { ($0, 0) })

    mutating func execute(_ command: Command, in context: inout Context) -> Int {
        if case .stray(let threads) = command {
            let thread = try? String(contentsOfFile: "/proc/thread-self/comm", encoding: .utf8)
            if threads.contains(where: { $0 + "\n" == thread }) { balances[1] = -1 }
            return 0
        }
        guard case .book(let amount, _) = command, let member = context.member else {
            context.schedule(1, after: .milliseconds(30))
            return 0
        }
        balances[member, default: 0] &+= amount
        context.emit(.booked(by: member))
        return answer(member)
    }
    mutating func fire(_ timer: UInt64, in context: inout Context) { context.emit(.reminded(by: context.member)) }
    func answer(_ member: Int) -> Int { balances[member] ?? 0 }
}

final class Firms: Sendable {
    private struct Lines: LogHandler {
        let take: @Sendable (String) -> Void
        var metadata: Logger.Metadata = [:]
        var logLevel: Logger.Level = .info
        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { metadata[key] }
            set { metadata[key] = newValue }
        }
        func log(event: LogEvent) { take(event.message.description) }
    }

    let folder = "/var/tmp/trireme-firms-\(UUID().uuidString)"
    let configuration: Configuration
    let lines = Mutex<[String]>([])

    init(_ count: Int = 4) throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        var configuration = Configuration(
            clusterID: .random(), members: (0..<count).map { .init(id: $0, address: "127.0.0.\($0 + 1)") },
            interface: "lo",
            group: .init(port: TestPorts.takeHundred()))
        (configuration.batchBytes, configuration.segments, configuration.segmentMebibytes) = (4_096, 8, count / 3)
        configuration.refuseAfterMilliseconds = 60_000
        for id in 0..<count {
            let key = MemberKey()
            try key.create(at: "\(folder)/\(id).key")
            configuration.members[id].publicKey = key.publicKey.description
        }
        self.configuration = configuration
    }
    deinit {
        TestPorts.giveBackHundred(configuration.group.port)
        try? FileManager.default.removeItem(atPath: folder)
    }

    func start<Service: ReplicatedService>(
        _ id: Int, _ service: sending Service = Accounts(), format: Bool = false, joins: Bool = false,
        joinToken: String? = nil, backup: ByzantineBackup? = nil,
        filter: (@Sendable (Signer) -> any MessageFilter)? = nil, _ edit: (inout Configuration) -> Void = { _ in }
    ) async throws(TriremeError) -> ByzantineReplica<Service> {
        var own = configuration
        own.keyFile = "\(folder)/\(id).key"
        edit(&own)
        let logger = Logger(label: "test") { _ in Lines { [weak self] line in self?.lines.withLock { $0.append(line) } }
        }
        return try await ByzantineReplica(
            own, id: id, dataDirectory: "\(folder)/\(id)", format: format, joins: joins, joinToken: joinToken,
            backup: backup,
            service: service, logger: logger,
            onFailure: nil, filter: filter)
    }

    /// Starts these members with `format`, and does not wait for a founding.
    func format(_ ids: Range<Int>) async throws -> [ByzantineReplica<Accounts>] {
        var members: [ByzantineReplica<Accounts>] = []
        for id in ids { members.append(try await start(id, format: true)) }
        return members
    }

    /// All members found the cluster, and only these keep running.
    func found<Service: ReplicatedService>(
        _ ids: Range<Int>? = nil, backup: ByzantineBackup? = nil, service: () -> sending Service = { Accounts() }
    ) async throws -> [ByzantineReplica<Service>] {
        var members: [ByzantineReplica<Service>] = []
        for id in configuration.members.indices {
            members.append(try await start(id, service(), format: true, backup: backup))
        }
        // A member is heard once its first state is durable.
        try await eventually {
            members.allSatisfy { !$0.status.isRecovering && $0.status.members.allSatisfy(\.isHeard) }
        }
        let running: Range<Int> = ids ?? members.indices
        for id in members.indices where !running.contains(id) { members[id].stop() }
        return Array(members[running])
    }

    func erase(_ ids: Int...) throws { for id in ids { try FileManager.default.removeItem(atPath: "\(folder)/\(id)") } }
    func move(_ name: String, to other: String) throws {
        try FileManager.default.moveItem(atPath: "\(folder)/\(name)", toPath: "\(folder)/\(other)")
    }

    func hasLogged(_ words: String) -> Bool { lines.withLock { $0.contains { $0.contains(words) } } }
}

/// The message of the error that `body` throws.
func refusal<Value>(_ body: () async throws -> Value) async -> String {
    do { _ = try await body() } catch { return "\(error)" }
    return "nothing was refused"
}
