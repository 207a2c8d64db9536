// Numbers and tables for people.
import TriremeConfiguration

package enum Format {
    /// An `Int` holds it. Another host may send any number.
    private static let largest: Double = 9e18

    /// With thousands apart: 11,204,512.
    package static func grouped(_ value: some BinaryInteger) -> String { value.grouped }

    /// Such as "1.5 MiB".
    package static func size(_ bytes: Int) -> String {
        let (shift, unit) = bytes >= 1 << 20 ? (20, "MiB") : (10, "KiB")
        return "\(grouped(UInt64(clamping: bytes >> shift))).\(((bytes & (1 << shift - 1)) * 10) >> shift) \(unit)"
    }
    /// Such as "1.5 MiB copied at 3.0 MiB/s".
    package static func copied(_ bytes: Int, in time: Duration) -> String {
        "\(size(bytes)) copied at \(size(Int(Double(bytes) / max(0.1, time / .seconds(1)))))/s"
    }

    package static func fixed(_ value: Double, _ places: Int) -> String {
        guard abs(value) < largest else { return "-" }
        var scale = 1.0
        for _ in 0..<places { scale *= 10 }
        let scaled = (abs(value) * scale).rounded()
        let whole = (scaled / scale).rounded(.down)
        let sign = value < 0 && scaled > 0 ? "-" : ""
        guard places > 0 else { return sign + String(Int(whole)) }
        let fraction = String(Int(scaled - whole * scale))
        return sign + String(Int(whole)) + "." + String(repeating: "0", count: max(0, places - fraction.count))
            + fraction
    }

    /// Rounds to so many decimal places.
    package static func rounded(_ value: Double, _ places: Int) -> Double {
        var scale = 1.0
        for _ in 0..<places { scale *= 10 }
        return (value * scale).rounded() / scale
    }

    /// Three significant digits: 12,300; 4.56; 0.0789.
    package static func significant(_ value: Double) -> String {
        guard abs(value) < largest else { return "-" }
        let size = abs(value)
        if size >= 100 { return grouped(Int(value.rounded())) }
        if size >= 10 { return fixed(value, 1) }
        if size >= 1 || size == 0 { return fixed(value, size == 0 ? 0 : 2) }
        return fixed(value, size >= 0.1 ? 3 : size >= 0.01 ? 4 : 6)
    }

    /// A duration in the unit that suits it: 87 µs, 2.81 ms.
    package static func duration(microseconds: Double) -> String {
        if microseconds < 1_000 { return fixed(microseconds, microseconds < 100 ? 1 : 0) + " µs" }
        if microseconds < 1_000_000 { return fixed(microseconds / 1_000, microseconds < 100_000 ? 2 : 0) + " ms" }
        return fixed(microseconds / 1_000_000, 2) + " s"
    }

    package static func padded(_ text: String, _ width: Int) -> String {
        String(repeating: " ", count: max(0, width - text.count)) + text
    }

    /// A table whose first and last columns are words, left-aligned, and the others figures.
    package static func named(_ rows: [[String]]) -> [String] {
        let figures = table(rows.map { Array($0.dropFirst().dropLast()) })
        let width = rows.map { $0.first?.count ?? 0 }.max() ?? 0
        return zip(rows, figures).map { row, figures in
            let name = row.first ?? ""
            let line = name + String(repeating: " ", count: width - name.count) + "  " + figures
            let words = row.count > 1 ? row.last ?? "" : ""
            return words.isEmpty ? line : line + "  " + words
        }
    }

    /// Columns as wide as their widest entry, right-aligned, two spaces apart.
    package static func table(_ rows: [[String]]) -> [String] {
        let columns = rows.map(\.count).max() ?? 0
        let widths = (0..<columns).map { column in
            rows.map { column < $0.count ? $0[column].count : 0 }.max() ?? 0
        }
        return rows.map { row in
            zip(row, widths).map { padded($0, $1) }.joined(separator: "  ")
        }
    }
}
