// A `Date`'s seconds since 2001 as a text of RFC 3339, such as 2027-01-15T08:00:00Z.
import Glibc
import TriremeConfiguration

enum DateText {
    private static let secondsFrom1970: Int = 978_307_200
    private static let format: String = "%4Y-%m-%dT%T"

    /// `nil` outside the years 1 to 9999, and where no text of nine decimals gives this very number.
    static func text(_ seconds: Double) -> String? {
        guard let whole = Int(exactly: seconds.rounded(.down)), (-63_113_904_000..<252_423_993_600).contains(whole)
        else { return nil }
        let start = calendarText(unix: whole + secondsFrom1970, format: format)
        return [0, 3, 6, 9].lazy.map { decimals in
            // The leading 1 keeps the zeros after the point.
            let scale: Double = pow(10, Double(decimals))
            let digits: String = String(Int(scale + ((seconds - Double(whole)) * scale).rounded()))
            return start + (decimals == 0 ? "" : "." + digits.dropFirst()) + "Z"
        }.first { Self.seconds($0) == seconds }
    }

    /// `nil` for a text without a time zone, and for a day or a time that does not exist.
    static func seconds(_ text: String) -> Double? {
        guard text.utf8.count <= 64,
            let match = text.uppercased().wholeMatch(
                of: /([0-9-]{10})[T ]([0-9:]{8})(\.[0-9]+)?(?:Z|([+-])([01][0-9]|2[0-3]):?([0-5][0-9]))/),
            case let numbers = (match.1.split(separator: "-") + match.2.split(separator: ":")).compactMap({ Int32($0) }),
            numbers.count == 6
        else { return nil }
        var parts = tm()
        (parts.tm_year, parts.tm_mon, parts.tm_mday) = (numbers[0] - 1900, numbers[1] - 1, numbers[2])
        (parts.tm_hour, parts.tm_min, parts.tm_sec) = (numbers[3], numbers[4], numbers[5])
        let local = timegm(&parts)
        guard calendarText(unix: local, format: format) == "\(match.1)T\(match.2)" else { return nil }
        let (hours, minutes) = (Int(match.5 ?? "") ?? 0, Int(match.6 ?? "") ?? 0)
        let offset = (match.4 == "-" ? -60 : 60) * (60 * hours + minutes)
        return Double(local - offset - secondsFrom1970) + (Double(match.3 ?? "") ?? 0)
    }
}
