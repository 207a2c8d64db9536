// What a client of the raw layer gets for a tag.
import TriremeConfiguration

/// What became of a command or a read.
public enum RawOutcome {
    /// It was executed. The reply's memory is valid only during the call.
    case reply(UnsafeRawBufferPointer)
    /// It was not executed and will not be. The error says why. With a session this speaks of one copy; only `expired` speaks of all.
    case refused(TriremeError)
    /// It may have been executed, and there is no reply. With `replyDropped` it was.
    case unknown(TriremeError)
}

extension TriremeError {
    package static func notWhole(bytes: Int, each length: Int) -> TriremeError {
        TriremeError(
            .invalidArgument,
            "\(bytes) bytes were submitted as commands of \(length) bytes each; whole commands of at least 1 byte are needed"
        )
    }
    package static func earlierCopyUnknown(_ cause: TriremeError) -> TriremeError {
        TriremeError(
            .outcomeUnknown,
            "an earlier copy of the command may have been executed, and the retry has failed: \(cause)", cause: cause)
    }
}
