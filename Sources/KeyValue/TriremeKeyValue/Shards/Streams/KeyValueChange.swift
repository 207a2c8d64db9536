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
        journal?.note(change, key, detail)
    }
}

extension ChangeJournal {
    /// Not a method of the store, since the compiler would copy all of that for the call.
    @inline(never)
    fileprivate func note(_ change: KeyValueChange, _ key: UnsafeRawBufferPointer, _ detail: UnsafeRawBufferPointer?) {
        guard covers(range: KeyRange.of(key)) else { return }
        note(change.rawValue, key, detail ?? UnsafeRawBufferPointer(start: nil, count: 0))
    }
}
