// The packet transport of a replica with sockets, and its runs while the kernel has them. The reactor's thread.
import TriremeCore

final class PacketSends {
    private struct Run {
        let frame: FrameName
        let encrypted: EncryptedFrame?
        /// One for each destination.
        var sends: Int
    }

    let transport: PacketTransport
    /// The members to which this turn has sent a control message.
    @exclusivity(unchecked) var addressed: MemberSet = MemberSet()
    /// Where a receipt, or the header of a batch, is written before it is copied or encrypted.
    let scratch: UnsafeMutableRawPointer = .allocate(byteCount: Framing.runHeaderBytes, alignment: 64)
    @exclusivity(unchecked) private var runs: [Run?]
    @exclusivity(unchecked) private var free: [Int]

    init(_ transport: PacketTransport, capacity: Int) {
        self.transport = transport
        runs = Array(repeating: nil, count: capacity)
        free = Array(0..<capacity)
    }
    deinit { scratch.deallocate() }

    /// Returns the run's place.
    func begin(_ run: PacketRun, encrypted: EncryptedFrame?, sends: Int) -> Int {
        precondition(sends > 0)
        let place = free.removeLast()
        runs[place] = Run(frame: run.frame, encrypted: encrypted, sends: sends)
        return place
    }
    func endSend(at place: Int, _ copies: inout EncryptedCopies) {
        runs[place]!.sends -= 1
        guard runs[place]!.sends == 0, let run = runs[place].take() else { return }
        if let encrypted = run.encrypted { copies.release(encrypted) }
        transport.noteLeft(run.frame)
        free.append(place)
    }
}
