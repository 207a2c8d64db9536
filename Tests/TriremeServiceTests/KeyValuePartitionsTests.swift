// The key-value service in several partitions answers as one store does, commands with several keys included.
import Testing
import Trireme
import TriremeCore
import TriremeExecution
import TriremeKeyValue
import TriremeRuntime

@Suite struct KeyValuePartitionsTests {
    private final class Sink: ReplySink {
        var replies: [String] = []
        var wantsReplies: Bool { true }
        func executed(count: Int, replies bytes: UnsafeRawBufferPointer, at place: OrderPosition) {
            var found = Replies(bytes)
            for _ in 0..<count { replies.append(String(decoding: found.next(), as: UTF8.self)) }
        }
        func skipped(batches: Int) {}
    }
    /// Of version 2. Fields, deadlines and transactions of the same few keys.
    private func newCommand(_ random: inout Xorshift) -> [UInt8] {
        func key() -> [UInt8] { Array("key:\(Int.random(in: 0..<40, using: &random))".utf8) }
        let value = Array("\(random.next() % 100)".utf8)
        let span = bytes(Int64.random(in: -5...400, using: &random))
        switch Int.random(in: 0..<16, using: &random) {
        case 0: return encode(.setUntil, bytes: [key(), value, span])
        case 1: return encode(.expire, bytes: [key(), span])
        case 2: return encode(.expiry, bytes: [key()])
        case 3: return encode(.setManyIfAbsent, bytes: [key(), value, key(), value])
        case 4: return encode(.rename, bytes: [key(), key()], flags: random.next() % 2 == 0 ? [] : .ifAbsent)
        case 5: return encode(.fingerprint, bytes: [key(), key()])
        case 6:
            // From version 4 on, the long value makes a large hash.
            let last = random.next() % 4 == 0 ? [UInt8](repeating: 49, count: 17_000) : value
            return encode(.setFields, bytes: [key(), value, value, [1], last])
        case 7: return encode(.removeFields, bytes: [key(), value])
        case 8: return encode(.allFields, bytes: [key()])
        case 9: return encode(.type, bytes: [key()])
        case 10: return encode(.persist, bytes: [key()])
        case 11: return encode(.take, bytes: [key()])
        case 12: return encode(.tick)
        default:
            let parts = (0..<Int.random(in: 1...4, using: &random)).map { _ in
                random.next() % 2 == 0 ? command(&random) : encode(.setUntil, bytes: [key(), value, span])
            }
            return encode(.transaction, bytes: parts)
        }
    }
    private func command(_ random: inout Xorshift) -> [UInt8] {
        func keys(_ count: ClosedRange<Int>) -> [String] {
            (0..<Int.random(in: count, using: &random)).map { _ in "key:\(Int.random(in: 0..<40, using: &random))" }
        }
        switch Int.random(in: 0..<100, using: &random) {
        case 0..<40: return encode(.set, [keys(1...1)[0], "\(random.next() % 1_000)"])
        case 40..<50: return encode(.get, keys(1...1))
        case 50..<60: return encode(.add, keys(1...1), amount: 3)
        case 60..<70: return encode(.delete, keys(1...4))
        case 70..<78: return encode(.exists, keys(1...4))
        case 78..<86: return encode(.getMany, keys(1...5))
        case 86..<95: return encode(.setMany, keys(1...4).flatMap { [$0, "\(random.next() % 1_000)"] })
        case 95..<98: return encode(.count)
        case 98: return encode(.removeAll)
        default: return [99]
        }
    }

    @Test(arguments: [1, 2, 3, 8], [1, 2, 4]) func partitionsAnswerAsOneStore(partitions: Int, version: Int) {
        var random = Xorshift(state: UInt64(partitions) | 1 << 41)
        var one = KeyValueStore()
        let sink = Sink()
        let several = StateMachineHost(
            StateMachines(partitions: partitions) { _ in KeyValueStore() }, sink: sink,
            execution: ExecutionSettings(ExecutionChoice(.fused, partitions: partitions, processors: 1)))
        several.use(version: UInt16(version))
        var time: UInt64 = 1_000
        for round in 0..<300 {
            time += random.next() % 40
            let commands = (0..<Int.random(in: 1...30, using: &random)).map { _ in
                random.next() % 2 == 0 ? command(&random) : newCommand(&random)
            }
            let bytes = commands.reduce(0) { $0 + CommandLayout.footprint($1.count) }
            let payload = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes, alignment: 8)
            defer { payload.deallocate() }
            var offset = 0
            for command in commands {
                offset += command.withUnsafeBytes { CommandLayout.store($0, at: payload.baseAddress! + offset) }
            }
            let batch = BatchDescriptor(
                lane: ReplicaID(0), generation: .zero, sequence: 1, payloadBytes: UInt32(bytes), payloadChecksum: 0,
                count: UInt32(commands.count), stride: 0, digest: 0)
            several.apply(batch, payload: payload.baseAddress!, slot: 1, timestamp: time * 1_000, isOwn: true)
            #expect(sink.replies == one.run(commands, at: time, version: version), "round \(round)")
            sink.replies.removeAll()
            // What has expired goes sooner or later, unless all of it is asked to go.
            let tick = encode(.tick)
            tick.withUnsafeBytes { tick in
                let payload = UnsafeMutableRawPointer.allocate(byteCount: 8, alignment: 8)
                defer { payload.deallocate() }
                let bytes = CommandLayout.store(tick, at: payload)
                let batch = BatchDescriptor(
                    lane: ReplicaID(0), generation: .zero, sequence: 1, payloadBytes: UInt32(bytes),
                    payloadChecksum: 0, count: 1, stride: 0, digest: 0)
                several.apply(batch, payload: payload, slot: 1, timestamp: time * 1_000, isOwn: false)
            }
            _ = one.run(tick, at: time, version: version)
            #expect(several.stateDigest == one.digest)
        }
    }

    /// All or nothing, although one partition has room.
    @Test func severalValuesFindRoomInEveryPartitionOrInNone() {
        var limits = KeyValueLimits()
        limits.memoryBytes = 200
        let partitions = Partitions(count: 2) { _ in KeyValueStore(limits: limits) }
        let values = (0..<12).flatMap { ["key:\($0)", "value"] }
        let batch = CommandBatch([encode(.setMany, values), encode(.setMany, Array(values[..<4])), encode(.count)])
        var replies = ReplyWriter(for: batch)
        KeyValueStore.apply(batch, to: partitions, replies: &replies)
        let texts = replies.all.map { String(decoding: $0, as: UTF8.self) }
        #expect(texts[0].hasPrefix("-OOM") && texts[1] == "+OK\r\n" && texts[2] == ":2\r\n")
    }
}
