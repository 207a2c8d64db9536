// Times as clients give them: EX and PX from now on, EXAT and PXAT since 1970.
import TriremeKeyValue

struct RespTime {
    /// So far in the future that a span from now on still has a number.
    static let latest = Int64.max - 1 << 48

    /// `nil` where that is no number. Too large ones are ``latest``.
    let milliseconds: Int64?
    let isAbsolute: Bool

    init(_ option: UInt64, _ number: UnsafeRawBufferPointer) {
        isAbsolute = option == RespOption.exat || option == RespOption.pxat
        let isSeconds = option == RespOption.ex || option == RespOption.exat
        milliseconds = parseInteger(number).map { number in
            let (milliseconds, overflow) = number.multipliedReportingOverflow(by: isSeconds ? 1_000 : 1)
            return overflow ? (number < 0 ? -1 : Self.latest) : milliseconds
        }
    }
    /// `nil`: there is no such option.
    init?(known option: UInt64, _ number: UnsafeRawBufferPointer) {
        guard [RespOption.ex, RespOption.px, RespOption.exat, RespOption.pxat].contains(option) else { return nil }
        self.init(option, number)
    }
}
