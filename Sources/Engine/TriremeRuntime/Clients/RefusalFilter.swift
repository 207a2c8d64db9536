// Finds the refusals among a typed service's replies, so that clients get them as outcomes. The reactor's thread.

/// Sessions keep a refusal as bytes: none, or a notice that begins with a mark.
package struct RefusalFilter {
    private let mark: UInt64
    private let notice: (UnsafeRawBufferPointer, _ isAnswer: Bool) -> CommandOutcome.Refusal?

    /// - Parameter notice: gets bytes with the mark, which a reply may have by chance.
    package init(mark: UInt64, notice: @escaping (UnsafeRawBufferPointer, Bool) -> CommandOutcome.Refusal?) {
        (self.mark, self.notice) = (mark, notice)
    }

    @inline(__always)
    private func isSuspect(_ entry: UnsafeRawPointer, length: UInt32) -> Bool {
        length == 0 || length > 8 && length < 64 && entry.loadUnaligned(fromByteOffset: 4, as: UInt64.self) == mark
    }

    /// - Parameter replies: entries as a ``ReplyRing`` has them.
    func mayFindAny(in replies: UnsafeRawBufferPointer) -> Bool {
        guard var entry = replies.baseAddress else { return false }
        let end = entry + replies.count
        while entry < end {
            let length = entry.loadUnaligned(as: UInt32.self)
            let footprint = ReplyRing.footprint(length)
            // Replies of one length are the rule. The processor then reads ahead, instead of waiting for each length.
            repeat {
                if isSuspect(entry, length: length) { return true }
                entry += footprint
            } while entry < end && entry.loadUnaligned(as: UInt32.self) == length
        }
        return false
    }

    func refusal(in entry: UnsafeRawPointer, isAnswer: Bool) -> CommandOutcome.Refusal? {
        let length = entry.loadUnaligned(as: UInt32.self)
        guard isSuspect(entry, length: length) else { return nil }
        return length == 0 ? .byService : notice(UnsafeRawBufferPointer(start: entry + 4, count: Int(length)), isAnswer)
    }
}
