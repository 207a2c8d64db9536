// Positions, sessions and the version, between C and Swift.
import CTriremeAPI
import Glibc
import Trireme

extension trireme_cluster {
    @inline(__always) init(_ id: ClusterID) { self.init(high: id.high, low: id.low) }
    var id: ClusterID { ClusterID(high: high, low: low) }
}

extension trireme_session {
    var id: SessionID { SessionID(cluster: cluster.id, number: number) }
}

extension trireme_position {
    init(_ position: FeedPosition) {
        self.init(
            cluster: trireme_cluster(position.cluster), slot: position.slot, index: position.index,
            number: position.number)
    }
    @inline(__always) init(_ position: CommandPosition) {
        self.init(cluster: trireme_cluster(position.cluster), slot: position.slot, index: position.index, number: .max)
    }

    init(text: String) throws(TriremeError) {
        // Swift and Python print a command's position without a number.
        guard let parsed = FeedPosition(text) ?? FeedPosition("\(text):\(UInt32.max)") else {
            throw .argument(
                "\(String(text.prefix(100)).debugDescription) is no position; a text from trireme_position_format is needed"
            )
        }
        self.init(parsed)
    }

    var ofCommand: CommandPosition { CommandPosition(cluster: cluster.id, slot: slot, index: index) }
    /// `nil` for zeros. A read's position may be the start of a slot, which a feed names in another way.
    var inFeed: FeedPosition? {
        if (cluster.high, cluster.low, slot, index, number) == (0, 0, 0, 0, 0) { return nil }
        return number == .max ? FeedPosition(ofCommand) : verbatim
    }
    var verbatim: FeedPosition {
        FeedPosition(cluster: cluster.id, slot: slot, index: index, number: number)
    }
}

extension FeedKind {
    init(number: UInt32) throws(TriremeError) { self = try choice(number, "feed", among: [.events, .commands]) }
}

nonisolated(unsafe) private let versionText: UnsafePointer<CChar> = UnsafePointer(strdup(TriremeVersion.text))

@_cdecl("trireme_version")
public func version() -> UnsafePointer<CChar> { versionText }

@_cdecl("trireme_position_format")
public func formatPosition(
    _ position: UnsafePointer<trireme_position>?, _ text: UnsafeMutableRawPointer?, _ capacity: Int,
    _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try store(whole: required(position, "position").pointee.verbatim.description, at: text, capacity: capacity)
    }
}

@_cdecl("trireme_position_parse")
public func parsePosition(
    _ string: UnsafePointer<CChar>?, _ position: UnsafeMutablePointer<trireme_position>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try required(position, "position").pointee = trireme_position(text: required(text(string), "text"))
    }
}

@_cdecl("trireme_session_of")
public func sessionOfReply(
    _ reply: UnsafeRawPointer?, _ session: UnsafeMutablePointer<trireme_session>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let reply = try trireme_completion(from: reply, "reply")
        guard reply.kind == TRIREME_REPLY,
            let id = SessionID(
                reply: try bytes(reply.data, reply.length, of: "the reply"), in: reply.position.cluster.id)
        else {
            throw .argument(
                "the completion has the kind \(reply.kind) and \(reply.length) bytes; the reply to trireme_open_session is needed"
            )
        }
        try required(session, "session").pointee = trireme_session(cluster: reply.position.cluster, number: id.number)
    }
}

/// `trireme_position_compare`.
@_cdecl("trireme_position_compare")
public func comparePositions(_ first: UnsafePointer<trireme_position>?, _ second: UnsafePointer<trireme_position>?)
    -> Int32
{
    let zeros = trireme_position().verbatim
    let (first, second) = (first?.pointee.inFeed ?? zeros, second?.pointee.inFeed ?? zeros)
    return first < second ? -1 : second < first ? 1 : 0
}
