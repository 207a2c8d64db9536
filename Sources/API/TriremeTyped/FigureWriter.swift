// Posts what one partition of a service has counted, and its gauges. The thread that executes the partition.
import TriremeConfiguration
import TriremeRequests
import TriremeSchema

struct FigureWriter {
    /// The next call of `publish` waits so many times as long as the last one took.
    private static let timeShare: UInt64 = 100

    let board: ServiceFigures.Board = ServiceFigures.Board()
    private var gauges: [String: Double] = [:]
    private var gaugesDueAt: UInt64 = 0
    private var hasWarned: Bool = false

    /// - Parameter service: `nil` while it has only a part of a snapshot. The gauges then stay as they were.
    mutating func post(
        _ service: (some ReplicatedService)?, _ tally: CommandTally, pendingTimers: Int, warn: (String) -> Void
    ) {
        if let service, case let since = monotonicNanoseconds(), since >= gaugesDueAt {
            var taken = ServiceGauges()
            service.publish(to: &taken)
            (gauges, gaugesDueAt) = (taken.values, since + (monotonicNanoseconds() - since) * Self.timeShare)
            if let name = taken.leftOut, !exchange(&hasWarned, with: true) {
                warn(
                    "gauges: \"\(String(name.unicodeScalars.prefix(100)).printable)\" is left out, since a service may have \(ServiceGauges.countMaximum) gauges "
                        + "with names of up to \(ServiceGauges.nameBytesMaximum) bytes: publish fewer, or use a query")
            }
        }
        var figures = ServiceFigures()
        (figures.gauges, figures.cases, figures.pendingTimers) = (gauges, tally.cases, pendingTimers)
        board.post(figures)
    }
}
