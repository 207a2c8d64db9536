// The typed service of docs/coding/test-kit.md.
import Trireme

struct Bank: TimedService {
    enum Command {
        case deposit(account: Int, amount: Int)
        /// Takes the amount, and gives it back after a minute.
        case reserve(account: Int, amount: Int)
    }
    enum Event: Equatable { case released(account: Int, amount: Int) }
    struct Reservation { var account, amount: Int }

    var balances: [Int: Int] = [:]
    var reservations: [UInt64: Reservation] = [:]
    var nextReservation: UInt64 = 0

    mutating func execute(_ command: Command, in context: inout Context) -> Bool {
        switch command {
        case .deposit(let account, let amount): balances[account, default: 0] += amount
        case .reserve(let account, let amount):
            guard balances[account, default: 0] >= amount else { return false }
            balances[account, default: 0] -= amount
            reservations[nextReservation] = Reservation(account: account, amount: amount)
            context.schedule(nextReservation, after: .seconds(60))
            nextReservation += 1
        }
        return true
    }
    mutating func fire(_ timer: UInt64, in context: inout Context) {
        guard let reservation = reservations.removeValue(forKey: timer) else { return }
        balances[reservation.account, default: 0] += reservation.amount
        context.emit(.released(account: reservation.account, amount: reservation.amount))
    }
    func answer(_ account: Int) -> Int { balances[account, default: 0] }
}
