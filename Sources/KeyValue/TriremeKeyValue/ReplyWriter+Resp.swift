// Replies are RESP already when the state machine writes them, so that the front end only copies them to its socket. None of these finishes
// a reply: a transaction's has many parts.
import Trireme

extension ReplyWriter {
    /// A bulk string.
    @inline(__always)
    mutating func appendBulk(_ bytes: UnsafeRawBufferPointer) {
        guard isWanted else { return }
        append("$")
        append(decimal: Int64(bytes.count))
        append("\r\n")
        append(bytes)
        append("\r\n")
    }

    /// What an absent value is.
    @inline(__always)
    mutating func appendNull(_ flags: KeyValueFlags) {
        if flags.contains(.resp3) { append("_\r\n") } else { append("$-1\r\n") }
    }

    @inline(__always)
    mutating func append(integer: Int64) {
        guard isWanted else { return }
        append(":")
        append(decimal: integer)
        append("\r\n")
    }

    /// The head of so many replies that are one.
    mutating func append(array count: Int) {
        append("*")
        append(decimal: Int64(count))
        append("\r\n")
    }
    /// The same for keys and values by turns; the count is that of the pairs.
    mutating func append(map count: Int) {
        append("%")
        append(decimal: Int64(count))
        append("\r\n")
    }
}
