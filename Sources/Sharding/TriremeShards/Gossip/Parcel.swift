// A message between hosts, cut into datagrams and put together again. Pure.

/// Other releases read it, so its fields never change.
package struct Parcel: Sendable {
    private static let pieceBytes: Int = 800
    /// For a directory of thousands of hosts.
    fileprivate static let countMaximum: Int = 8_192

    let cluster: UInt128
    let sender: UInt16
    let receiver: UInt16
    /// Of the message's bytes, so that a repetition fills the gaps that loss has left.
    fileprivate let hash: UInt64
    fileprivate let index: UInt16
    fileprivate let count: UInt16
    fileprivate let bytes: [UInt8]

    /// Empty for a message that is too long.
    package static func all(of message: [UInt8], cluster: UInt128, from sender: Int, to receiver: Int) -> [Parcel] {
        let hash: UInt64 = message.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
        let starts = Array(stride(from: 0, to: message.count, by: pieceBytes))
        guard starts.count <= countMaximum else { return [] }
        return starts.enumerated().map { index, start in
            Parcel(
                cluster: cluster, sender: UInt16(clamping: sender), receiver: UInt16(clamping: receiver), hash: hash,
                index: UInt16(index), count: UInt16(starts.count), bytes: Array(message[start...].prefix(pieceBytes)))
        }
    }
}

/// The messages of which some parcels have come.
package struct ParcelBin: Sendable {
    private static let messagesMaximum: Int = 16
    /// The one that was added to last comes last.
    private var messages: [(first: Parcel, pieces: [UInt16: [UInt8]])] = []

    package init() {}

    /// Returns the message once it is whole.
    package mutating func take(_ parcel: Parcel) -> [UInt8]? {
        guard parcel.index < parcel.count, parcel.count <= Parcel.countMaximum else { return nil }
        guard parcel.count > 1 else { return parcel.bytes }
        let place = messages.firstIndex {
            ($0.first.sender, $0.first.hash, $0.first.count) == (parcel.sender, parcel.hash, parcel.count)
        }
        var pieces = place.map { messages.remove(at: $0).pieces } ?? [:]
        pieces[parcel.index] = parcel.bytes
        guard pieces.count < parcel.count else { return (0..<parcel.count).flatMap { pieces[$0] ?? [] } }
        messages.append((parcel, pieces))
        if messages.count > Self.messagesMaximum { messages.removeFirst() }
        return nil
    }
}
