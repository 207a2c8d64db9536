// How far apart the members are, and when a message arrives over their links. Times are microseconds.
import TriremeByzantineCore
import TriremeCore

/// Each member has one link to a common middle. Large messages queue on it, and the transport repairs them. Small ones overtake them, or are lost.
package struct Distances: Sendable {
    /// A simulated piece has a few bytes, and takes the time of a real one.
    private static let pieceBytes: UInt64 = 60_000
    private static let packetBytes: UInt64 = 1_400
    /// As many as a real link has frames. More are lost.
    private static let queuedMaximum: Int = 48

    /// By member, one way.
    package let delays: [UInt64]
    private let megabits: [UInt64]
    private let lossPerMille: UInt64
    /// What a batch with a command takes on a link.
    let commandBytes: UInt64
    private var upFreeAt: [UInt64]
    private var downFreeAt: [UInt64]
    /// By sender and receiver: when the large messages on their way arrive.
    private var queued: [[[UInt64]]]

    init(delays: [UInt64], megabits: [UInt64], lossPerMille: UInt64, commandBytes: UInt64) {
        (self.delays, self.megabits, self.lossPerMille) = (delays, megabits, lossPerMille)
        (self.commandBytes, upFreeAt, downFreeAt) = (commandBytes, delays.map { _ in 0 }, delays.map { _ in 0 })
        queued = delays.map { _ in delays.map { _ in [] } }
    }

    func bytes(of message: Message) -> UInt64 {
        switch message {
        case .batch(let batch): bytes(of: batch)
        case .piece: Self.pieceBytes
        case .decided(_, let hashes): 32 * UInt64(hashes.count)
        case .history(let blocks, let batches): batches.reduce(300 * UInt64(blocks.count)) { $0 + bytes(of: $1) }
        default: 400
        }
    }
    private func bytes(of batch: SignedBatch) -> UInt64 { batch.payload.isEmpty ? 200 : commandBytes }

    func queuedCount(from sender: Int, to receiver: Int, now: UInt64) -> Int {
        queued[sender][receiver].count { $0 > now }
    }

    /// `nil` where the message is lost.
    mutating func delay(
        of message: Message, from sender: Int, to receiver: Int, now: UInt64, _ random: inout CoreRandom
    ) -> UInt64? {
        let (bytes, way) = (bytes(of: message), delays[sender] + delays[receiver])
        guard bytes > Self.packetBytes else { return random.below(1_000) < lossPerMille ? nil : way }
        queued[sender][receiver].removeAll { $0 <= now }
        guard queued[sender][receiver].count < Self.queuedMaximum else { return nil }
        let start = max(upFreeAt[sender], now)
        upFreeAt[sender] = start + 8 * bytes / megabits[sender]
        downFreeAt[receiver] = max(max(downFreeAt[receiver], start) + 8 * bytes / megabits[receiver], upFreeAt[sender])
        var (arrival, packets) = (downFreeAt[receiver] + way, bytes / Self.packetBytes + 1)
        while random.below(1_000) < min(packets * lossPerMille, 800) { (arrival, packets) = (arrival + 2 * way, 1) }
        queued[sender][receiver].append(arrival)
        return arrival - now
    }
}
