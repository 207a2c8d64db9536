import Foundation
import Testing
import Trireme
import TriremeCLI
import TriremeCommands
import TriremeControl
import TriremeCore
import TriremeReports
import TriremeRuntime
import TriremeStorage
import TriremeTerminal

@Suite struct CommandLineTests {
    private func refusal(_ arguments: String...) -> String { refusal(arguments) }
    private func refusal(_ arguments: [String]) -> String {
        do {
            _ = try TriremeCommand.parseAsRoot(arguments)
            return ""
        } catch {
            return TriremeCommand.message(for: error)
        }
    }

    @Test func theOptionsOfTheContractAreTaken() {
        let message = refusal(
            "bench", "--replicas", "5", "--durability", "memory", "--command-bytes", "128", "--batch-bytes", "16384",
            "--window", "4", "--service", "kv", "--clients", "inprocess", "--rate", "30000", "--lanes", "one",
            "--quorums", "3,3,4", "--seconds", "2", "--warmup", "1", "--data", "/tmp", "--interface", "lo", "--group",
            "239.1.1.1:9000", "--kill", "sequencer@1", "--seal", "off", "--json", "out.json", "--limits", "--sweep",
            "--report", "out.html", "--hgrm",
            "out.hgrm")
        #expect(message == "")
    }

    @Test(arguments: [
        ["--seal", "on"]
    ])
    func whatComesLaterIsRefusedInOneSentence(option: [String]) {
        let sentence = refusal(["bench"] + option)
        #expect(sentence.hasPrefix(option[0]) && sentence.hasSuffix(" is not part of this version yet: leave it out"))
    }

    @Test func wrongValuesAreNamed() {
        #expect(refusal("bench", "--rate", "fast").contains("--rate is \"fast\""))
        #expect(refusal("bench", "--quorums", "2,2").contains("2,2,3"))
        #expect(refusal("bench", "--grid", "3").contains("--grid is \"3\""))
        #expect(refusal("bench", "--grid", "4x4").contains("1 to 15"))
        #expect(refusal("cluster", "--data", "x", "--groups", "4").contains("4x3:2"))
        #expect(refusal("cluster", "--data", "x", "--grid", "2x2", "--groups", "2x2").contains("give one of them"))
        #expect(refusal("quorums", "--failure-rate", "2").contains("0 ... 1"))
        #expect(refusal("quorums", "cluster.json", "--grid", "2x2").contains("not both"))
        #expect(refusal("bench", "--group", "239.1.1.1").contains("ADDRESS:PORT"))
        #expect(refusal("bench", "--kill", "someone@1").contains("follower@SECONDS"))
        #expect(refusal("bench", "--service", "sql").contains("counter, kv"))
        #expect(refusal("cluster", "--data", "x", "--restart", "1", "--replicas", "3").contains("--data alone"))
    }
}

@Suite struct ClusterDirectoryTests {
    private func temporary() -> String {
        FileManager.default.temporaryDirectory.path + "/trireme-cli-\(UUID().uuidString.prefix(8))"
    }

