// Times as the log and error messages write them.
import TriremeConfiguration

/// A moment since 1970 as people write it.
public func utcText(microseconds: UInt64) -> String {
    calendarText(unix: Int(microseconds / 1_000_000), format: "%F %T UTC")
}

/// In seconds, with tenths below ten.
public func durationText(nanoseconds: UInt64) -> String {
    nanoseconds < 10_000_000_000
        ? "\(nanoseconds / 100_000_000 / 10).\(nanoseconds / 100_000_000 % 10) s"
        : "\(nanoseconds / 1_000_000_000) s"
}
