// The time that the state machine sees, held against the true time and against the level in force (PROTOCOL §5, time).
import TriremeCore

package final class TimeCheck {
    /// Right clocks differ a little, and readings are delayed.
    private static let tolerance: UInt64 = 1_500_000
    private static let epoch: UInt64 = 1_800_000_000_000_000

    private let referee: Referee
    private let step: UInt64
    /// Whether all clocks but one are right, so that the time has to be right, too.
    private let knowsTruth: Bool
    /// How far the true time is ahead of the run's own from each moment on, in microseconds.
    private var leaps: [(at: UInt64, total: UInt64)] = [(0, 0)]
    private var checkedItems = 0
    private var checkedCommands = 0
    /// Two clocks of a new cluster that disagree have nothing to go by, so its time may be too early at first.
    private var wasOnTime = false
    /// For how long one machine's clocks have stood still, in microseconds. Its replica cannot notice that, so its stamps may be so much too early.
    private var lostTime: UInt64 = 0

    package init(referee: Referee, step: UInt64, knowsTruth: Bool) {
        self.referee = referee
        self.step = step
        self.knowsTruth = knowsTruth
    }

    /// Microseconds since 1970 at a moment of the run.
    package func truth(at moment: UInt64) -> UInt64 {
        Self.epoch + moment / 1_000 + (leaps.last { $0.at <= moment }?.total ?? 0)
    }
    /// So much time passes while no replica runs.
    func leap(by microseconds: UInt64, at moment: UInt64) {
        leaps.append((moment, leaps[leaps.count - 1].total + microseconds))
    }

    func allowLag(of microseconds: UInt64) { lostTime += microseconds }

    /// Looks at what was executed since the last call. Its slots are known as decided.
    package func check(_ ledger: Ledger, _ entries: DecidedEntries, now: UInt64) {
        while checkedItems < ledger.items.count {
            let item = ledger.items[checkedItems]
            if checkedItems > 0, entries.cut(item.slot).versions.level < Versions.clockLevel {
                let last = ledger.items[checkedItems - 1]
                let (slots, rise) = (
                    item.slot - min(item.slot, last.slot), item.timestamp - min(item.timestamp, last.timestamp)
                )
                referee.demand(
                    rise <= slots * step, "time leaps by \(rise) µs within \(slots) slots, at \(Ledger.describe(item))")
            }
            checkedItems += 1
            if knowsTruth { checkTruth(item, ledger.commands, now: now) }
        }
    }

    private func checkTruth(_ item: Ledger.Item, _ book: CommandBook, now: UInt64) {
        referee.demand(
            item.timestamp <= truth(at: now) + Self.tolerance,
            "\(Ledger.describe(item)) sees a time \((item.timestamp - truth(at: now)) / 1_000) ms in the future")
        while checkedCommands < book.order.count, book.order[checkedCommands].slot <= item.slot {
            let submitted = truth(at: book.commands[Int(book.order[checkedCommands].command)].submittedAt)
            let isOnTime = item.timestamp + Self.tolerance + lostTime >= submitted
            referee.demand(
                isOnTime || !wasOnTime,
                "\(Ledger.describe(item)) sees a time \((submitted - item.timestamp) / 1_000) ms before a command of it was submitted"
            )
            wasOnTime = wasOnTime || isOnTime
            checkedCommands += 1
        }
    }
}
