// Everything that takes bytes from outside, each behind one call: `make fuzz` gives them what it finds, and the tests what was found.
// Checksums are put right first, or nothing behind them would ever be reached.
import CTrireme
import Foundation
import NIOCore
import Trireme
import TriremeAccess
import TriremeCore
import TriremeKeyValue
import TriremeRuntime
import TriremeStorage
import TriremeTransport

enum FuzzedDecoder: String, CaseIterable {
    case datagram, receipts, resp, record, snapshot, commands
    case clusterFile = "cluster-file"
    case encryptedBackup = "encrypted-backup"
    case encryptedDatagram = "encrypted-datagram"
    case keyFile = "key-file"
    case daemonFrames = "daemon-frames"
    case usersFile = "users-file"
    case respLogin = "resp-login"
    case admin
    case compressedBatch = "compressed-batch"
    case clientMessages = "client-messages"
    case replicaMessages = "replica-messages"
    case byzantineMessages = "byzantine-messages"
    case byzantineFiles = "byzantine-files"

    /// Where to begin: what is taken apart far enough for its parts to be changed.
    var examples: [[UInt8]] {
        switch self {
        case .datagram: exampleDatagrams()
        case .receipts: [exampleReceiptSteps]
        case .resp: [Array((array("SET", "key", "1") + array("INCR", "key") + "GET key\r\n").utf8)]
        case .respLogin:
            [Array((array("AUTH", "read", "wrong") + "HELLO 3 AUTH a b SETNAME c\r\nRESET\r\nSET a 1\n").utf8)]
        case .usersFile:
            ["hmac-sha256", "pbkdf2-sha256:9"].map {
                Array(
                    "# x\nada read \($0):\(String(repeating: "0", count: 32)):\(String(repeating: "f", count: 64))\n"
                        .utf8)
            }
        case .record, .snapshot: []
        case .admin: AdminHarness.examples
        case .commands: [Array(0...200)]
        case .encryptedBackup: [exampleEncryptedBackup]
        case .encryptedDatagram: [exampleEncryptedDatagrams]
        case .compressedBatch: [exampleCompressedBatch]
        case .clientMessages: [exampleClientMessages]
        case .replicaMessages: [exampleReplicaMessages]
        case .byzantineMessages: exampleByzantineMessages
        case .byzantineFiles: exampleByzantineFiles
        case .keyFile: [Array(exampleKeyFile.utf8)]
        case .daemonFrames: [exampleDaemonFrames]
        case .clusterFile:
            [
                Array(
                    #"{"clusterID": "5f0d7c3e9a1b4d2f8c6e0a9b7d5f3e11", "members": [{"id": 0, "address": "10.0.0.1"}]}"#
                        .utf8)
            ]
        }
    }

    func take(_ bytes: [UInt8]) {
        switch self {
        case .datagram: takeDatagrams(bytes)
        case .receipts: takeReceiptSteps(bytes)
        case .compressedBatch: takeCompressedBatch(bytes)
        case .clientMessages: takeClientMessages(bytes)
        case .replicaMessages: takeReplicaMessages(bytes)
        case .byzantineMessages: takeByzantineMessages(bytes)
        case .byzantineFiles: takeByzantineFile(bytes)
        case .resp: takeRequests(bytes)
        case .respLogin: takeRequestsWithoutSecret(bytes)
        case .usersFile: _ = try? UsersFile(text: String(decoding: bytes, as: UTF8.self), path: "users")
        case .commands:
            if let fault = ExtremeCommands.run(bytes, version: 2 + bytes.count % 3) { preconditionFailure(fault) }
        case .encryptedBackup: takeEncryptedBackup(bytes)
        case .encryptedDatagram: takeEncryptedDatagrams(bytes)
        case .keyFile: takeKeyFile(bytes)
        case .daemonFrames: takeDaemonFrames(bytes)
        case .admin: AdminHarness.take(bytes)
        case .record: takeRecord(bytes)
        case .snapshot: takeSnapshot(bytes)
        case .clusterFile: _ = try? ClusterFile.parse(Data(bytes))
        }
    }
}

private let members = 3
private let cluster = DatagramCluster(low: 1, high: 2)

