// A typed service with millions of payments, and a load that changes them at random: for `trireme bench-snapshot --entries`.
import CTrireme
import Trireme
import TriremeBench

/// What a ledger keeps its payments in.
package enum LedgerCollection: String, CaseIterable, Sendable {
    case hashed, sorted, dictionary
}

private struct Payment: BitwiseCopyable {
    var payer: UInt32
    var payee: UInt32
    var cents: Int64
    var time: UInt64
}

private struct Booking: BitwiseCopyable {
    static var accounts: Int { 1_024 }

    var id: UInt64
    var payer: UInt32
    var payee: UInt32
    var cents: Int64
}

private protocol Payments: Sendable {
    init()
    mutating func updateValue(_ payment: Payment, forKey id: UInt64) -> Payment?
}
extension Dictionary: Payments where Key == UInt64, Value == Payment {}
extension LargeTable: Payments where Key == UInt64, Value == Payment {}

/// A second booking with a payment's id corrects that payment.
private protocol Ledger: ReplicatedService where Command == Booking, Reply == Int64 {
    associatedtype Table: Payments
    init()
    var balances: [Int64] { get set }
    var payments: Table { get set }
}
// A generic service would not be compiled for its table.
private struct HashedLedger: Ledger {
    var balances: [Int64] = Array(repeating: 0, count: Booking.accounts)
    var payments: LargeDictionary<UInt64, Payment> = [:]
}
private struct SortedLedger: Ledger {
    var balances: [Int64] = Array(repeating: 0, count: Booking.accounts)
    var payments: LargeSortedDictionary<UInt64, Payment> = [:]
}
private struct PlainLedger: Ledger {
    var balances: [Int64] = Array(repeating: 0, count: Booking.accounts)
    var payments: [UInt64: Payment] = [:]
}

extension Ledger {
    mutating func execute(_ booking: Booking, in context: inout ServiceContext<Self>) -> Int64 {
        let payment = Payment(payer: booking.payer, payee: booking.payee, cents: booking.cents, time: context.now)
        if let former = payments.updateValue(payment, forKey: booking.id) { move(-former.cents, as: former) }
        move(payment.cents, as: payment)
        return balances[Int(payment.payer) % Booking.accounts]
    }
    private mutating func move(_ cents: Int64, as payment: Payment) {
        balances[Int(payment.payer) % Booking.accounts] &-= cents
        balances[Int(payment.payee) % Booking.accounts] &+= cents
    }
}

private final class BookingSource: LoadSource {
    private let payments: UInt64
    /// Ids that are booked in turn before any other command.
    @exclusivity(unchecked) private var filling: Range<UInt64>
    @exclusivity(unchecked) private var random: UInt64

    init(lane: Int, payments: UInt64, filling: Range<UInt64>) {
        (self.payments, self.filling, random) = (payments, filling, 88_172_645_463_325_252 &* UInt64(lane + 1))
    }

    var stride: Int { MemoryLayout<Booking>.size }
    func count(fitting bytes: Int) -> Int { bytes / stride }

    func fill(_ target: UnsafeMutableRawPointer, count: Int) -> Int {
        for index in 0..<count {
            random ^= random << 13
            random ^= random >> 7
            random ^= random << 17
            let booking = Booking(
                id: filling.popFirst() ?? random % payments, payer: UInt32(random >> 32 & 1_023),
                payee: UInt32(random >> 42 & 1_023), cents: Int64(random >> 52))
            target.storeBytes(of: booking, toByteOffset: index * stride, as: Booking.self)
        }
        return count * stride
    }
}

extension LedgerCollection {
    package func service(isInOneStep: Bool) -> StateService {
        switch self {
        case .hashed: Self.service(HashedLedger.self, isInOneStep)
        case .sorted: Self.service(SortedLedger.self, isInOneStep)
        case .dictionary: Self.service(PlainLedger.self, isInOneStep)
        }
    }

    private static func service<Service: Ledger>(_: Service.Type, _ isInOneStep: Bool) -> StateService {
        var service = StateService(
            keyBytes: 8 + MemoryLayout<Payment>.size, worksBeside: !isInOneStep,
            machine: {
                do { return try ServiceMachine(Service()) } catch { preconditionFailure("\(error)") }
            }, source: { lane, payments, _, filling in BookingSource(lane: lane, payments: payments, filling: filling) }
        )
        service.residentBytes = { payments in
            let before = trm_resident_bytes()
            var table = Service.Table()
            for id in 0..<payments { _ = table.updateValue(Payment(payer: 0, payee: 0, cents: 0, time: 0), forKey: id) }
            return withExtendedLifetime(table) { trm_resident_bytes() - before }
        }
        return service
    }
}
