// What the store notes in the journal of a stream.
import Trireme

enum KeyValueChange: UInt8 {
    /// Anything about the key. Only the deadline of a large hash is left out, since the freeze takes that.
    case key
    /// The detail is the name of a large hash's field.
    case field
    /// The detail is the first offset and the end of some bytes of a long string.
    case bytes

    /// A shorter string is sent whole.
    static var longBytes: Int { 16 << 10 }
}

extension KeyValueStore {
    /// One comparison while no stream leaves.
    @inline(__always)
    func note(_ change: KeyValueChange, _ key: UnsafeRawBufferPointer, _ detail: UnsafeRawBufferPointer? = nil) {
        if journal != nil { addToJournal(change, key, detail) }
    }
    @inline(never)
    private func addToJournal(
        _ change: KeyValueChange, _ key: UnsafeRawBufferPointer, _ detail: UnsafeRawBufferPointer?
    ) {
        guard let journal, journal.covers(range: KeyRange.of(key)) else { return }
        journal.note(change.rawValue, key, detail ?? UnsafeRawBufferPointer(start: nil, count: 0))
    }
}
