// What a browser or a tool sends that takes this port for a web server's. A page in a browser can have it send lines of the page's choice to
// any address; none of them may be taken for a command.

extension RespConnection {
    /// Whether the command is no command of this service, but a line that begins an HTTP request or names its host.
    var isHTTP: Bool {
        let arguments = loop.parser.arguments.count
        return Self.begins(loop.parser.arguments[0], "host:")
            || arguments == 3
                && Self.begins(loop.parser.arguments[2], "http/")
    }

    /// Nothing behind that line is looked at.
    func refuseHTTP() -> Bool {
        loop.refusals.note(.http, from: address)
        replyAndEnd(RespError.http)
        return true
    }

    private static func begins(_ bytes: UnsafeRawBufferPointer, _ text: StaticString) -> Bool {
        guard bytes.count >= text.utf8CodeUnitCount else { return false }
        return (0..<text.utf8CodeUnitCount).allSatisfy { bytes[$0] | 0x20 == text.utf8Start[$0] | 0x20 }
    }
}
