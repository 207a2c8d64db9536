// A simulated replica's monotonic clock: the kernel's, through the rule that real processes use against a step back.
import CTrireme

struct SteadyClock {
    private var shift: UInt64 = 0
    private var last: UInt64 = 0

    mutating func read(kernel: UInt64) -> UInt64 {
        shift = trm_clock_shift(shift, kernel, last)
        last = max(last, kernel + shift)
        return last
    }
    /// What the kernel's clock shows when this one reaches `time`; `nil` if it has.
    func kernelTime(showing time: UInt64) -> UInt64? { time > last ? time - shift : nil }
}
