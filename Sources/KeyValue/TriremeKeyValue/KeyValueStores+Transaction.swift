// A transaction: commands that are one command of the log, so that nothing comes between them at any replica.
import Trireme

extension KeyValueStores {
    /// Executes all commands, or none if a watched key has changed. The reply is an array of theirs, or null.
    ///
    /// An error of one command is its reply, and the others are executed all the same, as Redis does it.
    func transact(_ command: KeyValueCommand, _ replies: inout ReplyWriter) {
        var count = 0
        var isUnchanged = true
        var parts = command.arguments
        while let part = parts.take() {
            // What is within must be as whole as the whole, before any of it is executed.
            guard let part = KeyValueCommand(part), part.operation != .transaction, part.operation != .tick,
                part.operation != .limit
            else {
                return replies.append(KeyValueError.malformed)
            }
            // A program of version 2 takes the whole for malformed.
            guard part.operation != .setIfEqual || self[0].pointee.version >= part.operation.firstVersion else {
                return replies.append(KeyValueError.tooNew)
            }
            if part.operation == .unchanged {
                if !self[part.first].pointee.holds(part) { isUnchanged = false }
            } else {
                count += 1
            }
        }
        guard isUnchanged else {
            return command.flags.contains(.resp3) ? replies.append("_\r\n") : replies.append("*-1\r\n")
        }
        guard haveRoom(for: command.visitParts) else { return replies.append(KeyValueError.outOfMemory) }
        replies.append(array: count)
        unlimited { runParts(of: command, &replies) }
    }

    private func runParts(of command: KeyValueCommand, _ replies: inout ReplyWriter) {
        var old = 0
        var read = 0
        var parts = command.arguments
        while let part = parts.take(), let part = KeyValueCommand(part) {
            guard part.operation != .unchanged else { continue }
            let isRead = part.operation.isRead
            if isRead, !replies.isWanted { continue }
            // What changes something is refused by all replicas or by none, so reads, which one replica executes, count for themselves.
            let bytes = valueBytes(part)
            if isRead { read += bytes } else { old += bytes }
            if (isRead ? read : old) <= self[0].pointee.limits.replyBytes {
                run(part, &replies)
            } else {
                self[0].pointee.refuseReply(&replies)
            }
        }
    }

    /// Bytes of a read of some fields or a range. Versions 2 and 3 count the whole value instead.
    private func partBytes(_ command: KeyValueCommand) -> Int? {
        guard command.operation == .getFields || command.operation == .range,
            let record = self[command.first].pointee.value(of: command.first)
        else { return nil }
        guard record.form.contains(.hash) == (command.operation == .getFields) else { return 0 }
        if command.operation == .range { return KeyValueStore.range(command, of: record.value).count }
        var (names, total) = (command.arguments, 0)
        _ = names.take()
        while let name = names.take() { total += record.field(name)?.count ?? 0 }
        return total
    }

    /// Bytes of values that a command may reply with.
    private func valueBytes(_ command: KeyValueCommand) -> Int {
        if self[0].pointee.version >= 4, let bytes = partBytes(command) { return bytes }
        switch command.operation {
        case .get, .take, .getUntil, .range, .getFields, .allFields: break
        case .set, .setUntil, .setIfEqual: guard command.flags.contains(.returnOld) else { return 0 }
        case .getMany:
            var keys = command.arguments
            var total = 0
            while let key = keys.take() { total += self[key].pointee.value(of: key)?.valueBytes ?? 0 }
            return total
        default: return 0
        }
        return self[command.first].pointee.value(of: command.first)?.valueBytes ?? 0
    }
}
