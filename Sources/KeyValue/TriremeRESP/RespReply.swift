// Replies that the front end makes up itself.

/// Bytes of a reply in the making, in the client's version of the protocol. For rare replies: it allocates.
struct RespReply {
    let isResp3: Bool
    var bytes: [UInt8] = []

    init(isResp3: Bool) { self.isResp3 = isResp3 }

    mutating func text(_ text: String) { bytes += Array(text.utf8) }
    mutating func bulk(_ text: String) { bulk(Array(text.utf8)) }
    mutating func bulk(_ content: some Collection<UInt8>) {
        text("$\(content.count)\r\n")
        bytes += content
        text("\r\n")
    }
    /// Text for people.
    mutating func plain(_ content: String) {
        guard isResp3 else { return bulk(content) }
        text("=\(content.utf8.count + 4)\r\ntxt:\(content)\r\n")
    }
    mutating func null() { text(isResp3 ? "_\r\n" : "$-1\r\n") }
    mutating func nullArray() { text(isResp3 ? "_\r\n" : "*-1\r\n") }
    mutating func integer(_ value: Int) { text(":\(value)\r\n") }
    mutating func simple(_ content: String) { text("+\(content)\r\n") }
    mutating func array(_ count: Int) { text("*\(count)\r\n") }
    /// So many pairs of names and values.
    mutating func map(_ count: Int) { text(isResp3 ? "%\(count)\r\n" : "*\(count * 2)\r\n") }
    mutating func set(_ content: [String]) {
        text("\(isResp3 ? "~" : "*")\(content.count)\r\n")
        for element in content { simple(element) }
    }
}
