// What HGETALL, HKEYS, HVALS or HSCAN asks for, and the form of its reply.
import Trireme

/// A view of an `allFields` command.
struct KeyValueListing {
    private let flags: KeyValueFlags
    private let pattern: KeyValuePattern?
    /// HSCAN's cursor, and how many fields it looks at. Only a large hash has more than one page.
    let page: (cursor: UInt64, count: Int64)?

    init(_ command: KeyValueCommand) {
        flags = command.flags
        guard flags.contains([.asScan, .hasPage]), command.count == 2, command.second.count >= 16 else {
            pattern = command.count == 2 ? KeyValuePattern(command.second) : nil
            page = nil
            return
        }
        pattern = KeyValuePattern(UnsafeRawBufferPointer(rebasing: command.second[16...]))
        page = (UInt64(bitPattern: command.amount), KeyValueCommand.number(command.second, at: 8))
    }

    var hasPattern: Bool { pattern != nil }
    func matches(_ name: UnsafeRawBufferPointer) -> Bool { pattern?.matches(name) ?? true }

    /// What a field counts towards the limit of a reply.
    func replyBytes(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) -> Int {
        16 + (flags.contains(.valuesOnly) ? 0 : name.count) + (flags.contains(.namesOnly) ? 0 : value.count)
    }

    /// Writes the head of a reply of so many fields.
    func begin(count: Int, cursor: UInt64, _ replies: inout ReplyWriter) {
        let isBoth = flags.isDisjoint(with: [.namesOnly, .valuesOnly])
        if flags.contains(.asScan) {
            replies.append("*2\r\n")
            withDecimal(Int64(cursor)) { replies.appendBulk($0) }
        }
        if isBoth, flags.contains(.resp3), !flags.contains(.asScan) {
            replies.append(map: count)
        } else {
            replies.append(array: isBoth ? count * 2 : count)
        }
    }
    func append(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, _ replies: inout ReplyWriter) {
        if !flags.contains(.valuesOnly) { replies.appendBulk(name) }
        if !flags.contains(.namesOnly) { replies.appendBulk(value) }
    }
}
