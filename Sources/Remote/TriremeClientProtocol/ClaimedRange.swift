// The two bytes with which a request ends after hello 14 (docs/reference/client-protocol.md).
import TriremeConfiguration

/// A client that has only the schema cannot compute a request's key, so its caller names it. The service's listener checks that,
/// since another shard would execute the request where nobody looks for it.
package enum ClaimedRange {
    private static var none: Int { 0xFFFF }
    /// The claim of a query that reads a shard's share.
    package static var share: Int { KeyRange.count }

    /// - Parameter range: `nil` where the caller has named no key.
    package static func append(_ range: Int?, to request: some Sequence<UInt8>) -> [UInt8] {
        Array(request) + [UInt8((range ?? none) & 255), UInt8((range ?? none) >> 8)]
    }

    /// Returns the request without its claim.
    ///
    /// - Parameter range: gives that of the request's own key.
    package static func check(_ item: UnsafeRawBufferPointer, against range: (UnsafeRawBufferPointer) -> Int?)
        throws(TriremeError) -> UnsafeRawBufferPointer
    {
        guard item.count >= 2 else {
            throw TriremeError(.invalidArgument, "a request lacks the range of its key: add those two bytes")
        }
        let (request, claimed) = (
            UnsafeRawBufferPointer(rebasing: item.dropLast(2)),
            Int(item[item.count - 2]) | Int(item[item.count - 1]) << 8
        )
        guard claimed != none, let own = range(request), own != claimed else { return request }
        guard own < KeyRange.count else {
            throw TriremeError(
                .invalidArgument,
                "the query reads a share, and one shard has only a part of the answer: ask each shard for its share, and fold the answers"
            )
        }
        guard claimed != share else {
            throw TriremeError(
                .invalidArgument,
                "the query reads no share, so only its key's shard can answer it: name the key instead")
        }
        throw TriremeError(
            .invalidArgument,
            "the key is not this request's own (it is in range \(claimed), and the service's in range \(own)), so it had no effect: give the key that the service's key(of:) gives"
        )
    }
}
