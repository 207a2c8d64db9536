// A copy of a state that another thread digests or writes, while execution goes on.

/// What ``StateMachine/frozenCopy()`` gives. Making one takes constant time. One thread at a time uses it, and only once.
package protocol FrozenState: AnyObject {
    /// Whether writing it in one step would be a pause. Asking takes a fraction of a millisecond.
    var isLarge: Bool { get }
    /// Whether it is large, and its digest is known to go through all of it.
    var hasSlowDigest: Bool { get }
    /// Its snapshot has at least so many bytes. Asking reads no entry.
    var leastBytes: Int { get }

    func takeDigest() -> UInt64
    /// Gives the bytes of ``StateMachine/snapshot(to:)`` to `sink` in pieces, until that returns false.
    func write(to sink: @escaping (UnsafeRawBufferPointer) -> Bool) throws
}
