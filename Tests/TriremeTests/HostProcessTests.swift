// What a replica does to the process around it, and what that process may do to it. Each of these tests has a process of its own.
import Foundation
import Logging
import Synchronization
import Testing
import Trireme
import TriremeReports
import TriremeRuntime

/// The test writes a cluster file, and its child process finds it by the test's process id.
private struct Stage {
    let directory: String
    var configuration: Configuration { get throws { try Configuration(file: directory + "/cluster.json") } }

    init(_ name: String, owner: pid_t = getppid()) { directory = NSTemporaryDirectory() + "trireme-\(name)-\(owner)" }

    static func with(_ name: String, _ body: (Stage) async throws -> Void) async throws {
        let (stage, port) = (Stage(name, owner: getpid()), TestPorts.take())
        defer {
            TestPorts.giveBack(port)
            try? FileManager.default.removeItem(atPath: stage.directory)
        }
        try FileManager.default.createDirectory(atPath: stage.directory, withIntermediateDirectories: true)
        try """
        {"clusterID": "\(ClusterID.random())", "members": [{"id": 0, "address": "127.0.0.1"}], "interface": "lo",
         "group": {"address": "239.77.2.1", "port": \(port)}, "allowSingleCopy": true, "refuseAfterMilliseconds": 0,
         "log": {"segmentMebibytes": 1, "segments": 8}, "batchBytes": 16384, "windowBatches": 4}
        """.write(toFile: stage.directory + "/cluster.json", atomically: true, encoding: .utf8)
        try await body(stage)
    }

    func start(
        format: Bool = false, logger: Logger = Logger(label: "test"), _ change: (inout Configuration) -> Void = { _ in }
    ) async throws -> Replica {
        var configuration = try configuration
        change(&configuration)
        return try await Replica(
            configuration, id: 0, dataDirectory: directory + "/0", format: format, stateMachine: Misbehaving(),
            logger: logger)
    }
}

/// The CPUs of each thread of this process, by its name.
private func threads() throws -> [(name: String, cpus: String)] {
    try FileManager.default.contentsOfDirectory(atPath: "/proc/self/task").compactMap { thread in
        let status = (try? String(contentsOfFile: "/proc/self/task/\(thread)/status", encoding: .utf8)) ?? ""
        return status.firstMatch(of: /(?s)Name:\s+(\S+).*Cpus_allowed_list:\s+(\S+)/).map { ("\($0.1)", "\($0.2)") }
    }
}

