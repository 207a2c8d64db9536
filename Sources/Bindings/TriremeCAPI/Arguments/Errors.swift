// How an error reaches C: as a stable number, and as a sentence in the caller's struct.
import CTriremeAPI
import Trireme
import TriremeCore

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

extension TriremeError {
    var number: Int32 { codeNumbers[code.description] ?? Int32(TRIREME_INTERNAL) }
    var messageForC: String { sentence.worded(.c).text }

    package static func argument(_ message: String) -> TriremeError { TriremeError(.invalidArgument, message) }

    /// Fills as much of the caller's struct as there is, and returns the code.
    @inline(never)
    func report(to target: ErrorPointer) -> Int32 {
        guard let target else { return number }
        let size = min(Int(target.loadUnaligned(as: UInt32.self)), MemoryLayout<trireme_error>.size)
        if size >= 8 { target.storeBytes(of: number, toByteOffset: 4, as: Int32.self) }
        if size > 8 { store(messageForC, in: UnsafeMutableRawBufferPointer(start: target + 8, count: size - 8)) }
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
