// The limit on a store's bytes. It is replicated state, so all replicas refuse the same writes.
import Trireme

/// Each member says what it can hold, and the lowest limit is in force. So files that differ do not take turns.
package struct KeyValueQuota: Equatable, Sendable {
    /// Only this version's snapshots have room for it.
    package static var firstVersion: Int { 4 }
    package static var members: Int { 16 }
    static var bytesInSnapshots: Int { 8 * members }

    /// By member, for one partition; 0: no limit.
    private var bytes: [Int] = Array(repeating: 0, count: members)

    init() {}
    init(from reader: inout SnapshotReader) throws(SnapshotError) {
        for member in bytes.indices { bytes[member] = Int(clamping: try reader.read(UInt64.self)) }
    }
    func write(to writer: inout SnapshotWriter) throws(SnapshotError) {
        for limit in bytes { try writer.write(UInt64(limit)) }
    }

    package internal(set) subscript(member: Int) -> Int {
        get { bytes[member] }
        set { bytes[member] = newValue }
    }
    package var lowest: Int? { bytes.lazy.filter { $0 > 0 }.min() }
    /// 0 without a limit, as in the releases that had none.
    var digest: UInt64 { bytes.reduce(0) { ($0 &+ UInt64($1)) &* 0x9E37_79B9_7F4A_7C15 } }

    package static func command(member: Int, partitionBytes: Int) -> [UInt8] {
        var encoder = KeyValueEncoder(bytesMaximum: 64)
        encoder.begin(.limit, count: 1)
        encoder.add(numbers: Int64(member), Int64(partitionBytes))
        return Array(encoder.command)
    }
}

extension KeyValueStore {
    var room: Int { max(0, limits.memoryBytes - usedBytes) }

    mutating func use(_ new: KeyValueQuota) {
        guard new != quota else { return }
        (quota, limits.memoryBytes) = (new, new.lowest ?? .max)
        figures?.quota = new
    }

    /// About how many more bytes a write of this key needs. It is more than 0 if the write may need any.
    fileprivate func need(of command: KeyValueCommand, key: UnsafeRawBufferPointer, bytes: Int) -> Int {
        switch command.operation {
        case .set, .setUntil, .setIfEqual, .setMany, .setManyIfAbsent, .append, .add, .addDecimal:
            Self.cost(key.count, bytes)
        case .setFields, .addToField, .addDecimalToField:
            Self.cost(key.count, bytes) + command.count / 2 * KeyValueField.cost(0, 0)
        case .rename: bytes + max(0, key.count - command.first.count)
        case .overwrite: Self.cost(key.count, bytes + max(0, min(Int(command.amount), valueBytesMaximum)))
        default: 0
        }
    }
}

extension KeyValueStores {
    typealias Visit = ((KeyValueCommand) -> Void) -> Void

    func limit(_ command: KeyValueCommand, _ replies: inout ReplyWriter) {
        let (member, bytes) = (
            Int(KeyValueCommand.number(command.first)), Int(KeyValueCommand.number(command.first, at: 8))
        )
        guard (0..<KeyValueQuota.members).contains(member), (0...1 << 56).contains(bytes) else {
            return replies.append(KeyValueError.malformed)
        }
        for place in 0..<count {
            var quota = self[place].pointee.quota
            quota[member] = bytes
            self[place].pointee.use(quota)
        }
        replies.append("+OK\r\n")
    }

    /// A transaction is refused as a whole. Once it is admitted it runs ``unlimited(_:)``, so that none of its commands fails alone.
    ///
    /// - Parameter promised: the commands of transactions that were admitted and have not run yet.
    func haveRoom(for commands: Visit, beside promised: Visit = { _ in }) -> Bool {
        guard self[0].pointee.limits.memoryBytes != .max else { return true }
        let (own, others) = (needs(of: commands, reusesOld: true), needs(of: promised, reusesOld: false))
        return (0..<count).allSatisfy { own[$0] == 0 || own[$0] + others[$0] <= self[$0].pointee.room }
    }

    /// By partition.
    private func needs(of commands: Visit, reusesOld: Bool) -> InlineArray<64, Int> {
        var reusesOld = reusesOld
        var needs = InlineArray<64, Int>(repeating: 0)
        // What earlier commands have put under a key: a RENAME takes that along.
        var written: [[UInt8]: Int] = [:]
        var renames = false
        commands { renames = renames || $0.operation == .rename }
        func add(_ command: KeyValueCommand, key: UnsafeRawBufferPointer, bytes: Int) {
            let place = count == 1 ? 0 : KeyValueStore.place(of: key, among: count)
            // After a RENAME the old value may live on under another key.
            if command.operation == .rename { reusesOld = false }
            let replaces = reusesOld && [.set, .setUntil, .setIfEqual, .setMany].contains(command.operation)
            let old = replaces ? self[place].pointee.value(of: key).map(KeyValueStore.cost) : nil
            let need = self[place].pointee.need(of: command, key: key, bytes: bytes)
            needs[place] += max(0, need - (old ?? 0))
            if renames, command.operation != .rename { written[Array(key), default: 0] += need }
        }
        commands { command in
            var arguments = command.arguments
            if command.operation == .setMany || command.operation == .setManyIfAbsent {
                while let key = arguments.take(), let value = arguments.take() {
                    add(command, key: key, bytes: value.count)
                }
            } else if command.operation == .rename {
                let source = self[command.first]
                let stored = source.pointee.value(of: command.first).map { $0.large?.usedBytes ?? $0.valueBytes }
                // A RENAMENX may do nothing, so the source keeps its entry.
                let (new, target) = (written[Array(command.first)], Array(command.second))
                guard stored != nil || new != nil else { return }
                let moved = (stored ?? 0) + (new ?? 0)
                add(
                    command, key: command.second,
                    bytes: source == self[command.second] ? 0 : KeyValueStore.cost(target.count, 0) + moved)
                written[target] = max(written[target] ?? 0, moved)
            } else if command.operation.hasOneKey, let key = arguments.take() {
                var bytes = 0
                while let argument = arguments.take() { bytes += argument.count }
                add(command, key: key, bytes: bytes)
            }
        }
        return needs
    }

    func unlimited(_ body: () -> Void) {
        let bytes = self[0].pointee.limits.memoryBytes
        for place in 0..<count { self[place].pointee.limits.memoryBytes = .max }
        body()
        for place in 0..<count { self[place].pointee.limits.memoryBytes = bytes }
    }
}
