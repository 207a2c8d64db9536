// Refuses a command whose key belongs to another shard, before it is ordered. Any thread.
import TriremeConfiguration

/// A shard would execute such a command where no query looks for it.
@usableFromInline package final class KeyOwner: Sendable {
    private let shard: Int
    private let types: ServiceTypes
    private let mayOwn: @Sendable (_ range: Int) -> Bool

    /// - Parameter mayOwn: true for a range that has ever been the shard's, or was about to be. Execution judges those, since only the order
    ///   knows their owner at that moment.
    package init(shard: Int, types: ServiceTypes, mayOwn: @escaping @Sendable (_ range: Int) -> Bool) {
        (self.shard, self.types, self.mayOwn) = (shard, types, mayOwn)
    }

    /// Whether a replica that lags may refuse a range that has come meanwhile.
    package var mayLag: Bool { types.schema.hasMoves }

    /// - Parameter mayBeRetry: its first copy may have been executed at a replica that knows of more moves.
    @usableFromInline package func admit(_ command: UnsafeRawBufferPointer, mayBeRetry: Bool = false)
        throws(TriremeError)
    {
        try admit(range: types.range(command, false), mayBeRetry: mayBeRetry)
    }
    @usableFromInline package func admit(_ command: [UInt8], mayBeRetry: Bool = false) throws(TriremeError) {
        try admit(range: command.withUnsafeBytes { types.range($0, false) }, mayBeRetry: mayBeRetry)
    }

    package func admit(_ command: ArraySlice<UInt8>) throws(TriremeError) {
        try admit(range: command.withUnsafeBytes { types.range($0, false) })
    }

    /// - Parameter range: `nil` for a command that any shard may execute.
    package func admit(range: Int?, mayBeRetry: Bool = false) throws(TriremeError) {
        guard let range, !mayOwn(range) else { return }
        guard !mayBeRetry || !mayLag else {
            throw TriremeError(
                .unavailable,
                "this replica did not take the command, since its key is in range \(range), which shard \(shard) does not own as far as the replica "
                    + "knows: try again if the range has just moved here, and otherwise send it by the key that the service's key(of:) gives"
            )
        }
        throw TriremeError(
            .conflict,
            "the command was not executed, since its key is in range \(range), which shard \(shard) does not own: send it by the key that the "
                + "service's key(of:) gives, or let that give the empty key if every shard keeps a share of its own")
    }
}