/// A replica's core that hears one datagram after another: kind, sender and length of each, then what follows the common header.
private func takeDatagrams(_ bytes: [UInt8]) {
    guard let quorums = try? Quorums.standard(members: members) else { return }
    let verifier = DatagramVerifier(
        origin: DatagramOrigin(cluster: cluster, group: 0, me: ReplicaID(0)), members: 0b111, batchBytes: 61_440)
    // A short history, so that many inputs a second are tried.
    let configuration = CoreConfiguration(
        quorums: quorums, me: ReplicaID(0), entryHistorySlots: Limits.votingWindowSlots)
    var core = ReplicaCore(configuration, seed: 1)
    let generation = Generation(epoch: 1, counter: 1)
    core.finishRecovery(generation: generation)
    var effects = Effects()
    for other in 1..<members { hearMemory(of: other, asked: generation, &core, &effects) }
    var rest = bytes[...]
    var now: UInt64 = 1
    while rest.count >= 4 {
        let (kind, from) = (rest.removeFirst(), rest.removeFirst() % 3)
        let length = Int(rest.removeFirst()) | Int(rest.removeFirst()) << 8
        let body = rest.prefix(length % 1_400)
        rest = rest.dropFirst(body.count)
        var datagram = [UInt8](repeating: 0, count: 40) + body
        datagram.withUnsafeMutableBytes { datagram in
            let base = datagram.baseAddress!
            let payload = kind == DatagramKind.batch.rawValue ? max(0, datagram.count - Limits.headerBytes) : body.count
            DatagramHeader.write(
                to: base, .status, from: DatagramOrigin(cluster: cluster, group: 0, me: ReplicaID(Int(from))),
                lane: ReplicaID(Int(from)), payloadBytes: payload)
            base.storeBytes(of: kind, toByteOffset: 5, as: UInt8.self)
            let checked = DatagramHeader.checkedBytes(of: kind, in: datagram.count)
            guard checked <= datagram.count else { return }
            DatagramHeader.seal(base, count: checked)
            guard case .control(let kind, let from, let length) = verifier.verify(base, count: datagram.count) else {
                return
            }
            let body = UnsafeRawBufferPointer(start: base + 40, count: length)
            _ = BatchRequest.decode(body)
            _ = SnapshotRequest.decode(body)
            _ = SnapshotOffer.decode(body, members: members)
            _ = Digests.decode(body)
            _ = SnapshotPull.decode(body)
            _ = CatchUpPull.decode(body, founders: members)
            _ = CatchUpPace.decode(body)
            _ = PauseRequest.decode(body)
            core.step(.message(kind, from: from, body: body), into: &effects)
            effects.removeAll()
        }
        now += 1_000_000
        core.step(.tick(now: now, wallClock: now), into: &effects)
        core.endTurn(into: &effects)
        effects.removeAll()
        core.step(.durable(core.appended), into: &effects)
        effects.removeAll()
    }
}

/// One of each kind that the core takes, as ``takeDatagrams(_:)`` wants them.
private func exampleDatagrams() -> [[UInt8]] {
    func example(_ kind: DatagramKind, _ fill: (inout WireWriter) -> Void) -> [UInt8] {
        withUnsafeTemporaryAllocation(byteCount: Limits.controlBodyBytes, alignment: 8) { room in
            var writer = WireWriter(room)
            fill(&writer)
            let length = writer.bytes.count
            return [kind.rawValue, 1, UInt8(length & 255), UInt8(length >> 8)] + writer.bytes
        }
    }
    let ballot = Ballot(epoch: 1, round: 1, owner: ReplicaID(1))
    var cut = Cut(epoch: 1)
    cut[1] = Position(Generation(epoch: 1, counter: 1), 1, digest: 1)
    var status = StatusMessage()
    status.number = StatusNumber(Generation(epoch: 1, counter: 1), 1)
    status.epoch = 1
    (status.commitIndex, status.executedSlot, status.oldestEntry) = (3, 3, 1)
    let propose = example(.propose) {
        Propose(ballot: ballot, slot: 1, first: 1, entry: Entry(cut)).encode(into: &$0, members: members)
    }
    let entries = example(.entries) {
        EntriesHeader(first: 1, count: 2).encode(into: &$0)
        $0.put(Entry(cut), members: members)
        $0.put(Entry.nothing, members: members)
    }
    let prepare = example(.prepare) { Prepare(ballot: ballot, from: 1).encode(into: &$0) }
    let told = example(.status) { status.encode(into: &$0, members: members) }
    let others = [
        example(.entryRequest) { EntryRequest(first: 1, last: 3).encode(into: &$0) },
        example(.reject) { Reject(ballot: ballot, promise: ballot).encode(into: &$0) },
        example(.clock) { ClockReading(start: .zero, takenAt: 1, wallClock: 2).encode(into: &$0) },
        example(.digests) { Digests().encode(into: &$0) },
        example(.handOver) { HandOver(ballot: ballot, successor: ReplicaID(0)).encode(into: &$0) },
        example(.close) { Close(ballot: ballot, first: 1, last: 2).encode(into: &$0) },
        example(.recall) { Recall(generation: Generation(epoch: 1, counter: 1), epoch: 1).encode(into: &$0) },
    ]
    return [propose, entries, prepare, told, told + prepare + propose + entries] + others
}