/// Notes the name of the thread that logs.
private struct ThreadNames: LogHandler {
    static let names = Mutex<Set<String>>([])
    var logLevel = Logger.Level.trace
    var metadata = Logger.Metadata()
    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { nil }
        set {}
    }
    func log(event: LogEvent) {
        let name = (try? String(contentsOfFile: "/proc/thread-self/comm", encoding: .utf8)) ?? ""
        Self.names.withLock { _ = $0.insert(name.trimmingCharacters(in: .newlines)) }
    }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct HostProcessTests {
    @Test(.enabled(if: Placement.processors.count > 1, "it needs two CPUs"))
    func onlyTheReactorIsPinned() async throws {
        try await Stage.with("pinned") { _ in
            let child = await #expect(processExitsWith: .success, observing: [\.standardOutputContent]) {
                let cpu = Placement.processors.last!
                let logger = Logger(label: "test") { _ in ThreadNames() }
                let replica = try await Stage("pinned").start(format: true, logger: logger) {
                    $0.placement = .pinned(reactor: cpu)
                }
                // Every thread of the pool is busy or gone when a reply comes, so whoever resumes a task starts one.
                await withTaskGroup { group in
                    for number in 0..<32 {
                        group.addTask {
                            _ = try? await replica.submit(Misbehaving.command(.add))
                            usleep(UInt32(number) * 1_000)
                        }
                    }
                }
                for await status in replica.statusChanges where status.isReady { break }
                try await eventually { ThreadNames.names.withLock { !$0.isEmpty } }
                // The kernel's workers of a ring follow its thread.
                let pinned = try threads().filter { $0.cpus == "\(cpu)" && !$0.name.hasPrefix("iou-") }.map(\.name)
                print("pinned: \(pinned), logging: \(ThreadNames.names.withLock { $0 })")
                replica.stop()
                try await eventually { (try? threads())?.contains { $0.name == "trireme-log" } == false }
            }
            let said = String(decoding: child?.standardOutputContent ?? [], as: UTF8.self)
            #expect(said.contains(#"pinned: ["trireme-0"], logging: ["trireme-log"]"#))
        }
    }

    @Test func aChildOfForkKeepsNeitherPortsNorLock() async throws {
        try await Stage.with("fork") { _ in
            await #expect(processExitsWith: .success) {
                // Swift does not offer it.
                let fork = unsafeBitCast(dlsym(nil, "fork"), to: (@convention(c) () -> pid_t).self)
                for io in [Configuration.IO.automatic, .threads] {
                    let replica = try await Stage("fork").start(format: io == .automatic) { $0.io = io }
                    var (ends, byte) = ((Int32(0), Int32(0)), UInt8(0))
                    #expect(
                        withUnsafeMutableBytes(of: &ends) { pipe($0.assumingMemoryBound(to: Int32.self).baseAddress!) }
                            == 0)
                    let child = fork()
                    if child == 0 {
                        write(ends.1, &byte, 1)
                        sleep(60)
                        _exit(0)
                    }
                    defer { kill(child, SIGKILL) }
                    // The child closes its copies when it first runs, which takes a while on a busy machine.
                    #expect(read(ends.0, &byte, 1) == 1)
                    replica.stop()
                    #expect(!(try CountersReader(path: Stage("fork").directory + "/0/counters").isLive))
                    _ = try await Stage("fork").start { $0.io = io }.submit(Misbehaving.command(.add))
                }
            }
        }
    }

    @Test func aRelativeDirectoryOutlastsChdir() async throws {
        try await Stage.with("chdir") { _ in
            await #expect(processExitsWith: .success) {
                let stage = Stage("chdir")
                #expect(chdir(stage.directory) == 0)
                let replica = try await Replica(
                    try stage.configuration, id: 0, dataDirectory: "0", format: true, stateMachine: Misbehaving())
                #expect(chdir("/") == 0)
                _ = try await replica.submit(Misbehaving.command(.add, 3))
                #expect(try await replica.backup(to: stage.directory + "/backup").summary.digest == 3)
                replica.stop()
            }
        }
    }

    @Test func theStartAfterATrapNamesItsBatchAndRecoverStopsBeforeIt() async throws {
        try await Stage.with("trap") { stage in
            await #expect(processExitsWith: .signal(SIGKILL)) {
                let replica = try await Stage("trap").start(format: true)
                for amount in [1, 2, 4] { _ = try await replica.submit(Misbehaving.command(.add, amount)) }
                _ = try await replica.submit(Misbehaving.command(.trap))
            }
            // This start traps again, after it has logged.
            let again = await #expect(processExitsWith: .signal(SIGKILL), observing: [\.standardErrorContent]) {
                let logger = Logger(label: "test", factory: { StreamLogHandler.standardError(label: $0) })
                _ = try await Stage("trap").start(logger: logger) { $0.execution = .split }.submit(
                    Misbehaving.command(.add))
            }
            let said = String(decoding: again?.standardErrorContent ?? [], as: UTF8.self)
            let named = try #require(
                said.firstMatch(of: /ended in apply \(slot (\d+), lane 0, batch g[\d.]+:4\)/), "\(said)")
            let slot = try #require(UInt64(named.1))
            #expect(said.contains("beforeSlot: \(slot)"))
            let notes = CallNotes()
            #expect(
                notes.open(in: stage.directory + "/0").map(\.slot) == [slot], "a thread beside the reactor notes it too"
            )
            notes.close()

            let file = stage.directory + "/before"
            try await Replica.recover(
                try stage.configuration, dataDirectory: stage.directory + "/0", stateMachine: Misbehaving(), to: file,
                beforeSlot: slot
            ) { $0.slot == slot - 1 && $0.slotsLeftOut > 0 }
            #expect(try await Replica.verifyBackup(at: file).digest == 7)
        }
    }
}
