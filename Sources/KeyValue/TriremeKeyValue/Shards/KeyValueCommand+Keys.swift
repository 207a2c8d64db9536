// Which keys an encoded command touches.
import Trireme

extension KeyValueCommand {
    /// Goes through the keys, also through those of a transaction's commands.
    @inline(__always)
    package func visitKeys(_ body: (UnsafeRawBufferPointer) -> Void) {
        if operation.hasOneKey { body(first) } else { visitSeveralKeys(body) }
    }

    private func visitSeveralKeys(_ body: (UnsafeRawBufferPointer) -> Void) {
        var all = arguments
        switch operation {
        case .delete, .exists, .getMany, .fingerprint, .rename: while let key = all.take() { body(key) }
        case .setMany, .setManyIfAbsent: while let key = all.take(), all.take() != nil { body(key) }
        case .transaction: visitParts { $0.visitKeys(body) }
        default: break
        }
    }

    /// The commands of a transaction. A malformed one makes the whole do nothing, and is left out.
    func visitParts(_ body: (KeyValueCommand) -> Void) {
        var all = arguments
        while let part = all.take() {
            if let part = KeyValueCommand(part), part.operation != .transaction { body(part) }
        }
    }

    package var needsSeveralLocks: Bool {
        var (first, hasOther) = (UInt64?.none, false)
        visitKeys { key in
            guard !hasOther else { return }
            let lock = ShardKey(key).lock
            hasOther = exchange(&first, with: lock) ?? lock != lock
        }
        return hasOther
    }

    /// Of its keys, without repetitions in a row.
    package var ranges: [Int] {
        var ranges: [Int] = []
        visitKeys { if case let range = KeyRange.of($0), ranges.last != range { ranges.append(range) } }
        return ranges
    }

    /// The locks that it has to wait for; none where it needs all keys.
    var locks: [KeyLock] {
        var locks: [KeyLock] = []
        if !removesAll { visitKeys { locks.append(KeyLock(ShardKey($0).lock, isShared: operation.isRead)) } }
        return locks
    }

    /// Whether it is FLUSHALL, or a transaction with it.
    var removesAll: Bool {
        guard operation == .transaction else { return operation == .removeAll }
        var isFound = false
        visitParts { isFound = isFound || $0.operation == .removeAll }
        return isFound
    }
}
