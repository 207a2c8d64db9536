// A command or a MULTI with keys of several shards, as the commands of a transaction; and their outputs as one reply again. Pure.
import Trireme
import TriremeClient

package struct KeyValueSpread: Sendable {
    /// A whole RESP error.
    package struct Refusal: Error { package let text: String }

    /// One reply, and the commands whose outputs make it.
    private enum Element {
        case known([UInt8])
        case joined(Range<Int>)
        case array(Range<Int>)
        case sum(Range<Int>)
    }

    package private(set) var commands: [Coordinator.Command] = []
    private var elements: [Element] = []
    private let isTransaction: Bool
    private let isRead: Bool
    /// The reply where a condition does not hold.
    private let declined: String

    package init(_ bytes: UnsafeRawBufferPointer) throws(Refusal) {
        guard let command = KeyValueCommand(bytes) else { throw Refusal(text: "-ERR malformed command\r\n") }
        (isTransaction, isRead) = (command.operation == .transaction, command.operation.isRead)
        declined = !isTransaction ? ":0\r\n" : command.flags.contains(.resp3) ? "_\r\n" : "*-1\r\n"
        guard isTransaction else {
            try add(command, bytes)
            return
        }
        var parts = command.arguments
        while let bytes = parts.take(), let part = KeyValueCommand(bytes) { try add(part, bytes) }
    }

    private mutating func add(_ command: KeyValueCommand, _ bytes: UnsafeRawBufferPointer) throws(Refusal) {
        let first = commands.count
        switch command.operation {
        case .say: elements.append(.known(Array(command.first)))
        case .delete, .exists, .getMany, .fingerprint:
            var keys = command.arguments
            while let key = keys.take() { try add(command.operation, command.flags, [key]) }
            let own = first..<commands.count
            elements.append(
                command.operation == .getMany
                    ? .array(own) : command.operation == .fingerprint ? .joined(own) : .sum(own))
        case .setMany: try addPairs(of: command, reply: "+OK\r\n")
        case .setManyIfAbsent where !isTransaction: try addPairs(of: command, reply: ":1\r\n")
        default:
            var ranges: [Int] = []
            command.visitKeys { ranges.append(KeyRange.of($0)) }
            guard !ranges.isEmpty else {
                throw Refusal(
                    text:
                        "-CROSSSLOT a transaction with keys of other shards cannot have a command for all keys, such as DBSIZE or FLUSHALL: send that alone\r\n"
                )
            }
            try add(Coordinator.Command(ranges: ranges, bytes: Array(bytes), mayWrite: !command.operation.isRead))
            if command.operation != .unchanged { elements.append(.joined(first..<first + 1)) }
        }
    }

    private mutating func addPairs(of command: KeyValueCommand, reply: String) throws(Refusal) {
        let limits = KeyValueLimits()
        var pairs = command.arguments
        // ◆ One pair that fails at its shard would leave the others set.
        while let key = pairs.take(), let value = pairs.take() {
            guard key.count > limits.keyBytes || value.count > limits.largeValueBytes else { continue }
            let (what, limit) =
                key.count > limits.keyBytes ? ("key", limits.keyBytes) : ("value", limits.largeValueBytes)
            return elements.append(.known(Array("-ERR \(what) exceeds the limit of \(limit) bytes\r\n".utf8)))
        }
        pairs = command.arguments
        while let key = pairs.take(), let value = pairs.take() {
            if command.operation == .setManyIfAbsent {
                // An absent key has the fingerprint 0.
                try withUnsafeBytes(of: UInt64(0)) { (absent) throws(Refusal) in try add(.unchanged, [], [key, absent])
                }
            }
            try add(.set, [], [key, value])
        }
        elements.append(.known(Array(reply.utf8)))
    }

    private mutating func add(
        _ operation: KeyValueOperation, _ flags: KeyValueFlags, _ arguments: [UnsafeRawBufferPointer]
    ) throws(Refusal) {
        var encoder = KeyValueEncoder(
            bytesMaximum: KeyValueEncoder.bytes(count: arguments.count, bytes: arguments.reduce(0) { $0 + $1.count }))
        encoder.begin(operation, flags, count: arguments.count)
        for argument in arguments { encoder.add(argument) }
        try add(
            Coordinator.Command(
                ranges: [KeyRange.of(arguments[0])], bytes: Array(encoder.command), mayWrite: !operation.isRead))
    }

    private mutating func add(_ command: Coordinator.Command) throws(Refusal) {
        guard commands.count < TransactionHeader.commandsMaximum else {
            throw Refusal(
                text:
                    "-ERR a command or transaction over several shards may name \(TransactionHeader.commandsMaximum) keys, and this has more: split it\r\n"
            )
        }
        commands.append(command)
    }

    // MARK: The reply

    package func run(with transact: @Sendable ([Coordinator.Command]) async throws(TriremeError) -> Coordinator.Outcome)
        async -> Result<[UInt8], Refusal>
    {
        let outcome: Coordinator.Outcome
        do { outcome = try await transact(commands) } catch { return .failure(refusal(for: error)) }
        return Result { () throws(Refusal) in try reply(to: outcome) }
    }

    package func reply(to outcome: Coordinator.Outcome) throws(Refusal) -> [UInt8] {
        if case .declined(let error) = outcome, !error.bytes.isEmpty { return error.bytes }
        guard case .committed(_, let parts) = outcome else { return Array(declined.utf8) }
        let outputs = Dictionary(parts.map { ($0.index, $0.bytes) }) { first, _ in first }
        var reply = isTransaction ? Array("*\(elements.count)\r\n".utf8) : []
        for element in elements { reply += try self.reply(element, outputs) }
        return reply
    }

    private func reply(_ element: Element, _ outputs: [Int: [UInt8]]) throws(Refusal) -> [UInt8] {
        func all(_ indices: Range<Int>) throws(Refusal) -> [[UInt8]] {
            let found = indices.compactMap { outputs[$0] }
            guard found.count < indices.count else { return found }
            throw Refusal(
                text: isRead
                    ? "-TRYAGAIN a shard has not replied in time; nothing was changed\r\n"
                    : "-REPLYDROPPED the command was executed in all its shards, and one shard's reply is lost: read the keys\r\n"
            )
        }
        func error(in found: [[UInt8]]) -> [UInt8]? { found.first { $0.first == UInt8(ascii: "-") } }
        switch element {
        case .known(let bytes): return bytes
        case .joined(let indices): return Array(try all(indices).joined())
        case .array(let indices):
            let found = try all(indices)
            return error(in: found) ?? Array("*\(found.count)\r\n".utf8)
                + found.flatMap { $0.dropFirst("*1\r\n".utf8.count) }
        case .sum(let indices):
            let found = try all(indices)
            return error(in: found) ?? Array(":\(found.count { $0.elementsEqual(":1\r\n".utf8) })\r\n".utf8)
        }
    }

    private func refusal(for error: TriremeError) -> Refusal {
        guard error.code != .outcomeUnknown else {
            return Refusal(
                text: isRead
                    ? "-TRYAGAIN a shard has not answered in time; nothing was changed\r\n"
                    : "-UNKNOWN a shard has not answered in time: the command is executed in all its shards or in none, perhaps later\r\n"
            )
        }
        let code =
            switch error.code {
            case .invalidArgument: "CROSSSLOT"
            case .commandTooLarge, .unsupportedVersion, .invalidConfiguration, .unauthenticated, .notPermitted: "ERR"
            default: "TRYAGAIN"
            }
        return Refusal(text: "-\(code) \(error.message.printable)\r\n")
    }
}