    @Test func aClusterHasTheQuorumsThatWereAskedFor() throws {
        let path = temporary()
        defer { try? FileManager.default.removeItem(atPath: path) }
        let grid = Configuration.QuorumSystem.grid(rows: 2, columns: 2)
        let first = try ClusterDirectory(path, replicas: nil, port: nil, durability: nil, quorums: grid)
        #expect(first.configuration.members.count == 4 && first.configuration.quorums == grid)
        let second = try ClusterDirectory(path, replicas: nil, port: nil, durability: nil, quorums: grid)
        #expect(second.configuration.quorums == grid)
        #expect(throws: CLIError.self) {
            try ClusterDirectory(
                path, replicas: nil, port: nil, durability: nil, quorums: .init(phase1: 3, classic: 2, fast: 3))
        }
    }

    @Test func adminPortsAvoidTheRespPorts() throws {
        let overlapping = Array(23_888...23_892)
        for (shards, end) in [(nil, 23_893), (4, 23_902)] {
            let ports = try LocalPorts(
                members: 3, shards: shards, port: 23_890, draws: overlapping + Array(23_893..<23_990))
            #expect(try #require(ports.member(0).adminAddress.flatMap(HostPort.init)).port >= end)
        }
    }

    @Test func aClusterIsMadeOnceAndFoundAgain() throws {
        let path = temporary()
        defer { try? FileManager.default.removeItem(atPath: path) }
        let first = try ClusterDirectory(path, replicas: 5, port: 7_001, durability: nil)
        #expect(first.isNew && first.configuration.members.map(\.respPort) == [7_001, 7_002, 7_003, 7_004, 7_005])
        first.finishFirstStart()
        let second = try ClusterDirectory(path, replicas: nil, port: nil, durability: nil)
        #expect(!second.isNew && second.configuration == first.configuration)
        #expect(throws: CLIError.self) { try ClusterDirectory(path, replicas: 3, port: nil, durability: nil) }
    }

    @Test(arguments: [Configuration.Durability.disk, .memory])
    func aFirstStartThatWasInterruptedGoesOn(durability: Configuration.Durability) throws {
        let path = temporary()
        defer { try? FileManager.default.removeItem(atPath: path) }
        let first = try ClusterDirectory(path, replicas: 3, port: nil, durability: durability)
        // One replica has founded its directory, one was in the midst of it, one had not begun.
        let identity = LogIdentity(clusterLow: 1, clusterHigh: 2, replica: ReplicaID(0))
        let shape = LogGeometry(segmentBytes: 65_536, segments: 4)
        if durability == .memory {
            _ = try MemoryDirectory(at: first.replica(0), identity: identity, epoch: 1, new: .unnamed)
            #expect(FileManager.default.createFile(atPath: first.replica(0) + "/executing", contents: nil))
        } else {
            try DataDirectory.create(at: first.replica(0), geometry: shape)
            var device = RingDevice(try DataDirectory(at: first.replica(0), geometry: shape))
            try Log.format(&device, identity: identity, geometry: shape, epoch: 1)
        }
        try FileManager.default.createDirectory(atPath: first.replica(1) + "/log", withIntermediateDirectories: true)
        let second = try ClusterDirectory(path, replicas: nil, port: nil, durability: nil)
        #expect(second.configuration == first.configuration)
        #expect(try (0..<3).map(second.needsFormat) == [durability == .memory, true, true])
        // From the first answer of all on, a directory that is not there was lost.
        second.finishFirstStart()
        guard durability == .disk else {
            #expect(throws: CLIError.self) {
                try ClusterDirectory(path, replicas: nil, port: nil, durability: nil)
            }
            return
        }
        let third = try ClusterDirectory(path, replicas: nil, port: nil, durability: nil)
        #expect(try (0..<3).map(third.needsFormat) == [false, false, false])
    }

    @Test func eachHostOfAClusterWithShardsHasItsOwnPorts() throws {
        let path = temporary()
        defer { try? FileManager.default.removeItem(atPath: path) }
        func open(shards: Int?, port: UInt16? = nil, quorums: Configuration.QuorumSystem? = nil) throws
            -> ClusterDirectory
        {
            try ClusterDirectory(
                path, replicas: nil, port: port, durability: nil, quorums: quorums, shards: shards)
        }
        for shards in [0, 65] { #expect(throws: CLIError.self) { try open(shards: shards) } }
        #expect(throws: CLIError.self) { try open(shards: 3, port: 65_530) }
        let grid = Configuration.QuorumSystem.grid(rows: 2, columns: 2)
        let first = try open(shards: 3, port: 7_001, quorums: grid)
        #expect(
            (0..<4).flatMap { ClientPort.resp.ports(of: $0, in: first.configuration) }.map(\.port)
                == Array(7_001...7_012))
        #expect(first.configuration.shards.map(\.quorums) == [grid, grid, grid])
        #expect(try first.needsFormat(0))
        #expect(try open(shards: nil, quorums: grid).configuration == first.configuration)
        #expect(throws: CLIError.self) { try open(shards: 2) }
    }

    @Test func aClusterWithShardsPassesOverPortsThatAreInUse() throws {
        let first = try #require(LocalPorts(members: 3, shards: 4, port: nil).member(0).respPort)
        let taken = try HostPort(address: 0x7F00_0001, port: first + 11).listen()
        defer { close(taken) }
        #expect(try #require(LocalPorts(members: 3, shards: 4, port: nil).member(0).respPort) != first)
    }

    @Test func aForeignDirectoryIsRefused() throws {
        let path = temporary()
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: path) }
        #expect(FileManager.default.createFile(atPath: path + "/something", contents: nil))
        #expect(throws: CLIError.self) { try ClusterDirectory(path, replicas: nil, port: nil, durability: nil) }
    }

    @Test func theControlSocketAnswersAndRefuses() async throws {
        let path = temporary()
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: path) }
        #expect(throws: ControlError.self) { try ControlSocket.ask("restart 1", in: path) }
        let socket = try ControlSocket(in: path)
        // Asked from a thread of its own: one that waits for an answer must not take a thread of the tests' pool.
        let asked = Asking("restart 1", in: path)
        while asked.outcome == nil { socket.serve(milliseconds: 100) { "\($0) done" } }
        #expect(try asked.outcome?.get() == "restart 1 done")
        // What follows the answer has arrived with it.
        let followed = Asking("image-bytes 1", in: path) { answer, connection in
            let rest = try FileHandle(fileDescriptor: connection).readToEnd() ?? Data()
            return answer + ", " + String(decoding: rest, as: UTF8.self)
        }
        while followed.outcome == nil { socket.serve(milliseconds: 100) { _ in "yes\na backup" } }
        #expect(try followed.outcome?.get() == "yes, a backup\n")
        let refused = Asking("restart 9", in: path)
        while refused.outcome == nil {
            socket.serve(milliseconds: 100) { _ in throw CLIError("there is no replica 9") }
        }
        #expect(throws: ControlError.self) { try refused.outcome?.get() }
        #expect(throws: ControlSocket.NoAnswer.self) { try ControlSocket.ask("late", in: path, timeoutSeconds: 1) }
        socket.serve(milliseconds: 100) { request in
            Issue.record("\(request) is carried out, though nobody waits for it")
            return ""
        }
        #expect(throws: ControlError.self) { try ControlSocket(in: path) }
    }
}

