// Times as the log and error messages write them.
import Glibc

/// A moment since 1970 as people write it.
public func utcText(microseconds: UInt64) -> String {
    var seconds = time_t(microseconds / 1_000_000)
    var parts = tm()
    gmtime_r(&seconds, &parts)
    func two(_ value: Int32) -> String { value < 10 ? "0\(value)" : "\(value)" }
    return
        "\(parts.tm_year + 1900)-\(two(parts.tm_mon + 1))-\(two(parts.tm_mday)) \(two(parts.tm_hour)):\(two(parts.tm_min)):"
        + "\(two(parts.tm_sec)) UTC"
}

/// In seconds, with tenths below ten.
public func durationText(nanoseconds: UInt64) -> String {
    nanoseconds < 10_000_000_000
        ? "\(nanoseconds / 100_000_000 / 10).\(nanoseconds / 100_000_000 % 10) s"
        : "\(nanoseconds / 1_000_000_000) s"
}
