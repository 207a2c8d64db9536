// Takes the states of all shards, and the registers, as they were at one moment (PROTOCOL §8, backups). It blocks the caller's thread.
import Dispatch
import Glibc
import Synchronization
import TriremeStorage

/// One replica's part in one attempt. Its calls block, and come from one thread at a time.
package protocol MomentSource: Sendable {
    /// Whether a snapshot could begin soon.
    func isReady() throws -> Bool
    /// Pauses the shard's writes. Returns its last slot; `nil` where it has not become quiet.
    func pause() throws -> UInt64?
    /// Returns whether that slot is still the last one. It then asks for the snapshot, and writes go on when that has begun.
    func confirm() throws -> Bool
    /// Writes that snapshot to the shard's file. It may be a later one by now.
    func copy() throws -> BackupDescription
    func end()
}

/// The way to a cluster: the command's links, or an embedded host itself.
package protocol CapturedCluster {
    /// A replica of each shard, by shard.
    func sources() throws -> [Int: any MomentSource]
    /// Runs `body` while no transaction or move is unfinished.
    func pausingTransactions(_ body: () throws -> Void) throws
    /// Whether the cluster has ever used registers.
    func usesRegisters() throws -> Bool
    /// Pauses the registers' changes, and then reads them.
    func pauseRegisters() throws -> RegisterReading
    /// Takes the registers' stamp again, and then ends their pause.
    func resumeRegisters() throws -> RegisterReading
    /// Throws once the caller has given the backup up.
    func checkIsWanted() throws
    /// Removes the files of an attempt that has failed for this reason.
    func discardAttempt(_ reason: String)
}

/// All shards first name a slot, and only then each proves that it has acknowledged no later one. So all were at those slots in between ◆.
/// The registers are read before and after. The pauses only make success likely, and no clock has to be right.
package struct SetCapture {
    /// Writes have gone on in every attempt.
    package struct NoMoment: Error, CustomStringConvertible {
        package let description: String
        package init(_ description: String) { self.description = description }
    }
    /// A replica has failed, and another may take its place.
    private struct SourceFailure: Error { let cause: any Error }

    private static let attemptsMaximum: Int = 5
    private static let failuresMaximum: Int = 3
    /// So many copies share the disk and the network.
    package static let copiesAtOnce: Int = 16

    package let copies: [Int: BackupDescription]
    /// `nil` where the cluster has never used registers.
    package let registers: RegisterContents?

    package static func take(of cluster: some CapturedCluster) throws -> SetCapture {
        var (attempts, failures) = (0, 0)
        while true {
            attempts += 1
            do { return try attempt(cluster) } catch let miss as NoMoment {
                guard attempts < attemptsMaximum else {
                    throw NoMoment(
                        "\(miss). A member of a release before 0.10.0 does not pause its writes, so finish the upgrade or stop the writers. "
                            + "Slow links or disks need a higher refuseAfterMilliseconds, since a pause lasts half of that at most"
                    )
                }
                cluster.discardAttempt("\(miss)")
            } catch let failure as SourceFailure {
                try cluster.checkIsWanted()
                failures += 1
                guard failures < failuresMaximum, attempts < attemptsMaximum else { throw failure.cause }
                cluster.discardAttempt("\(failure.cause)")
            }
            // Clients catch up meanwhile, and two backups stop ending each other's pauses.
            usleep(UInt32(attempts) * .random(in: 300_000...600_000))
        }
    }

    private static func attempt(_ cluster: some CapturedCluster) throws -> SetCapture {
        try cluster.checkIsWanted()
        let sources = try cluster.sources()
        defer { _ = try? ask(sources) { $0.end() } }
        let usesRegisters = try cluster.usesRegisters()
        while try ask(sources, { try $0.isReady() }).values.contains(false) {
            try cluster.checkIsWanted()
            usleep(20_000)
        }
        var (slots, registers): ([Int: UInt64], RegisterContents?) = ([:], nil)
        try cluster.pausingTransactions {
            let before = try usesRegisters ? cluster.pauseRegisters() : nil
            let found = Result { try findSlots(of: sources) }
            // The end of the transactions' pause is a write too.
            if case .failure = found { _ = try? ask(sources) { $0.end() } }
            let after = try usesRegisters ? cluster.resumeRegisters() : nil
            (slots, registers) = (try found.get(), before?.contents)
            guard before?.stamp == after?.stamp, !usesRegisters || before?.stamp != nil else {
                throw NoMoment("a register has changed during the pause")
            }
        }
        let copies = try ask(sources, atOnce: copiesAtOnce) { try $0.copy() }
        // ◆ A snapshot of a later slot has writes from after the moment.
        if let shard = copies.filter({ $1.slot != slots[$0] }).keys.min() {
            throw NoMoment("the snapshot of shard \(shard) has begun after the pause, or was replaced before its copy")
        }
        guard try usesRegisters || !cluster.usesRegisters() else {
            throw NoMoment("the first register was set meanwhile")
        }
        return SetCapture(copies: copies, registers: registers)
    }

    private static func findSlots(of sources: [Int: any MomentSource]) throws -> [Int: UInt64] {
        let slots = try ask(sources) { try $0.pause() }.compactMapValues(\.self)
        var busy = sources.keys.filter { slots[$0] == nil }
        if busy.isEmpty { busy = Array(try ask(sources) { try $0.confirm() }.filter { !$1 }.keys) }
        guard busy.isEmpty else {
            throw NoMoment(
                "the writes of \(Configuration.list("shard", busy.sorted())) have not stopped during the pause")
        }
        return slots
    }

    private static func ask<Value: Sendable>(
        _ sources: [Int: any MomentSource], atOnce: Int? = nil,
        _ work: @escaping @Sendable (any MomentSource) throws -> Value
    ) throws -> [Int: Value] {
        do { return try sideBySide(sources, atOnce: atOnce ?? sources.count) { try work($1) } } catch {
            throw SourceFailure(cause: error)
        }
    }
}

/// Does blocking work for each shard on a thread of its own, and waits for all. It throws the error of the lowest shard.
package func sideBySide<Input: Sendable, Value: Sendable>(
    _ shards: [Int: Input], atOnce: Int, _ work: @escaping @Sendable (Int, Input) throws -> Value
) throws -> [Int: Value] {
    let (results, group, room) = (ShardResults<Value>(), DispatchGroup(), DispatchSemaphore(value: atOnce))
    for (shard, input) in shards.sorted(by: { $0.key < $1.key }) {
        room.wait()
        DispatchQueue(label: "trireme-backup").async(group: group) {
            let result = Result { try work(shard, input) }
            results.all.withLock { $0.append((shard, result)) }
            room.signal()
        }
    }
    group.wait()
    return try Dictionary(
        uniqueKeysWithValues: results.all.withLock { $0 }.sorted { $0.0 < $1.0 }.map { ($0, try $1.get()) })
}

private final class ShardResults<Value: Sendable>: Sendable {
    let all: Mutex<[(Int, Result<Value, any Error>)]> = Mutex([])
}
