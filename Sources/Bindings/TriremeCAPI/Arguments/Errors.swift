// How an error reaches C: as a stable number, and as a sentence in the caller's struct.
import CTriremeAPI
import Glibc
import Trireme

/// A `trireme_error`, of whatever size its owner says.
public typealias ErrorPointer = UnsafeMutableRawPointer?

/// In the order of their numbers in trireme.h, from 1 on.
private let codeNames: [StaticString] = [
    "invalidArgument", "invalidConfiguration", "dataDirectory", "locked", "wrongCluster", "damagedLog", "diskFull",
    "storage", "network", "unsupportedMachine", "unsupportedVersion", "stateMachine", "unavailable", "overloaded",
    "commandTooLarge", "unattainableDurability", "stopped", "notSubmitted", "outcomeUnknown", "expired", "sessionEnded",
    "tooManySessions", "replyDropped", "numberRetired", "trimmed", "internal", "unauthenticated", "notPermitted",
    "conflict",
]
private let codeNumbers: [String: Int32] = Dictionary(
    uniqueKeysWithValues: codeNames.enumerated().map { ($1.description, Int32($0 + 1)) })

/// The messages name the calls of the Swift library. Longer phrases come before their parts.
private let phrases: [(swift: String, c: String)] = [
    ("without format: and joins:", "without TRIREME_FORMAT and TRIREME_JOIN"),
    ("format: true", "TRIREME_FORMAT"), ("joins: true", "TRIREME_JOIN"), ("force: true", "force"),
    ("Replica.addMember", "trireme_change_members"), ("Replica.setRole", "trireme_change_members"),
    ("Replica.setQuorums", "trireme_change_members"),
    ("Replica.move(_:to:)", "trireme_change_members"),
    ("Replica.readmit()", "trireme_readmit"),
    ("Replica.reloadKeys()", "trireme_reload_keys"),
    ("reloadKeys: ", ""),
    ("the task was cancelled or its time was up", "the time was up"), ("the task was cancelled", "the time was up"),
    ("call Replica.verifyBackup(at:stateMachine:), or ", ""),
    ("with a ShardHost", "with trireme_open_host"),
    ("pollsLogDevice", "pollLogDevice"),
    ("readmission is manual", "readmit is manual"),
    ("Replica.members", "trireme_get_members"), ("Replica.configurationInForce", "trireme_get_configuration"),
    ("Replica.resync(from:)", "trireme_resync"), ("Replica.resync()", "trireme_resync"),
    ("the parameter from:", "the argument from"), ("Replica.restore", "trireme_restore"),
    ("Replica.recover with beforeSlot:", "trireme_recover with before_slot"), ("Replica.recover", "trireme_recover"),
    ("Replica.backup(to:allowStale: true)", "trireme_backup with TRIREME_ALLOW_STALE"),
    ("Replica.backup(to:)", "trireme_backup"), ("allowStale: true", "TRIREME_ALLOW_STALE"),
    ("with keyFile:", "with key_file"), ("without keyFile:", "without key_file"),
    (
        "implement answer(queries:replies:), and answer(queries:from:replies:) for reads of several partitions",
        "check the query, and the replica's log"
    ),
    ("serveAdmin: ", ""), ("on: \"", "\""), ("ReplicaAdmin.reload()", "trireme_reload_access"),
    ("Replica.hold", "trireme_set_hold"), ("atMostBytes", "bound_bytes"), ("oldestUnanswered", "oldest_unanswered"),
    (", or take the numbers from SessionNumbers", ""), ("silenceTimeout", "silence_timeout_ms"),
    ("or start a Replica", "or call trireme_open"), ("renewsSession is off", "TRIREME_ONE_SESSION is set"),
    ("tls.certificate and tls.privateKey belong", "tls_certificate and tls_private_key belong"),
    ("Configuration.feeds.eventBytes", "event_bytes"), ("Configuration.feeds.commandBytes", "command_bytes"),
    ("Configuration.feeds.holdBytes", "hold_bytes"), ("Configuration.sessions.maximum", "maximum_sessions"),
    ("Configuration.sessions.replyBytes or keptMebibytes", "session_reply_bytes or session_kept_mebibytes"),
    ("Configuration.", "the cluster file's "),
]

/// An agent gets errors on the reactor's thread, and `replacing` takes a hundred times as long as `strstr` to find nothing.
func wordedForC(_ text: String) -> String {
    phrases.reduce(text) { strstr($0, $1.swift) == nil ? $0 : $0.replacing($1.swift, with: $1.c) }
}

extension TriremeError {
    var number: Int32 { codeNumbers[code.description] ?? Int32(TRIREME_INTERNAL) }
    /// Back-pressure is frequent, and its sentences need no change.
    var sentence: String { code == .overloaded ? message : wordedForC(message) }

    package static func argument(_ message: String) -> TriremeError { TriremeError(.invalidArgument, message) }

    /// Fills as much of the caller's struct as there is, and returns the code.
    @inline(never)
    func report(to target: ErrorPointer) -> Int32 {
        guard let target else { return number }
        let size = min(Int(target.loadUnaligned(as: UInt32.self)), MemoryLayout<trireme_error>.size)
        if size >= 8 { target.storeBytes(of: number, toByteOffset: 4, as: Int32.self) }
        if size > 8 { store(sentence, in: UnsafeMutableRawBufferPointer(start: target + 8, count: size - 8)) }
        return number
    }
}

/// The body of a function of trireme.h.
@inline(__always)
package func reporting(to target: ErrorPointer, _ body: () throws(TriremeError) -> Void) -> Int32 {
    do {
        try body()
        return 0
    } catch {
        return error.report(to: target)
    }
}

@_cdecl("trireme_code_name")
public func codeName(_ code: Int32) -> UnsafePointer<CChar> {
    let name: StaticString =
        code == 0 ? "ok" : (1...codeNames.count).contains(Int(code)) ? codeNames[Int(code) - 1] : "unknown"
    return UnsafeRawPointer(name.utf8Start).assumingMemoryBound(to: CChar.self)
}
