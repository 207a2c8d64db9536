// Errors that the front end answers with, in Redis's words where Redis has them.
import NIOCore
import TriremeCore
import TriremeKeyValue
import TriremeRuntime

/// Errors, each a whole reply. Where Redis has the same error, these are its words, since clients compare them.
enum RespError {
    static let notAnInteger: StaticString = "-ERR value is not an integer or out of range\r\n"
    static let decrementOverflow: StaticString = "-ERR decrement would overflow\r\n"
    static let timeoutNotAnInteger: StaticString = "-ERR timeout is not an integer or out of range\r\n"
    static let timeoutNegative: StaticString = "-ERR timeout is negative\r\n"
    static let syntax: StaticString = "-ERR syntax error\r\n"
    static let databaseIndex: StaticString = "-ERR DB index is out of range\r\n"
    static let protocolVersion: StaticString = "-NOPROTO unsupported protocol version\r\n"
    static let protocolNotAnInteger: StaticString = "-ERR Protocol version is not an integer or out of range\r\n"
    static let invalidCursor: StaticString = "-ERR invalid cursor\r\n"
    static let negativePlace: StaticString = "-ERR offset is out of range\r\n"
    static let exclusiveOptions: StaticString =
        "-ERR NX and XX, GT or LT options at the same time are not compatible\r\n"
    static let oppositeOptions: StaticString = "-ERR GT and LT options at the same time are not compatible\r\n"
    static let watchInTransaction: StaticString = "-ERR WATCH inside MULTI is not allowed\r\n"
    static let nestedTransaction: StaticString = "-ERR MULTI calls can not be nested\r\n"
    static let transactionDiscarded: StaticString =
        "-EXECABORT Transaction discarded because of previous errors.\r\n"
    static let notInTransaction: String = "-ERR Command not allowed inside a transaction\r\n"
    static let execWithoutMulti: StaticString = "-ERR EXEC without MULTI\r\n"
    static let discardWithoutMulti: StaticString = "-ERR DISCARD without MULTI\r\n"
    static let negativeKeys: StaticString = "-ERR Number of keys can't be negative\r\n"
    static let tooManyKeys: StaticString = "-ERR Number of keys can't be greater than number of args\r\n"
    static let noScript: StaticString = "-NOSCRIPT No matching script. Please use EVAL.\r\n"
    static let unknownScript: StaticString =
        "-ERR scripts are not executed here, but for those with which libraries release and extend their locks: use MULTI and WATCH\r\n"
    static let lockArguments: StaticString =
        "-ERR the script needs the lock's key, its holder's value, and a time if it extends the lock\r\n"
    static let noPassword: StaticString =
        "-ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?\r\n"
    static let wrongPassword: StaticString = "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
    static let fixedSettings =
        "-ERR settings are not changed over RESP: they are in the cluster's file, which 'trireme serve' reads at its start\r\n"
    static let invalidClientID: StaticString = "-ERR Invalid client ID\r\n"
    static let noSuchClient: StaticString = "-ERR No such client\r\n"
    static let invalidCommand: StaticString = "-ERR Invalid command specified\r\n"
    static let invalidArguments: StaticString = "-ERR Invalid number of arguments specified for command\r\n"
    static let noKeys: StaticString = "-ERR The command has no key arguments\r\n"
    static let http: StaticString = "-ERR this port speaks RESP, Redis's protocol, and not HTTP\r\n"
    static let tooManyClients: StaticString = "-ERR max number of clients reached\r\n"
    static let invalidClientName: StaticString =
        "-ERR Client names cannot contain spaces, newlines or special characters.\r\n"
    /// Certainly not executed: to be tried again, here later or at another replica now.
    static let refused: StaticString = "-TRYAGAIN this replica takes no commands now; the command was not executed\r\n"
    static let overloaded: StaticString =
        "-TRYAGAIN the command was not executed, since this replica is overloaded and had no room for it in time: retry after a pause, or lower the load\r\n"
    static let unreadReplies: StaticString =
        "-TRYAGAIN the command was not executed, since too many replies of its pipeline are unread: send the rest in shorter pipelines\r\n"
    static let abortedPipeline: StaticString =
        "-EXECABORT the command was not executed, since this connection ends: connect again, and begin with WATCH\r\n"
    static let diskFull: StaticString =
        "-TRYAGAIN this replica's disk is full; the command was not executed: free some room there, or ask another replica\r\n"
    /// Not `TRYAGAIN`, which libraries take as leave to send the command once more.
    static let damaged: StaticString =
        "-DAMAGED the command was not executed, since commands that come before it are lost, or too many members have lost their votes: 'trireme status' and the log there say how to go on\r\n"
    static let undecided: StaticString =
        "-TRYAGAIN this replica gets nothing decided at present; the command was not executed: ask another replica\r\n"
    static func standstill(_ reason: Standstill) -> String {
        "-TRYAGAIN the command was not executed: \(reason.sentence.text); try again, or ask another replica\r\n"
    }
    static func unread(_ reason: Standstill) -> String {
        "-TRYAGAIN the read was refused: \(reason.sentence.text); try again, or ask another replica\r\n"
    }
    static let unknown: StaticString =
        "-UNKNOWN the replica stopped before it learned whether the command was executed\r\n"
    static let unresolved: StaticString =
        "-UNKNOWN nothing was decided here for too long: the command may have been executed or not\r\n"

