// Measures the ledger beside the same service without tables: "ledger-bench [ACCOUNTS [TRANSFERS]]".
import Foundation
import Trireme

/// Opens the accounts, and returns what the transfers between random ones have cost.
func load<Service>(_ trial: Trial<Service>, accounts: Int, transfers: Int) async throws -> Cost {
    for _ in 0..<3 { try await trial.startReplica(format: true) }
    _ = try await trial.submit(count: accounts) { .open(id: UInt128($0), currency: 978, overdraft: 1 << 50) }
    return try await trial.submit(count: transfers) { number in
        let dice = (UInt64(number + 1) &* 0x9E37_79B9_7F4A_7C15).byteSwapped &* 0xD6E8_FEB8_6659_FD93
        let payer = Int(dice >> 32) % accounts
        let payee = (payer + 1 + Int(dice & 0xFFFF_FFFF) % (accounts - 1)) % accounts
        return .book(
            id: UInt128(number),
            Transfer(payer: UInt128(payer), payee: UInt128(payee), amount: UInt128(1 + dice % 1_000), currency: 978))
    }
}

func measure(accounts: Int, transfers: Int) async throws {
    func show(_ name: String, _ cost: Cost) {
        let (rate, nanoseconds) = (Double(transfers) / cost.wall, 1e9 * cost.cpu / Double(transfers))
        print("\(name): \(Int(rate)) transfers/s, \(Int(nanoseconds)) ns of CPU time each")
    }
    let control = try await load(Trial(Control()), accounts: accounts, transfers: transfers)
    show("without tables", control)
    let trial = Trial(Ledger())
    let ledger = try await load(trial, accounts: accounts, transfers: transfers)
    show("the ledger", ledger)
    print(String(format: "the ledger takes %.1f times the CPU time", ledger.cpu / control.cpu))
    let gigabytes = Double(trial.records) * 128 / 1e9
    for (name, cost) in [("a snapshot", try await trial.snapshot()), ("a restart", try await trial.restart())] {
        let times = String(format: "%.1f s, and %.1f s of CPU time", cost.wall / gigabytes, cost.cpu / gigabytes)
        print("\(name), for each gigabyte: \(times)")
    }
}

let numbers: [Int] = CommandLine.arguments.dropFirst().map { Int($0) ?? 0 }
guard numbers.count <= 2, numbers.allSatisfy((2...100_000_000).contains) else {
    print(
        "ledger-bench takes the numbers of accounts and of transfers, each from 2 to 100000000; both are 1000000 by default"
    )
    exit(2)
}
do {
    try await measure(accounts: numbers.first ?? 1_000_000, transfers: numbers.dropFirst().first ?? 1_000_000)
} catch {
    print("ledger-bench: \(error)")
    exit(1)
}