/// One question to a control socket, asked on another thread.
private final class Asking: @unchecked Sendable {
    private let lock = NSLock()
    private var result: Result<String, any Error>?
    var outcome: Result<String, any Error>? { lock.withLock { result } }
    init(
        _ question: String, in path: String,
        rest: @escaping @Sendable (String, Int32) throws -> String = { answer, _ in answer }
    ) {
        Thread.detachNewThread {
            let result = Result { try ControlSocket.ask(question, in: path, absent: nil, rest: rest) }
            self.lock.withLock { self.result = result }
        }
    }
}

@Suite struct CountersPageTests {
    @Test func whatIsWrittenIsReadByName() throws {
        let path = FileManager.default.temporaryDirectory.path + "/trireme-counters-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        #expect(throws: CountersPageError.self) { try CountersReader(path: path) }
        let page = try CountersPage(path: path, names: ["commitIndex", "stateHash"])
        page.set(0, 17)
        page.set(1, .max)
        let reader = try CountersReader(path: path)
        #expect(reader["commitIndex"] == 17 && reader["stateHash"] == .max && reader["other"] == nil)
        #expect(reader.entries.map(\.name) == ["commitIndex", "stateHash"])
        #expect(reader.isLive && reader.processID == ProcessInfo.processInfo.processIdentifier)
        page.set(0, 18)
        page.set(1, .max)
        #expect(reader["commitIndex"] == 18)
    }

    /// A store into a mapped file that has lost its room ends a process with SIGBUS: so does a full disk that copies on write.
    @Test func aReplicaSurvivesTheEndOfItsPage() throws {
        let path = FileManager.default.temporaryDirectory.path + "/trireme-counters-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let page = try CountersPage(path: path, names: ["commitIndex"])
        page.set(0, 17)
        #expect(truncate(path, 0) == 0)
        page.set(0, 18)
        // The room is there again, and with it the page.
        #expect(truncate(path, off_t(CountersLayout.fileBytes)) == 0)
        page.set(0, 19)
        #expect(try CountersReader(path: path)["commitIndex"] == 19)
    }

    @Test func aPageIsAsLargeAsItsList() throws {
        let path = FileManager.default.temporaryDirectory.path + "/trireme-counters-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let page = try CountersPage(path: path, names: (0..<2_000).map { "counter\($0)" })
        page.set(1_999, 7)
        #expect(try CountersReader(path: path)["counter1999"] == 7)
    }

    @Test func aPageHasItsRoomBeforeItIsUsed() throws {
        let path = FileManager.default.temporaryDirectory.path + "/trireme-counters-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        _ = try CountersPage(path: path, names: ["commitIndex"])
        var status = stat()
        #expect(stat(path, &status) == 0 && Int(status.st_blocks) * 512 >= CountersLayout.fileBytes)
    }
}
