// The library as an embedder meets it: outcomes, errors, the logger, placement and small comforts.
import Foundation
import Logging
import Synchronization
import Testing
import Trireme
import TriremeRuntime

/// Not `Sendable`.
private final class Counter: PartitionedStateMachine {
    var digest: UInt64 = 0
    var readsNothing = false
    static func partition(of command: borrowing RawSpan) -> Int? { 0 }
    func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        batch.forEach(replies: &replies) { _, reply in
            digest += 1
            reply.append(UInt8(truncatingIfNeeded: digest))
        }
    }
    func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(digest) }
    func restore(from reader: inout SnapshotReader) throws { if !readsNothing { digest = try reader.read() } }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct EmbedderTests {
    private let command = Misbehaving.command(.add)

    private func refusal(_ body: () async throws -> Void) async -> TriremeError? {
        await #expect(throws: TriremeError.self) { try await body() }
    }

    // MARK: Outcomes

    @Test(arguments: [true, false])
    func everyTagComesBackOnceAndInOrder(isStopped: Bool) async throws {
        let cluster = TestCluster(members: 3, durability: .memory)
        cluster.configuration.refuseAfterMilliseconds = isStopped ? 0 : 100
        try await cluster.start(0, format: true, Misbehaving())
        let replica = cluster.replicas[0]!
        var client = try replica.client(outstanding: 100)
        var tags: [UInt64] = []
        var codes: Set<TriremeError.Code> = []
        func take(_ tag: UInt64, _ outcome: Client.Outcome) {
            tags.append(tag)
            switch outcome {
            case .reply: Issue.record("nothing is decided without a quorum")
            case .refused(let error), .unknown(let error): codes.insert(error.code)
            }
        }
        for tag in 0..<1_000 as Range<UInt64> {
            if isStopped, tag == 50 { replica.stop() }
            client.send((tag == 700 ? [UInt8](repeating: 0, count: 17 << 20) : command).span.bytes, tag: tag, take)
        }
        client.collectAll(take)
        #expect(tags == Array(0..<1_000))
        #expect(codes.contains(.commandTooLarge))
        #expect(
            isStopped
                ? codes.isSuperset(of: [.stopped, .outcomeUnknown])
                : !codes.isDisjoint(with: [.unavailable, .outcomeUnknown]))
    }

    @Test func anOrderlyStopAnswersAClientAndRefusesItsNextCommands() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        cluster.configuration.execution = .split
        let switches = Misbehaving.Switches()
        try await cluster.start(0, format: true, Misbehaving(switches))
        let replica = cluster.replicas[0]!
        var client = try replica.client()
        try client.submit(Misbehaving.command(.block).span.bytes, tag: 0)
        let stopping = Task { await replica.stop(within: .seconds(600)) }
        var refusal: TriremeError.Code?
        while refusal == nil || refusal == .overloaded {
            try? await Task.sleep(for: .milliseconds(10))
            do { try client.submit(command.span.bytes, tag: 0) } catch { refusal = error.code }
        }
        let taken = client.outstanding
        try? await Task.sleep(for: .milliseconds(50))
        switches.isBlocking.store(false, ordering: .relaxed)
        await stopping.value
        var replies = 0
        client.collectAll { _, outcome in if case .reply = outcome { replies += 1 } }
        #expect(refusal == .stopped && replies == taken)
    }

    @Test func theOldPollLogsOnceThatItDropsTags() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        let (logger, lines) = Journal.make()
        let replica = try await Replica(
            cluster.configuration, id: 0, dataDirectory: cluster.directory, format: true, stateMachine: Misbehaving(),
            logger: logger)
        var client = try replica.client()
        var unknown: [UInt64] = []
        for tag in 0..<3 as Range<UInt64> {
            try client.submitWaiting(Misbehaving.command(.replyTwice).span.bytes, tag: tag) { _, _ in }
            try client.wait()
            if tag == 0 { client.poll(unknown: { unknown.append($0) }, { _, _ in }) } else { client.poll { _, _ in } }
        }
        replica.stop()
        #expect(unknown == [0] && lines.containing("poll has dropped the tags").count == 1)
    }

    // MARK: Errors

    @Test func errorsHaveFittingCodesAndTheLibrarysWords() async throws {
        let cluster = TestCluster(members: 1)
        let directory = cluster.directory + "/a --format"
        func start(format: Bool = false, _ machine: sending some StateMachine) async throws -> Replica {
            try await Replica(
                cluster.configuration, id: 0, dataDirectory: directory, format: format, stateMachine: machine)
        }
        let new = await refusal { _ = try await start(Counter()) }
        #expect(new?.message.hasPrefix("data directory \(directory): ") == true)
        #expect(new?.message.contains("it with format: true") == true && new?.message.contains("--join") == false)

        let replica = try await start(format: true, Misbehaving(newestVersion: 2))
        #expect(await refusal { _ = try await start(Counter()) }?.code == .locked)
        let tooLarge = await refusal { _ = try await replica.submit([UInt8](repeating: 0, count: 17 << 20)) }
        #expect(tooLarge?.message.contains("batchBytes") == false)
        _ = try await replica.submit(command)
        try await replica.snapshot()
        replica.stop()
        #expect(await refusal { _ = try await start(Misbehaving()) }?.code == .unsupportedVersion)
        cluster.configuration.segmentMebibytes = 2
        #expect(await refusal { _ = try await start(Misbehaving(newestVersion: 2)) }?.code == .invalidConfiguration)
    }

    /// A flag or a command in a message has to be a `Phrase`, so that an embedder gets its own call instead.
    @Test func noMessageOfTheLibrarySpellsAFlagOrACommand() throws {
        let sources = URL(fileURLWithPath: #filePath + "/../../../Sources").standardized.path
        // These go only to the `trireme` command, or are about its tools, which an embedder's operator runs too.
        let others =
            #/(blkdiscard|wipefs|blockdev)( --[a-z]+)+|onlyCommand\(".*"\)|\.command\(".*", swift|--lane.*--batch|asks for trireme member readmit/#
        var phrases = 0
        for module in [
            "API/Trireme", "API/TriremeControl", "Core/TriremeBasics", "Core/TriremeCore",
            "Sharding/TriremeShards/Disks",
        ]
            + ["Runtime", "Storage", "Transport"].map({ "Engine/Trireme" + $0 })
        {
            for file in try FileManager.default.subpathsOfDirectory(atPath: "\(sources)/\(module)")
            where file.hasSuffix(".swift")
                && !["Sentences/", "Control/", "Host/BackupPlace"].contains(where: file.hasPrefix)
            {
                let text = try String(contentsOfFile: "\(sources)/\(module)/\(file)", encoding: .utf8)
                phrases += text.components(separatedBy: "\\(.").count - 1
                for line in text.split(separator: "\n")
                where (line.contains("--") || line.contains("trireme ")) && line.contains("\"") && !line.contains("//")
                {
                    let own = line.replacing(others, with: "")
                    #expect(!own.contains(/--[a-z]|trireme (serve|member|backup|restore|recover)/), "\(file): \(line)")
                }
            }
        }
        #expect(phrases > 50)
    }

    @Test func aPathThatLooksLikeAdviceStaysAsItIs() async throws {
        let cluster = TestCluster(members: 1)
        let path = cluster.directory + "/trireme backup --format log.segments"
        let error = await #expect(throws: TriremeError.self) {
            _ = try await Replica(cluster.configuration, id: 0, dataDirectory: path, stateMachine: Counter())
        }
        #expect(error?.message.contains(path) == true && error?.message.contains("it with format: true") == true)
        let forC = error?.sentence.worded(.c).text
        #expect(forC?.contains(path) == true && forC?.contains("it with TRIREME_FORMAT") == true)
    }

    // MARK: Comforts

    @Test func aBackupSaysWhatRestoreWants() async throws {
        let (old, new) = (TestCluster(members: 1), TestCluster(members: 1))
        let replica = try await Replica(
            old.configuration, id: 0, dataDirectory: old.directory + "/0", format: true, stateMachine: Counter())
        _ = try await replica.submit([])
        let slot = try await replica.snapshot()
        let backup = try await replica.backup(to: old.directory + "/backup")
        #expect(slot > 0 && backup.slot >= slot)
        #expect(try await Replica.verifyBackup(at: old.directory + "/backup") == backup.summary)
        new.configuration.clusterID = backup.newClusterID
        try await Replica.restore(
            new.configuration, id: 0, dataDirectory: new.directory, from: old.directory + "/backup")
        let lossy = await refusal {
            let counter = Counter()
            counter.readsNothing = true
            _ = try await Replica(new.configuration, id: 0, dataDirectory: new.directory, stateMachine: counter)
        }
        #expect(lossy?.code == .stateMachine)
        let restored = try await Replica(
            new.configuration, id: 0, dataDirectory: new.directory, partition: { _ in Counter() })
        #expect(try await restored.submit([]) == [2])
    }

    @Test func aClientMovesToAThread() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        try await cluster.start(0, format: true, Misbehaving())
        let handed = Mutex<Client?>(try cluster.replicas[0]!.client())
        let outcomes = await withCheckedContinuation { [command] done in
            Thread {
                var client = handed.withLock { $0.take()! }
                done.resume(returning: try? client.outcomes(ofBatch: [command]))
            }.start()
        }
        #expect(outcomes == ["0"])
    }

    // MARK: The logger

    @Test func aBlockedLoggerHoldsUpNobodyAndHearsWhatWasDropped() async throws {
        let (journal, lines) = Journal.make()
        let log = try ReplicaLog(journal)
        defer { log.close() }
        // The journal needs this lock.
        lines.texts.withLock { _ in for number in 0..<ReplicaLog.backlog + 5 { log.tell(.info("\(number)")) } }
        try await eventually { !lines.containing("5 lines were dropped").isEmpty }
        #expect(lines.texts.withLock { $0.dropLast() }.elementsEqual((0..<ReplicaLog.backlog).map { "info: \($0)" }))
    }
}
