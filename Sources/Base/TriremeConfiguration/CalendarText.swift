// Moments as dates and times of day.
import Glibc

/// Seconds since 1970 in UTC, in a format of `strftime`.
package func calendarText(unix seconds: Int, format: String) -> String {
    var parts: tm = tm()
    gmtime_r([seconds], &parts)
    var text: [UInt8] = [UInt8](repeating: 0, count: 64)
    let count: Int = strftime(&text, text.count, format, &parts)
    return String(decoding: text[..<count], as: UTF8.self)
}
