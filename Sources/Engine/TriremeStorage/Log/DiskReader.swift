// Who reads from the disk, and so who gets what was read.

public enum DiskReader: Equatable, Sendable {
    /// A batch that is executed, repaired or carried forward, into the buffer of that number.
    case batch(buffer: UInt32)
    /// The search for rot.
    case scrubber
    /// The replica that takes another one's snapshot.
    case fetcher
    /// The replica that gives its snapshot, into that place of its memory.
    case server(place: Int)
    /// The stream for the member of that number, which catches up.
    case stream(member: Int)

    /// As a part of a device's token.
    var word: UInt32 {
        switch self {
        case .batch(let buffer): buffer << 2
        case .scrubber: 1
        case .stream(let member): UInt32(member + 1) << 2 | 1
        case .fetcher: 2
        case .server(let place): UInt32(place) << 2 | 3
        }
    }
    init(word: UInt32) {
        self =
            switch word & 3 {
            case 0: .batch(buffer: word >> 2)
            case 1: word == 1 ? .scrubber : .stream(member: Int(word >> 2) - 1)
            case 2: .fetcher
            default: .server(place: Int(word >> 2))
            }
    }
}