    /// For a command that was submitted and has no reply.
    static func write(_ outcome: CommandOutcome, to output: inout ByteBuffer) {
        switch outcome {
        case .executed: preconditionFailure("a reply was taken for an error")
        case .refused(.diskFull): output.writeStaticString(diskFull)
        case .refused(.damaged): output.writeStaticString(damaged)
        case .refused(.stalled): output.writeStaticString(undecided)
        case .refused(.unread(let reason)): output.writeString(unread(reason))
        case .refused(.overloaded), .unknown(.faulty(.dropped)): output.writeStaticString(noReplyRoom)
        case .refused: output.writeStaticString(refused)
        case .unknown(.unresolved), .unknown(.faulty): output.writeStaticString(unresolved)
        case .unknown(.ended): output.writeStaticString(unknown)
        }
    }

    /// The reply to an EXEC after WATCH, in place of an error that invites a retry. `nil` for any other reply.
    ///
    /// EXEC has ended the WATCH, so nothing would guard that retry. Redis answers a refused EXEC in the same way.
    static func abortedWatch(_ reply: some Collection<UInt8>) -> [UInt8]? {
        let codes = ["-TRYAGAIN ", "-MOVED ", "-CLUSTERDOWN ", "-LOCKED ", "-CROSSSLOT "]
        guard codes.contains(where: { reply.starts(with: $0.utf8) }) else { return nil }
        return Array("-EXECABORT Transaction discarded, so begin again with WATCH. The cause: ".utf8)
            + reply.dropFirst()
    }
    static let manyWatchedKeys: String =
        "-ERR a connection may watch \(KeyValueWatches.keysMaximum) keys, and this WATCH makes it more: send UNWATCH, and watch fewer keys\r\n"
    static let readMode: StaticString = "-ERR READMODE takes LOCAL or LINEARIZABLE\r\n"

    static func tooManyCopies(others: Int, most: Int) -> String {
        "-ERR WAIT for \(others) other replicas was asked for; this cluster has \(most)\r\n"
    }

    static func wrongArity(_ name: String) -> String { "-ERR wrong number of arguments for '\(name)' command\r\n" }

    static func invalid(_ text: String) -> String { "-ERR Protocol error: \(text)\r\n" }

    static func oversize(limitBytes: Int) -> String {
        "-ERR command exceeds the limit of \(limitBytes) bytes: \(setting)\r\n"
    }
    static func largeTransaction(limitBytes: Int) -> String {
        "-ERR transaction exceeds the limit of \(limitBytes) bytes: \(setting)\r\n"
    }
    private static let setting = "maximumCommandBytes in the cluster file sets that"
    static let noReplyRoom: StaticString =
        "-REPLYDROPPED the command was executed, and its reply found no room, since a value grew while many reads of it were in flight: read it again\r\n"
    static let crowded: StaticString =
        "-TRYAGAIN the large commands of other clients fill this replica's buffers; the command was not executed\r\n"
    static let longLocalCommand: StaticString =
        "-ERR the arguments of this command exceed its limit of 65536 bytes; only commands on keys, PING and ECHO take more\r\n"

    static func invalidTime(_ command: String) -> String { "-ERR invalid expire time in '\(command)' command\r\n" }
    static func unsupportedOption(_ option: UnsafeRawBufferPointer) -> [UInt8] {
        Array("-ERR Unsupported option ".utf8) + clean(option, 128) + [13, 10]
    }
    static func invalidLibrary(_ name: String) -> [UInt8] {
        Array(
            "-ERR \(name.filter { $0.isLetter || $0 == "-" }) cannot contain spaces, newlines or special characters.\r\n"
                .utf8)
    }
    static func unknownClientType(_ name: String) -> [UInt8] {
        let name = Array(name.utf8).withUnsafeBytes { clean($0, 128) }
        return Array("-ERR Unknown client type '".utf8) + name + Array("'\r\n".utf8)
    }

    /// Redis quotes the name and the first arguments, up to 128 bytes, with line ends as blanks.
    static func unknownCommand(_ arguments: borrowing RespArguments) -> [UInt8] {
        var text =
            Array("-ERR unknown command '".utf8) + clean(arguments[0], 128)
            + Array("', with args beginning with: ".utf8)
        var quoted: [UInt8] = []
        var index = 1
        while index < arguments.count, quoted.count < 128 {
            quoted += [39] + clean(arguments[index], 128 - quoted.count) + [39, 32]
            index += 1
        }
        text += quoted
        return text + [13, 10]
    }

    static func unknownSubcommand(_ command: String, _ name: UnsafeRawBufferPointer) -> [UInt8] {
        Array("-ERR unknown subcommand '".utf8) + clean(name, 128) + Array("'. Try \(command) HELP.\r\n".utf8)
    }

    /// At most `limit` bytes, up to the first zero, without line ends: what C's formats leave.
    private static func clean(_ bytes: UnsafeRawBufferPointer, _ limit: Int) -> [UInt8] {
        bytes.prefix(limit).prefix { $0 != 0 }.map { $0 == 13 || $0 == 10 ? 32 : $0 }
    }
}
