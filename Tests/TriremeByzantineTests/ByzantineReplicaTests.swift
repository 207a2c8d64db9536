// Real members: keys, sockets, logs and threads.
import Foundation
import Synchronization
import Testing
import TriremeByzantine
import TriremeByzantineCore
import TriremeByzantineSimulator

@Suite(.serialized) struct ByzantineReplicaTests {
    /// Fills the log several times, since a member has 8 MiB of it.
    private func writeMuch(at member: ByzantineReplica<Accounts>, commands: Int) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<commands {
                group.addTask { try await member.submit(.book(1, note: Array(repeating: 7, count: 3_000))) }
            }
        }
    }

    @Test func commandsNameTheirMemberAndReadsTimersAndEventsWork() async throws {
        let firms = try Firms(7)
        let members = try await firms.found(2..<7)
        defer { for member in members { member.stop() } }
        let first = try await members[0].submitWithPosition(.book(5))
        #expect(first.reply == 5)
        #expect(
            try await members[1].submit(contentsOf: [.book(1), .book(2), .remind]).map { try $0.get() } == [1, 3, 0])
        let (answer, position) = try await members[4].queryWithPosition(3)
        #expect(answer == 3 && position.slot > first.position.slot)
        var feeds: [[FeedEntry<Accounts.Event>]] = []
        for member in members[2...3] {
            feeds.append(try await member.events(after: nil).prefix(4).reduce(into: []) { $0.append($1) })
        }
        #expect(
            feeds[0] == feeds[1]
                && feeds[0].map(\.value) == [.booked(by: 2), .booked(by: 3), .booked(by: 3), .reminded(by: nil)])
        #expect(try await members[0].events(after: feeds[0][1].position).first { _ in true } == feeds[0][2])
        #expect(try await members[2].query(2, .local) == 5)
        #expect(
            await refusal { try await members[0].submit(.book(1, note: Array(repeating: 0, count: 4_000))) }.contains(
                "3584 bytes"))
    }

    @Test func membersRestartCatchUpAndRecoverWithinABoundedLog() async throws {
        let firms = try Firms()
        var members = try await firms.found()
        defer { for member in members { member.stop() } }
        members[3].stop()
        try await writeMuch(at: members[1], commands: 4_000)
        members[3] = try await firms.start(3)
        #expect(try await members[3].query(1) == 4_000)
        try await eventually { members[3].status.fetchedSnapshots > 0 }
        #expect(
            await refusal { try await members[3].events(after: nil).first { _ in true } }.contains(
                "has only the events after"))

        members[0].stop()
        try firms.erase(0)
        #expect(await refusal { try await firms.start(0) }.contains("joins: true"))
        members[0] = try await firms.start(0, joins: true)
        try await eventually { firms.hasLogged("has recovered") }
        try await members[0].submit(.book(9))

        // The recovered member is needed for a quorum now.
        for member in members { member.stop() }
        for id in [0, 2, 3] { members[id] = try await firms.start(id) }
        #expect(try await [members[0].query(1), members[2].query(0)] == [4_000, 9])
        #expect(members.allSatisfy { $0.status.divergences == 0 && $0.status.liars.isEmpty })
    }

    @Test func aDamagedLogMakesAMemberRecover() async throws {
        let firms = try Firms()
        var members = try await firms.found()
        defer { for member in members { member.stop() } }
        let note = Array("a place to damage".utf8)
        for _ in 0..<10 { try await members[2].submit(.book(1, note: note)) }
        members[2].stop()
        // Timing decides where the records lie, so a fixed offset may hit padding.
        let file = try #require(FileHandle(forUpdatingAtPath: "\(firms.folder)/2/log/00000000.segment"))
        let place = try #require(try file.readToEnd()?.range(of: Data(note)))
        try file.seek(toOffset: UInt64(place.lowerBound))
        try file.write(contentsOf: Data([1, 2, 3, 4, 5]))
        try file.close()
        members[2] = try await firms.start(2)
        try await eventually { firms.hasLogged("may have lost votes") }
        try await eventually { firms.hasLogged("has recovered") }
        #expect(try await members[2].submit(.book(1)) == 11)
        members[2].stop()
        members[2] = try await firms.start(2)
        #expect(!members[2].status.isRecovering)
    }

    @Test func aMemberWithAWrongStateTakesTheSignedOneAndRetractsItsEvents() async throws {
        let firms = try Firms()
        let members = try await firms.found()
        defer { for member in members { member.stop() } }
        try await members[0].submit(.book(1))
        try await eventually { members.allSatisfy { $0.status.stableSlot > 0 } }
        var events = members[3].events(after: nil).makeAsyncIterator()
        #expect(try await events.next()?.value == .booked(by: 0))
        try await members[0].submit(.stray(threads: ["trireme-3"]))
        try await members[0].backup(to: firms.folder + "/backup")
        try await eventually { members[3].status.fetchedSnapshots == 1 && members[3].status.isReady }
        #expect(try await members[3].query(1) == 0 && firms.hasLogged("state differs"))
        #expect(await refusal { try await events.next() }.contains("has only the events after"))
    }

    @Test func aRestartThatCorrectsAWrongStateIsNotRefused() async throws {
        let firms = try Firms()
        var members = try await firms.found(0..<3) { Fees() }
        defer { for member in members { member.stop() } }
        // It gets no piece of the signed snapshot, and so keeps its wrong state.
        members.append(
            try await firms.start(
                3, Fees(),
                filter: { _ in
                    Editing { if case .fetchPieces = $0 { nil } else if case .fetchFewPieces = $0 { nil } else { $0 } }
                }))
        try await eventually { members.allSatisfy { $0.status.stableSlot > 0 && $0.status.isReady } }
        Fees.strayThread.withLock { $0 = "trireme-3\n" }
        defer { Fees.strayThread.withLock { $0 = nil } }
        try await members[3].submit(1_000)
        try await Task.sleep(for: .milliseconds(300))
        try await members[0].backup(to: firms.folder + "/backup")
        try await eventually { firms.hasLogged("state differs") }
        members[3].stop()
        Fees.strayThread.withLock { $0 = nil }
        members[3] = try await firms.start(3, Fees())
        #expect(try await members[3].query(0) == 1_000)
    }

    private struct Fees: ReplicatedService {
        /// Stands for the program's code, so it is no part of the state.
        static let fee: Atomic<Int> = Atomic(0)
        static let strayThread: Mutex<String?> = Mutex(nil)
        var balance: Int = 0

        mutating func execute(_ amount: Int, in context: inout Context) -> Int {
            let thread = try? String(contentsOfFile: "/proc/thread-self/comm", encoding: .utf8)
            if thread == Self.strayThread.withLock({ $0 }) { balance += 1 }
            balance += amount - Self.fee.load(ordering: .relaxed)
            return balance
        }
        func answer(_ query: Int) -> Int { balance }
    }

    @Test func aChangedProgramRewritesNothingThatWasAcknowledged() async throws {
        let firms = try Firms()
        var members = try await firms.found { Fees() }
        defer { for member in members { member.stop() } }
        try await eventually { members.allSatisfy { $0.status.stableSlot > 0 } }
        #expect(try await members[0].submit(1_000) == 1_000)
        for member in members { member.stop() }
        Fees.fee.store(10, ordering: .relaxed)
        defer { Fees.fee.store(0, ordering: .relaxed) }
        #expect(await refusal { try await firms.start(0, Fees()).stop() }.contains("another state than clients saw"))
        Fees.fee.store(0, ordering: .relaxed)
        for id in 0..<3 { members[id] = try await firms.start(id, Fees()) }
        #expect(try await members[0].query(0) == 1_000)
        members[0].stop()
        Fees.fee.store(10, ordering: .relaxed)
        members[0] = try await firms.start(0, Fees(), filter: nil) { $0.acceptsReplayThroughSlot = 1_000 }
        #expect(try await members[0].query(0) == 990)
    }

    @Test func aClusterThatHasTwoStatesSaysWhyItStops() async throws {
        let firms = try Firms()
        let members = try await firms.found()
        defer { for member in members { member.stop() } }
        try await eventually { members.allSatisfy { $0.status.stableSlot > 0 } }
        try await members[0].submit(.stray(threads: ["trireme-2", "trireme-3"]))
        let load = Task { try await writeMuch(at: members[0], commands: 500) }
        defer { load.cancel() }
        try await eventually { members[1].status.stall?.contains("make the service deterministic") == true }
        #expect(!members[1].status.isReady)
    }

    @Test func aClusterThatHasLostTooManyDisksSaysWhatToDoAndLosesNothing() async throws {
        let (firms, successors) = (try Firms(), try Firms())
        var members = try await firms.found(0..<3)
        defer { for member in members { member.stop() } }
        try await eventually { members[..<2].allSatisfy { $0.status.stableSlot > 0 } }
        for _ in 0..<20 { try await members[2].submit(.book(1)) }
        members.removeLast().stop()
        try firms.erase(2, 3)
        for id in 2...3 { members.append(try await firms.start(id, joins: true)) }
        try await eventually { members[0].status.description.contains("allowStale at each survivor") }
        _ = try? await members[0].submit(.book(1), timeout: .seconds(1))
        try await eventually { members[0].status.stall?.contains("allowStale at each survivor") == true }
        let path = firms.folder + "/backup"
        let slot = try await members[0].backup(to: path, allowStale: true)
        let backup = try ByzantineBackup(path: path, of: firms.configuration)
        try await eventually { members[2].status.stableSlot > 0 }
        try await members[2].backup(to: path + "2", allowStale: true)
        let older = try ByzantineBackup(path: path + "2", of: firms.configuration)
        #expect(backup.isNewer(than: older) && !older.isNewer(than: backup))
        #expect(backup.slot == slot && slot > members[0].status.stableSlot)
        #expect(
            await refusal { try await successors.start(0, First(), format: true, backup: backup) }.contains(
                "has commands after its snapshot"))
        members += try await successors.found(0..<3, backup: backup)
        #expect(try await members[4].query(2) == 20)
        withExtendedLifetime(successors) {}
    }

    @Test func backupsDuringAnAbsenceCostNoEvent() async throws {
        let firms = try Firms()
        var members = try await firms.found()
        defer { for member in members { member.stop() } }
        try await eventually { members[3].status.stableSlot > 0 }
        let position = try await members[3].queryWithPosition(0).position
        members[3].stop()
        for round in 0..<2 {
            for _ in 0..<20 { try await members[0].submit(.book(1)) }
            try await members[1].backup(to: "\(firms.folder)/backup\(round)")
        }
        members[3] = try await firms.start(3, filter: nil) { $0.timeouts.suspicionMinMilliseconds = 5_000 }
        #expect(
            try await members[3].events(after: FeedPosition(position)).prefix(40).reduce(0) { sum, _ in sum + 1 } == 40)
        try await eventually { members[3].status.members.map(\.executedBytes) == [800, 0, 0, 0] }
    }

    @Test func aBackupWithoutAQuorumSaysWhatItLacks() async throws {
        let firms = try Firms()
        let (members, path) = (try await firms.found(), firms.folder + "/backup")
        defer { for member in members { member.stop() } }
        let slot = try await members[0].backup(to: path + "1")
        for member in members[2...] { member.stop() }
        let message = await refusal { try await members[0].backup(to: path, timeout: .milliseconds(200)) }
        #expect(message.contains("no backup was written") && message.contains("allowStale"))
        let stale = try await members[0].backup(to: path, allowStale: true)
        #expect(stale >= slot)
        try await eventually { firms.hasLogged("lacks any command after slot \(stale),") }
    }

    @Test func onlyAMemberWithOtherSettingsIsBlamedForDroppedDatagrams() async throws {
        let firms = try Firms()
        var members = try await firms.found(0..<2)
        defer { for member in members { member.stop() } }
        try firms.erase(2)
        members.append(try await firms.start(2, format: true, filter: nil) { $0.segments = 16 })
        try await eventually { firms.hasLogged("member 2 is not heard, and datagrams") }
        try await eventually { members[2].status.description.contains("drops the datagrams of others") }
        members.removeLast().stop()
        // By now the last member has been silent for as long, and the first datagrams of its start are dropped too.
        members.append(try await firms.start(3))
        try await members[0].submit(.book(1))
        #expect(!firms.hasLogged("member 3 is not heard"))
    }

    @Test func anOldCopyGivesNoStaleReadAndAMemberEndsWhenItsDirectoryGoes() async throws {
        let firms = try Firms()
        var members = try await firms.found()
        defer { for member in members { member.stop() } }
        #expect(try await members[3].query(0) == 0)
        members[3].stop()
        try FileManager.default.copyItem(atPath: firms.folder + "/3", toPath: firms.folder + "/copy")
        members[3] = try await firms.start(3)
        #expect(try await members[3].query(0) == 0)
        try await members[0].submit(.book(7))
        try firms.erase(3)
        try await eventually {
            members[3].status.failure?.message.contains("was deleted or moved while this member ran") == true
        }
        try firms.move("copy", to: "3")
        members[3] = try await firms.start(3)
        #expect(try await members[3].query(0) == 7)
        try await eventually { firms.hasLogged("runs on an old copy") }
    }

    @Test func aTimeoutEndsACallWhileTheServiceHangs() async throws {
        struct Hanging: ReplicatedService {
            static let gate = DispatchSemaphore(value: 0)
            var count = 0
            mutating func execute(_ command: Int, in context: inout Context) -> Int {
                _ = Self.gate.wait(timeout: .now() + 30)
                return count
            }
        }
        let firms = try Firms()
        let members = try await firms.found { Hanging() }
        let first = members[0]
        async let later = refusal { try await first.submit(1, timeout: .milliseconds(700)) }
        #expect(await refusal { try await first.submit(1, timeout: .milliseconds(500)) }.contains("in time"))
        #expect(await later.contains("in time"))
        for _ in members + members { Hanging.gate.signal() }
        withExtendedLifetime(firms) { for member in members { member.stop() } }
    }

    @Test func aProgramWithoutItsMigrationRefusesTheOlderBackup() async throws {
        struct Forgetful: ReplicatedService {
            var balances: [Int: Int] = [:]
            static var newestVersion: Int { 2 }
            static var oldestVersion: Int { 2 }
            mutating func execute(_ command: Accounts.Command, in context: inout Context) -> Int { 0 }
        }
        let (firms, successors) = (try Firms(), try Firms())
        let (members, path) = (try await firms.found(), firms.folder + "/backup")
        try await members[0].backup(to: path)
        let backup = try ByzantineBackup(path: path, of: firms.configuration)
        let message = await refusal { try await successors.start(0, Forgetful(), format: true, backup: backup) }
        #expect(message.contains("put the migration to version 2 back"))
    }

    @Test func aBackupFoundsAClusterOfOtherMembers() async throws {
        let (firms, successors) = (try Firms(), try Firms())
        let (members, path) = (try await firms.found(), firms.folder + "/backup")
        for _ in 0..<3 { try await members[1].submit(.book(2)) }
        #expect(await refusal { try await members[2].backup(to: path + "/a") }.contains("writable folder"))
        // No other file is in the way, or is touched.
        try Data([7]).write(to: URL(filePath: path + ".new"))
        async let rival = try? members[2].backup(to: path)
        let written = await [try? members[2].backup(to: path), rival].compactMap(\.self)
        let slot = try #require(written.count == 1 ? written[0] : nil)
        #expect(FileManager.default.contents(atPath: path + ".new") == Data([7]))
        #expect(await refusal { try await members[2].backup(to: path) }.contains("name a new file"))
        for member in members[..<2] { member.stop() }
        #expect(try await members[2].backup(to: path + "2", allowStale: true) >= slot)
        for member in members { member.stop() }
        #expect(
            await refusal { try ByzantineBackup(path: path, of: successors.configuration) }.contains(
                "another clusterID"))
        let backup = try ByzantineBackup(path: path, of: firms.configuration)
        #expect(
            await refusal { try await firms.start(0, format: true, backup: backup) }.contains(
                "give the new cluster a new one"))

        #expect(
            await refusal { try await successors.start(0, First(), format: true, backup: backup) }.contains(
                "cannot read the snapshot"))

        #expect(await refusal { try await successors.start(0) }.contains("pass that backup too"))

        // The last member has no backup, and gets the state from the others.
        var next = try await successors.found(0..<3, backup: backup)
        defer { for member in next { member.stop() } }
        try successors.erase(3)
        next.append(try await successors.start(3, joins: true))
        let (reply, position) = try await next[1].submitWithPosition(.book(1))
        #expect(reply == 7 && position.slot > slot)
        #expect(try await next[3].query(1) == 7)

        // The backup may stay in the program. It replaces neither a used directory nor the cluster's state.
        for erases in [false, true] {
            try await eventually { !next[3].status.isRecovering }
            next[2].stop()
            if erases { try successors.erase(2) }
            next[2] = try await successors.start(2, format: true, backup: backup)
            #expect(next[2].status.isRecovering == erases)
            #expect(try await next[2].query(1) == 7)
        }

        // Another state passes neither under the signed checkpoint nor under one of its own.
        let bytes = Array(try Data(contentsOf: URL(filePath: path)))
        let head = try #require(MemberCoding.split(snapshot: bytes)).head
        let signer = Signer(ClusterKeys([], own: nil), head.terms)
        let forged = Snapshot([1], after: head.stable.checkpoint.block, signatures: head.stable.signatures, signer)
        for changed in [bytes + [1], MemberCoding.head(of: forged, head.terms) + forged.state] {
            try Data(changed).write(to: URL(filePath: path))
            #expect(
                await refusal { try ByzantineBackup(path: path, of: firms.configuration) }.contains(
                    "is not the state that its cluster has signed"))
        }
    }

    /// Its first batch has a command and a half, and it sends a second one for the same place.
    private final class Mangling: MessageFilter {
        private let signer: Signer
        init(_ signer: Signer) { self.signer = signer }

        func hears(_ message: Message, from member: Int, send: Send) -> Bool { true }
        func act(send: Send) {}
        func says(_ message: Message, to member: Int, send: Send) {
            guard case .batch(let batch) = message, batch.member == 3 else { return send(message, member) }
            for tail in [[9, 0, 0, 0], [8, 0, 0, 0]] as [[UInt8]] where !batch.payload.isEmpty {
                send(
                    .batch(
                        Batch(batch.payload + tail, of: 3, after: LanePosition(LaneMark(generation: 1)), signer).signed),
                    member)
            }
        }
    }

    @Test func aLiarIsNamedAndItsMalformedBatchIsPassedOver() async throws {
        let firms = try Firms()
        let members = try await firms.format(0..<3) + [firms.start(3, format: true, filter: { Mangling($0) })]
        defer { for member in members { member.stop() } }
        try await eventually { members.allSatisfy { $0.status.members.allSatisfy(\.isHeard) } }
        Task { try await members[3].submit(.book(5)) }
        try await eventually { members[..<3].allSatisfy { $0.status.liars == [3] } }
        for _ in 0..<3 { #expect(try await members[0].query(3) == 0) }
        #expect(members[1].status.metrics.contains("trireme_byzantine_member_lied{member=\"3\"} 1\n"))
        #expect(members[1].status.description.contains("provably lied: it has signed two different batches"))
        try await eventually { firms.hasLogged("member 3 has provably lied") }
    }

    /// Changes or drops what its member sends. The member does not get the messages that `misses` selects.
    private final class Editing: MessageFilter {
        private let edit: (Message) -> Message?
        private let misses: (Message) -> Bool
        init(_ edit: @escaping (Message) -> Message?, misses: @escaping (Message) -> Bool = { _ in false }) {
            (self.edit, self.misses) = (edit, misses)
        }

        func hears(_ message: Message, from member: Int, send: Send) -> Bool { !misses(message) }
        func act(send: Send) {}
        func says(_ message: Message, to member: Int, send: Send) {
            if let message = edit(message) { send(message, member) }
        }
    }

    @Test func aMemberThatNobodyHearsIsNotReadyUntilTheyDo() async throws {
        let firms = try Firms()
        let isCut = Mutex(false)
        let filter: @Sendable (Signer) -> any MessageFilter = { _ in
            Editing { message in
                isCut.withLock { $0 } ? nil : message
            } misses: { message in
                if case .batch = message { isCut.withLock { $0 } } else { false }
            }
        }
        let members = try await firms.format(0..<3) + [firms.start(3, format: true, filter: filter)]
        defer { for member in members { member.stop() } }
        // Once this command is answered, no batch of member 3 is on its way.
        #expect(try await members[3].submit(.book(0)) == 0)
        try await eventually { members[3].status.isReady }
        isCut.withLock { $0 = true }
        try await eventually { members[3].status.stall?.contains("do not get what it sends") == true }
        let booking = Task { try await members[3].submit(.book(5)) }
        try await members[0].submit(.book(1))
        // Member 3 cannot fetch the batch that it has missed. That is a stall after two seconds, and the status must name the same cause.
        for _ in 0..<30 {
            try await Task.sleep(for: .milliseconds(100))
            try #require(!members[3].status.isReady)
        }
        try await eventually { members[3].status.stall?.contains("do not get what it sends") == true }
        try await eventually { firms.hasLogged("the others do not get what it sends") && !members[3].status.isReady }
        isCut.withLock { $0 = false }
        #expect(try await booking.value == 5)
        try await eventually { firms.hasLogged("is ready again") }
    }

    @Test func aMemberWhosePingsAreLostIsReadyWhileItsBatchesArrive() async throws {
        let firms = try Firms()
        let filter: @Sendable (Signer) -> any MessageFilter = { _ in
            Editing { message in if case .ping = message { nil } else { message } }
        }
        let members = try await firms.format(0..<3) + [firms.start(3, format: true, filter: filter)]
        defer { for member in members { member.stop() } }
        try await members[3].submit(.book(1))
        try await eventually { members[3].status.stall?.contains("do not get what it sends") == true }
        let writing = Task { while !Task.isCancelled { try await members[3].submit(.book(1)) } }
        defer { writing.cancel() }
        try await eventually { members[3].status.isReady }
    }

    @Test func aMemberWhoseRequestsForASnapshotAreLostSaysWhatToCheck() async throws {
        let firms = try Firms()
        var members = try await firms.found()
        defer { for member in members { member.stop() } }
        members[3].stop()
        try await writeMuch(at: members[1], commands: 4_000)
        // The link breaks at the member's first request for a snapshot.
        let link = Mutex((hasAsked: false, isMended: false))
        let filter: @Sendable (Signer) -> any MessageFilter = { _ in
            Editing { message in
                link.withLock { link in
                    switch message {
                    case .fetchPieces, .fetchFewPieces: link.hasAsked = true
                    default: break
                    }
                    return link.hasAsked && !link.isMended ? nil : message
                }
            }
        }
        members[3] = try await firms.start(3, filter: filter)
        try await eventually { members[3].status.stall?.contains("snapshot, and the others do not answer") == true }
        link.withLock { $0.isMended = true }
        #expect(try await members[3].query(1) == 4_000)
    }

    @Test func survivorsBesideALostDiskAndASilentMemberSayWhatToStart() async throws {
        let firms = try Firms()
        var members = try await firms.found(0..<2)
        defer { for member in members { member.stop() } }
        try firms.erase(3)
        members.append(try await firms.start(3, joins: true))
        try await eventually { firms.hasLogged("start the silent ones") && members[0].status.view > 5 }
        let status = members[0].status.description
        #expect(status.contains("start the silent ones") && status.contains("member 3 recovers from a lost disk"))
        #expect(!firms.hasLogged("leads view 5"))
        members.append(try await firms.start(2))
        try await eventually { firms.hasLogged("leads view") && firms.hasLogged("is ready again") }
    }

    @Test func aMemberWhoseClockDiffersFromAllOthersSaysSo() async throws {
        let firms = try Firms()
        var members = try await firms.found(0..<1)
        defer { for member in members { member.stop() } }
        try await eventually { members[0].status.description.contains("it hears no quorum") }
        let filter: @Sendable (Signer) -> any MessageFilter = { _ in
            Editing { message in
                guard case .status(var status) = message else { return message }
                status.wallClock += 60_000_000
                return .status(status)
            }
        }
        for id in 1...2 { members.append(try await firms.start(id, filter: filter)) }
        try await eventually { members[0].status.description.contains("correct the wrong clocks") }
        #expect(members[0].status.description.contains("member 1 has another clock"))
    }

    @Test func withoutAQuorumACommandsOutcomeIsUnknown() async throws {
        let firms = try Firms()
        let members = try await firms.found(0..<2)
        #expect(
            await refusal { try await members[0].submit(.book(1), timeout: .milliseconds(300)) }.contains(
                "may have been executed"))
        try await eventually { !members[0].status.isReady }
        let waiting = Task { try await members[0].query(0) }
        for member in members { member.stop() }
        #expect(await refusal { try await waiting.value }.contains("has stopped"))
        #expect(await refusal { try await members[0].submit(.book(1)) }.contains("was not executed"))
    }

    private struct First: ReplicatedService {
        var total = 0
        mutating func execute(_ amount: Int, in context: inout Context) -> Int { context.version }
    }
    private enum Later {
        struct First: ReplicatedService {
            static var newestVersion: Int { 2 }
            var total = 0
            mutating func execute(_ amount: Int, in context: inout Context) -> Int { context.version }
        }
    }

    private struct Reporting: ReplicatedService {
        var total = 0
        mutating func execute(_ amount: Int, in context: inout Context) -> Int { context.version }
        func answer(_ factor: Int) -> Int { total * factor }
    }

    @Test func aMemberMayHaveAnotherQueryAndAnotherNameForItsService() async throws {
        let firms = try Firms()
        var members = try await firms.found(0..<3) { First(total: 3) }
        defer { for member in members { member.stop() } }
        try await members[2].submit(0)
        members.removeLast().stop()
        for round in 0..<2 {
            let changed = try await firms.start(2, Reporting())
            defer { changed.stop() }
            #expect(try await changed.query(2) == 6)
            // All three have to sign it.
            let path = "\(firms.folder)/backup\(round)"
            let slot = try await changed.backup(to: path)
            #expect(try ByzantineBackup(path: path, of: firms.configuration).slot == slot)
        }
    }

    @Test func aMemberWithAnotherQueryJoinsWithAToken() async throws {
        let firms = try Firms()
        let members = try await firms.found(0..<3) { First(total: 3) }
        defer { for member in members { member.stop() } }
        try await members[2].submit(0)
        try firms.erase(3)
        let token = members[0].status.joinToken
        #expect(
            await refusal { try await firms.start(3, Reporting(), joins: true, joinToken: "\(token.dropLast())") }
                .contains("64 hexadecimal digits"))
        for joins in [true, false] {
            let new = try await firms.start(
                3, Reporting(), joins: joins, joinToken: joins ? token.uppercased() + "\r\n" : nil)
            defer { new.stop() }
            try await eventually { new.status.isReady && !new.status.isRecovering }
            #expect(try await new.query(2) == 6 && new.status.joinToken == token)
        }
    }

    @Test func aMemberThatHasNotRecoveredYetIsToldToPassItsTokenAgain() async throws {
        let firms = try Firms()
        var members = try await firms.found(0..<2) { First(total: 3) }
        defer { for member in members { member.stop() } }
        try firms.erase(3)
        let token = members[0].status.joinToken
        let first = try await firms.start(3, Reporting(), joins: true, joinToken: token)
        // It tells of its recovery once that is on its disk.
        try await eventually { members[0].status.description.contains("member 3 recovers") }
        first.stop()
        #expect(await refusal { try await firms.start(3, Reporting()) }.contains("start as you did then"))
        let second = try await firms.start(3, Reporting(), joinToken: token)
        defer { second.stop() }
        members.append(try await firms.start(2, First(total: 3)))
        #expect(try await second.query(2) == 6)
    }

    private struct Labels: ReplicatedService {
        var count = 0
        mutating func execute(_ labels: [String: String], in context: inout Context) { count += 1 }
        func answer(_: Int) -> Int { count }
    }

    @Test func aCommandWithASlowKeyIsRefusedWithItsGroup() async throws {
        let firms = try Firms()
        let members = try await firms.found { Labels() }
        defer { for member in members { member.stop() } }
        let slow = "a" + repeatElement("\u{301}", count: 65)
        #expect(
            await refusal { try await members[0].submit(contentsOf: [["a": ""], [slow: ""]]) }.contains(
                "64 combining marks"))
        try await members[0].submit([String(slow.unicodeScalars.dropLast()): slow])
        #expect(try await members[1].query(0) == 1)
    }

    @Test func foundersWithOtherStatesSaySo() async throws {
        let firms = try Firms()
        let members = try await [firms.start(0, First(), format: true), firms.start(1, First(total: 1), format: true)]
        defer { for member in members { member.stop() } }
        try await eventually { members[0].status.description.contains("member 1 cannot found the cluster with it") }
    }

    @Test func aVersionComesIntoForceOnceAllHaveItAndTypesNeverChange() async throws {
        let firms = try Firms()
        var upgraded: [ByzantineReplica<Later.First>] = []
        for id in 0..<3 { upgraded.append(try await firms.start(id, Later.First(), format: true)) }
        defer { for member in upgraded { member.stop() } }
        let old = try await firms.start(3, First(), format: true)
        #expect(try await old.submit(0) == 1)
        try await eventually { firms.hasLogged("member 3 holds version 2 of the service back") }
        try await eventually { upgraded[0].status.versionHolders == [3] }
        #expect(!(0...2).contains { firms.hasLogged("member \($0) holds version") })
        #expect(upgraded[0].status.description.contains("holds version 2 back") && old.status.versionHolders == [])
        old.stop()
        #expect(await refusal { try await firms.start(3) }.contains("other types of the service"))
        upgraded.append(try await firms.start(3, Later.First()))
        try await eventually { try await upgraded[3].submit(0) == 2 }
    }
}
