// What the store notes in the journal of a stream.
import Trireme

enum KeyValueChange: UInt8 {
    /// Anything about the key. Only the deadline of a large hash is left out, since the freeze takes that.
    case key
    /// The detail is the name of a large hash's field.
    case field
    /// The detail is the first offset and the end of some bytes of a long string.
    case bytes
    /// These are only in lean streams. The freeze notes this one for each long string whose deadline has changed.
    case deadline
    /// In the place of the key stands a session's name, or the number of a group of sessions.
    case session, sessionGroup

    /// A shorter string is sent whole.
    static var longBytes: Int { 16 << 10 }
}

extension KeyValueRecord {
    fileprivate var isLongString: Bool { !form.contains(.hash) && valueBytes >= KeyValueChange.longBytes }
}

extension KeyValueStore {
    /// One comparison while no stream leaves.
    @inline(__always)
    func note(_ change: KeyValueChange, _ key: UnsafeRawBufferPointer, _ detail: UnsafeRawBufferPointer? = nil) {
        journal?.note(change, key, detail)
    }
}

extension ChangeJournal {
    /// Returns whether a change of the record's deadline needs no entry. The first change has a long string sent again without a deadline, and
    /// the freeze sends the last one. Otherwise the string could expire at the target while the source prolongs it ◆.
    @inline(never) func postponesDeadline(of record: KeyValueRecord) -> Bool {
        guard stream.isLean, record.isLongString, covers(range: KeyRange.of(record.key)) else { return false }
        if isPostponed(record.key) { return true }
        postpone(KeyValueChange.deadline.rawValue, record.key)
        return false
    }

    func note(session name: KeyValueSessions.Name) { note(.session, (name.number, UInt64(name.shard))) }
    func note(sessionGroup group: UInt64) { note(.sessionGroup, (group, 0)) }
    private func note(_ change: KeyValueChange, _ numbers: (UInt64, UInt64)) {
        guard stream.isLean else { return }
        withUnsafeBytes(of: numbers) { note(change.rawValue, $0, UnsafeRawBufferPointer(start: nil, count: 0)) }
    }

    /// Not a method of the store, since the compiler would copy all of that for the call.
    @inline(never)
    fileprivate func note(_ change: KeyValueChange, _ key: UnsafeRawBufferPointer, _ detail: UnsafeRawBufferPointer?) {
        guard covers(range: KeyRange.of(key)) else { return }
        note(change.rawValue, key, detail ?? UnsafeRawBufferPointer(start: nil, count: 0))
    }
}