/// Another member remembers nothing that this start lacks, so the core may speak.
private func hearMemory(of other: Int, asked: Generation, _ core: inout ReplicaCore, _ effects: inout Effects) {
    var memory = Memory()
    memory.asked = asked
    memory.epoch = 1
    withUnsafeTemporaryAllocation(byteCount: Limits.controlBodyBytes, alignment: 8) { room in
        var writer = WireWriter(room)
        memory.encode(into: &writer, members: members)
        core.step(.message(.memory, from: ReplicaID(other), body: writer.bytes), into: &effects)
    }
    effects.removeAll()
}

/// One server for all inputs: a client comes and goes with each.
nonisolated(unsafe) private let server = RespHarness()

/// A client's bytes, in one read and then one byte at a time; the replica executes what comes of them.
private func takeRequests(_ bytes: [UInt8]) {
    for isWhole in [true, false] {
        guard let client = try? server.connect() else { return }
        for part in isWhole ? [bytes] : bytes.prefix(500).map({ [$0] }) {
            _ = try? client.channel.writeInbound(ByteBuffer(bytes: part))
        }
        server.eventLoop.run()
        while server.sink.execute() > 0 { server.eventLoop.run() }
        _ = try? client.received()
        _ = try? client.channel.finish(acceptAlreadyClosed: true)
    }
}

private let users: HandAccess = HandAccess()
nonisolated(unsafe) private let serverWithUsers: RespHarness = {
    for name in ["read", "write", "administer", "default"] { users.remove(name) }
    return users.harness()
}()

/// A client's bytes at a server that has no user. Nothing may reach the replica, whether checks are fast or slow.
private func takeRequestsWithoutSecret(_ bytes: [UInt8]) {
    for isWhole in [true, false] {
        guard let client = try? serverWithUsers.connect() else { return }
        users.isSlow = isWhole == (bytes.count % 2 == 0)
        for part in isWhole ? [bytes] : bytes.prefix(500).map({ [$0] }) {
            _ = try? client.channel.writeInbound(ByteBuffer(bytes: part))
        }
        while users.finishChecks() { serverWithUsers.eventLoop.run() }
        precondition(serverWithUsers.sink.pending.isEmpty, "a command came through without a secret")
        _ = try? client.received()
        _ = try? client.channel.finish(acceptAlreadyClosed: true)
    }
}

/// A page of a log: its header, and its payload as items.
private func takeRecord(_ bytes: [UInt8]) {
    let page = UnsafeMutableRawBufferPointer.allocate(byteCount: Limits.pageBytes, alignment: Limits.pageBytes)
    defer { page.deallocate() }
    page.initializeMemory(as: UInt8.self, repeating: 0)
    page.copyBytes(from: bytes.prefix(page.count))
    let base = page.baseAddress!
    base.storeBytes(of: RecordHeader.magic, as: UInt32.self)
    base.storeBytes(of: RecordHeader.version, toByteOffset: 4, as: UInt8.self)
    let predecessor = base.load(fromByteOffset: 84, as: UInt32.self)
    _ = RecordHeader.seal(base, predecessor: predecessor, durableMark: base.load(fromByteOffset: 96, as: UInt64.self))
    if let header = RecordHeader(base), header.recordBytes <= page.count { _ = header.payloadHolds(base) }
    var items = UnsafeRawBufferPointer(rebasing: page[Limits.headerBytes...])
    while let (_, length) = LogItem.decode(items, members: members) {
        items = UnsafeRawBufferPointer(rebasing: items[length...])
    }
}

/// A snapshot's header, and the state of the key-value service in one piece and in two.
private func takeSnapshot(_ bytes: [UInt8]) {
    var page = bytes.prefix(Limits.pageBytes) + [UInt8](repeating: 0, count: max(0, Limits.pageBytes - bytes.count))
    page.withUnsafeMutableBytes { page in
        let description = SnapshotDescription(file: 0, slot: 1, cut: Cut(), lengthBytes: 100, checksum: 0)
        let identity = LogIdentity(clusterLow: 1, clusterHigh: 2, replica: ReplicaID(0))
        _ = SnapshotHeader.read(page.baseAddress!, description, identity)
    }
    var store = KeyValueStore()
    var whole = SnapshotReader(bytes)
    _ = try? store.restore(from: &whole)
    _ = store.run([encode(.get, ["key"])])
}
