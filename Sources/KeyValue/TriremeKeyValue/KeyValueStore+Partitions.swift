// The key-value service in partitions: a key's hash says where it lies. Commands with several keys are executed here, while all partitions
// stand still.
import Trireme

extension KeyValueStore: PartitionedStateMachine {
    /// Not that of the tables, whose slots would otherwise be used unevenly.
    private static let seed: UInt64 = 0x5041_5254_4954_4E53

    private static func partition(of key: UnsafeRawBufferPointer) -> Int {
        Int(truncatingIfNeeded: KeyValueHash.hash(key, seed: seed))
    }
    /// Where a key's partition stands among so many, as `Partitions.place(for:)` has it.
    static func place(of key: UnsafeRawBufferPointer, among count: Int) -> Int {
        Int(UInt(bitPattern: partition(of: key)) % UInt(count))
    }

    package static func partition(of command: borrowing RawSpan) -> Int? {
        command.withUnsafeBytes { bytes in
            // One that is malformed touches nothing, and is answered anywhere.
            guard let command = KeyValueCommand(bytes) else { return 0 }
            return partition(of: command)
        }
    }
    @inline(__always)
    private static func partition(of command: KeyValueCommand) -> Int? {
        if command.operation.hasOneKey { return partition(of: command.first) }
        switch command.operation {
        case .delete, .exists, .getMany, .fingerprint: return command.count == 1 ? partition(of: command.first) : nil
        case .setMany, .setManyIfAbsent: return command.count == 2 ? partition(of: command.first) : nil
        case .transaction: return partition(ofTransaction: command)
        default: return nil
        }
    }
    /// That of its commands, if all have the same key.
    private static func partition(ofTransaction command: KeyValueCommand) -> Int? {
        var common: Int?
        var parts = command.arguments
        while let part = parts.take() {
            guard let part = KeyValueCommand(part), part.operation != .transaction else { return 0 }
            if part.operation == .say { continue }
            guard let partition = partition(of: part), partition == common ?? partition else { return nil }
            common = partition
        }
        return common ?? 0
    }

    package static func apply(
        _ batch: borrowing CommandBatch, to partitions: borrowing Partitions<KeyValueStore>,
        replies: inout ReplyWriter
    ) {
        for place in 0..<partitions.count { partitions[place].beginChanges(batch) }
        var stores: [UnsafeMutablePointer<KeyValueStore>] = []
        var commands = batch.commands
        while let bytes = commands.next() {
            bytes.withUnsafeBytes { bytes in
                guard let command = KeyValueCommand(bytes) else { return replies.write(KeyValueError.malformed) }
                for place in 0..<partitions.count { partitions[place].removeSomeExpired() }
                if command.operation == .fingerprint {
                    var keys = command.arguments
                    while let key = keys.take() { partitions[place(of: key, among: partitions.count)].watch(key) }
                }
                if command.operation.isRead, !replies.isWanted { return }
                stores.removeAll(keepingCapacity: true)
                borrow(partitions, &stores) { $0.run(command, &replies) }
                replies.finish()
            }
        }
        for place in 0..<partitions.count { partitions[place].tellFigures() }
    }
    package static func answer(
        queries: borrowing CommandBatch, from partitions: borrowing Partitions<KeyValueStore>,
        replies: inout ReplyWriter
    ) {
        for place in 0..<partitions.count { partitions[place].begin(queries) }
        var stores: [UnsafeMutablePointer<KeyValueStore>] = []
        borrow(partitions, &stores) { stores in
            var commands = queries.commands
            while let bytes = commands.next() {
                bytes.withUnsafeBytes { bytes in
                    guard let query = KeyValueCommand(bytes), query.operation.isRead else {
                        return replies.write(KeyValueError.malformed)
                    }
                    stores.run(query, &replies)
                    replies.finish()
                }
            }
        }
        for place in 0..<partitions.count { replies.expires(at: partitions[place].moment.expiresAt) }
    }
    /// All partitions at once, each lent within the one before it.
    private static func borrow(
        _ partitions: borrowing Partitions<KeyValueStore>, _ stores: inout [UnsafeMutablePointer<KeyValueStore>],
        _ body: (KeyValueStores) -> Void
    ) {
        guard stores.count < partitions.count else {
            return stores.withUnsafeBufferPointer { body(KeyValueStores($0.baseAddress!, count: $0.count)) }
        }
        withUnsafeMutablePointer(to: &partitions[stores.count]) { store in
            stores.append(store)
            borrow(partitions, &stores, body)
        }
    }
}
