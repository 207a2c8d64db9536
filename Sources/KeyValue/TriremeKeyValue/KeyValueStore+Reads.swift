// Reads that do not go through the log. They are encoded as commands are, and change nothing: what has expired is only passed over.
import Trireme

extension KeyValueStore {
    package func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        begin(queries)
        withUnsafeTemporaryAllocation(of: KeyValueLookahead.Entry.self, capacity: KeyValueLookahead.capacity) {
            var commands = queries.commands
            var lookahead = KeyValueLookahead($0, skipsReads: false)
            while let entry = lookahead.next(from: &commands, self) { answer(entry, &replies) }
        }
        replies.expires(at: moment.expiresAt)
    }

    @inline(__always)
    func answer(_ entry: KeyValueLookahead.Entry, _ replies: inout ReplyWriter) {
        guard let query = entry.command, query.operation.isRead else { return replies.write(KeyValueError.malformed) }
        if query.operation.hasOneKey { read(query, entry.hash, &replies) } else { readKeys(query, &replies) }
        replies.finish()
    }

    /// A read of one key. Its reply is not finished.
    @inline(__always)
    func read(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        switch command.operation {
        case .get: get(command, hash, &replies)
        case .valueLength: valueLength(command, hash, &replies)
        case .expiry: expiry(command, hash, &replies)
        case .range: range(command, hash, &replies)
        case .type: type(command, hash, &replies)
        case .getFields: getFields(command, hash, &replies)
        case .allFields: allFields(command, hash, &replies)
        case .countFields: countFields(command, hash, &replies)
        case .fieldLength: fieldLength(command, hash, &replies)
        default: replies.append(KeyValueError.malformed)
        }
    }

    /// ``KeyValueStores`` may change what it is lent, and does not for a read.
    private func readKeys(_ query: KeyValueCommand, _ replies: inout ReplyWriter) {
        withUnsafePointer(to: self) { store in
            withUnsafePointer(to: UnsafeMutablePointer(mutating: store)) {
                KeyValueStores($0, count: 1).run(query, &replies)
            }
        }
    }

    /// For an answer that depends on which keys there are: it changes when the next of them expires.
    func noteNextExpiry() { moment.holds(through: deadlines.first(notBefore: now)) }
}
