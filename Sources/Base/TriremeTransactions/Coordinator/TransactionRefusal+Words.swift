// Why a shard has refused a transaction or a move, in a sentence for the caller.
import TriremeConfiguration

extension TransactionRefusal {
    /// - Returns: the error, and whether another attempt may succeed.
    package func explanation(of subject: String, at shard: Int, commands: Int = 1) -> (
        error: TriremeError, mayPass: Bool
    ) {
        let (code, reason, mayPass): (TriremeError.Code, String, Bool) =
            switch self {
            case .locked:
                (
                    .conflict,
                    "one of its keys in shard \(shard) stayed locked: try again, and check that all shards run", true
                )
            case .moved: (.conflict, "its keys have left shard \(shard) meanwhile: try again", true)
            case .paused:
                (.conflict, "a backup has paused the transactions of shard \(shard): try again when it is done", true)
            case .abandoned, .untimely:
                (.unavailable, "it did not reach shard \(shard) in time: check that shard, and try again", true)
            case .full:
                (
                    .overloaded,
                    "shard \(shard) keeps too many records of transactions: check its clocks, and that its hosts reach all shards",
                    true
                )
            case .mixedVersions:
                (
                    .unsupportedVersion,
                    "its shards have different versions of the service in force: finish the upgrade in all of them",
                    true
                )
            case .unknownCommand(let index):
                (
                    .unsupportedVersion,
                    "shard \(shard) does not know its command \(index): give every member a program that has it and its version, unless the service has retired it, or its keys break a limit",
                    false
                )
            case .unfitReply(let index):
                (
                    .commandTooLarge,
                    "the reply to command \(index) does not decode, or has more than the \(TransactionHeader.replyBytesMaximum / commands) bytes that each of \(commands) commands may have: make it smaller",
                    false
                )
            case .malformed, .declined:
                (.invalidArgument, "shard \(shard) finds other keys in it: check that it runs this service", false)
            case .immovable:
                (
                    .unsupportedVersion,
                    "shard \(shard) cannot move ranges: give all its members a program that can, such as a MovableService, and wait until its version is in force",
                    false
                )
            case .tooLarge:
                (
                    .commandTooLarge,
                    "its ranges in shard \(shard) are too large",
                    false
                )
            case .timerWithoutKeys(let timer):
                (
                    .invalidArgument,
                    "the service does not say which key timer \(timer) of shard \(shard) belongs to: let keys(ofTimer:) name it, or return [] for a timer that stays",
                    false
                )
            case .unfitContents:
                (
                    .invalidArgument,
                    "shard \(shard) cannot decode the contents, or has a timer with one of their numbers: finish an upgrade that adds to Contents, or check the service's Contents and timers",
                    false
                )
            case .early(let microseconds):
                (
                    .unavailable,
                    "the time of shard \(shard) is \(microseconds / 1_000) ms behind that of the ranges' owner: correct the clocks, and try again when it has caught up",
                    microseconds < 500_000
                )
            case .noRoom(let needed, let free):
                (
                    .overloaded,
                    "it needs \((needed + 0xFFFFF) >> 20) MiB, and the limit of shard \(shard) leaves \(free >> 20): raise storeMebibytes, or move less",
                    false
                )
            case .noMemory(let free):
                (
                    .overloaded,
                    "a host of shard \(shard) has only \(free >> 20) MiB of free memory, and the ranges would use that up: give it more, or move less",
                    false
                )
            case .outrun:
                (
                    .overloaded,
                    "its keys in shard \(shard) change faster than they can be copied: try again when they get fewer writes",
                    false
                )
            case .busy: (.conflict, "other ranges are leaving shard \(shard): try again when they have moved", true)
            case .uncleared:
                (
                    .conflict,
                    "shard \(shard) is still removing the keys that an earlier move has left there: try again", true
                )
            case .occupied:
                (
                    .invalidArgument,
                    "shard \(shard) has keys of these ranges and does not own them: remove those with the client that wrote them through its clientPort, or restore a backup of all shards from before they were written",
                    false
                )
            case .fenced:
                (
                    .invalidArgument,
                    "shard \(shard) is being removed, and takes no ranges: choose another one, or run trireme shard remove \(shard) --cancel",
                    false
                )
            case .unsortedParts:
                (
                    .invalidArgument,
                    "parts(of:from:limit:) has given numbers in shard \(shard) that do not rise from the first one on: sort them",
                    false
                )
            }
        return (TriremeError(code, "\(subject) had no effect, since \(reason)"), mayPass)
    }
}
