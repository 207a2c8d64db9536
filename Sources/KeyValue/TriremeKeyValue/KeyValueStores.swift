// Commands that touch several keys, or all: on the one store that there is, or on all partitions while they stand still.
import Trireme

/// The stores of a state, in the order of its partitions. Valid while they are lent.
struct KeyValueStores {
    private let stores: UnsafePointer<UnsafeMutablePointer<KeyValueStore>>
    let count: Int

    init(_ stores: UnsafePointer<UnsafeMutablePointer<KeyValueStore>>, count: Int) {
        self.stores = stores
        self.count = count
    }

    subscript(place: Int) -> UnsafeMutablePointer<KeyValueStore> { stores[place] }
    /// The store that has this key, if any has it.
    @inline(__always)
    subscript(key: UnsafeRawBufferPointer) -> UnsafeMutablePointer<KeyValueStore> {
        count == 1 ? stores[0] : stores[KeyValueStore.place(of: key, among: count)]
    }

    /// Any command. Its reply is not finished.
    func run(_ command: KeyValueCommand, _ replies: inout ReplyWriter) {
        if command.operation.hasOneKey {
            let store = self[command.first]
            return store.pointee.run(command, store.pointee.hash(command.first), &replies)
        }
        guard stores[0].pointee.version >= command.operation.firstVersion else {
            return replies.append(KeyValueError.tooNew)
        }
        if command.operation.readsAllKeys { for place in 0..<count { self[place].pointee.noteNextExpiry() } }
        switch command.operation {
        case .delete: replies.append(integer: countKeys(command) { $0.pointee.remove($1) })
        case .exists: replies.append(integer: countKeys(command) { $0.pointee.value(of: $1) != nil })
        case .getMany: getMany(command, &replies)
        case .setMany: if setMany(command, &replies) { replies.append("+OK\r\n") }
        case .setManyIfAbsent:
            guard countKeys(command, step: 2, { $0.pointee.value(of: $1) != nil }) == 0 else {
                return replies.append(integer: 0)
            }
            if setMany(command, &replies) { replies.append(integer: 1) }
        case .count: replies.append(integer: Int64((0..<count).reduce(0) { $0 + self[$1].pointee.livingCount }))
        case .removeAll:
            for place in 0..<count { self[place].pointee.removeAll() }
            replies.append("+OK\r\n")
        case .limit: limit(command, &replies)
        case .rename:
            guard haveRoom(for: { $0(command) }) else { return replies.append(KeyValueError.outOfMemory) }
            unlimited { rename(command, &replies) }
        case .scan where command.flags.contains(.ofRange): keysOfRange(command, &replies)
        case .scan: scan(command, &replies)
        case .keys: keys(command, &replies)
        case .anyKey: anyKey(command, &replies)
        case .transaction: transact(command, &replies)
        case .fingerprint:
            var keys = command.arguments
            while let key = keys.take() { replies.append(self[key].pointee.stamp(key)) }
        case .say: replies.append(command.first)
        case .tick:
            let isMore = (0..<count).reduce(false) { self[$1].pointee.tick() || $0 }
            replies.append(stores[0].pointee.now)
            replies.append(UInt8(isMore ? 1 : 0))
            if stores[0].pointee.version >= 4 { replies.append(UInt8(1)) }
        default: replies.append(KeyValueError.malformed)
        }
    }

    /// For how many of the keys that is true.
    private func countKeys(
        _ command: KeyValueCommand, step: Int = 1,
        _ isTrue: (UnsafeMutablePointer<KeyValueStore>, UnsafeRawBufferPointer) -> Bool
    ) -> Int64 {
        var count: Int64 = 0
        var index = 0
        var keys = command.arguments
        while let key = keys.take() {
            if index % step == 0, isTrue(self[key], key) { count += 1 }
            index += 1
        }
        return count
    }

    private func getMany(_ command: KeyValueCommand, _ replies: inout ReplyWriter) {
        // Only the replica that replies comes here, so what it refuses is its own affair.
        var total = 0
        var keys = command.arguments
        while let key = keys.take() { total += 16 + (self[key].pointee.value(of: key)?.valueBytes ?? 0) }
        guard stores[0].pointee.admit(replyBytes: total, &replies) else { return }
        replies.append(array: command.count)
        keys = command.arguments
        while let key = keys.take() {
            if let record = self[key].pointee.value(of: key), !record.form.contains(.hash) {
                replies.appendBulk(record.value)
            } else {
                replies.appendNull(command.flags)
            }
        }
    }

    /// All or nothing: each store is asked for room before any changes. Returns whether it was done; if not, the reason is the reply.
    private func setMany(_ command: KeyValueCommand, _ replies: inout ReplyWriter) -> Bool {
        for place in 0..<count {
            let store = self[place]
            var needed = 0
            var pairs = command.arguments
            while let key = pairs.take(), let value = pairs.take() {
                guard self[key] == store else { continue }
                let old =
                    store.pointee.limits.memoryBytes == .max ? nil : store.pointee.find(key, store.pointee.hash(key))
                guard store.pointee.admit(key, value.count, old, &replies) else { return false }
                needed += max(
                    0, KeyValueStore.cost(key.count, value.count) - (old.map { KeyValueStore.cost($0.record) } ?? 0))
            }
            guard needed <= store.pointee.room else {
                replies.append(KeyValueError.outOfMemory)
                return false
            }
        }
        var pairs = command.arguments
        while let key = pairs.take(), let value = pairs.take() { self[key].pointee.put(key, value) }
        return true
    }

    /// The new key gets value and deadline of the old one.
    private func rename(_ command: KeyValueCommand, _ replies: inout ReplyWriter) {
        let (from, to) = (command.first, command.second)
        let (old, new) = (self[from], self[to])
        let isUnlessTaken = command.flags.contains(.ifAbsent)
        guard let record = old.pointee.value(of: from) else { return replies.append(KeyValueError.noSuchKey) }
        if isUnlessTaken, new.pointee.value(of: to) != nil { return replies.append(integer: 0) }
        if !bytesAreEqual(from, to), let large = record.large {
            guard new.pointee.admitFields(to, longest: 0, moreBytes: large.usedBytes, isNew: true, &replies) else {
                return
            }
            let deadline = record.deadlineIfAny
            let taken = old.pointee.takeLarge(from, leavesStore: old != new)
            _ = new.pointee.remove(to)
            _ = new.pointee.create(to, new.pointee.hash(to), taken, deadline: deadline)
        } else if !bytesAreEqual(from, to) {
            guard new.pointee.admit(to, record.valueBytes, nil, &replies) else { return }
            moveValue(of: record, from: from, to: to)
        }
        if isUnlessTaken { replies.append(integer: 1) } else { replies.append("+OK\r\n") }
    }
    private func moveValue(of record: KeyValueRecord, from: UnsafeRawBufferPointer, to: UnsafeRawBufferPointer) {
        let (old, new) = (self[from], self[to])
        if old == new, record.form.contains(.inBlocks), record.fits(keyBytes: to.count) {
            _ = old.pointee.remove(to)
            let hash: UInt64 = old.pointee.hash(from)
            guard let place = old.pointee.table.find(from, hash) else {
                preconditionFailure("a key went with another one")
            }
            return old.pointee.rename(place, hash, to: to)
        }
        let (deadline, isHash) = (record.deadlineIfAny, record.form.contains(.hash))
        // The new record may take the old one's place.
        withUnsafeTemporaryAllocation(byteCount: record.valueBytes, alignment: 8) { copy in
            copy.copyMemory(from: record.value)
            _ = old.pointee.remove(from)
            new.pointee.put(to, UnsafeRawBufferPointer(copy), deadline: deadline, isHash: isHash)
        }
    }
}

extension KeyValueStore {
    /// The record under a key. Valid until the store changes.
    func value(of key: UnsafeRawBufferPointer) -> KeyValueRecord? { find(key, hash(key))?.record }
    /// Where the bytes of a key's value lie.
    package func memory(of key: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? { value(of: key)?.value }

    fileprivate mutating func put(
        _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, deadline: UInt64 = 0, isHash: Bool = false
    ) {
        let hash = hash(key)
        store(key, hash, value, findToChange(key, hash), deadline: deadline, isHash: isHash)
    }

    /// For reads alone: only the replica that replies knows what a transaction has replied so far. If there is no room, that is the reply.
    func admit(replyBytes: Int, _ replies: inout ReplyWriter) -> Bool {
        guard replies.openBytes + replyBytes > limits.replyBytes else { return true }
        refuseReply(&replies)
        return false
    }
    func refuseReply(_ replies: inout ReplyWriter) {
        replies.append("-ERR the reply would exceed the limit of ")
        replies.append(decimal: Int64(limits.replyBytes))
        replies.append(" bytes\r\n")
    }

    /// Keys whose life is not over.
    fileprivate var livingCount: Int {
        var count = table.count - rangeSizes.hiddenKeys
        deadlines.visit(before: now) { if !rangeSizes.hides($0.key) { count -= 1 } }
        return count
    }
    /// Whether a command for all keys sees it.
    func shows(_ record: KeyValueRecord) -> Bool { !record.isExpired(now) && !rangeSizes.hides(record.key) }

    /// Another number whenever a key has another value or deadline; 0 where it is absent.
    private func fingerprint(_ key: UnsafeRawBufferPointer) -> UInt64 { value(of: key).map { $0.digest | 1 } ?? 0 }
    fileprivate func stamp(_ key: UnsafeRawBufferPointer) -> UInt64 {
        watches.stamp(hash(key), fingerprint: fingerprint(key))
    }
    /// Whether the condition of an `unchanged` holds.
    func holds(_ condition: KeyValueCommand) -> Bool {
        watches.holds(
            UInt64(bitPattern: condition.amount), hash(condition.first), fingerprint: fingerprint(condition.first))
    }
}
