// The ledger as a program: try `swift run ledger cluster --data /var/tmp/ledger -- --watch 7`.
import TriremeProgram

@main struct Main: ServiceProgram {
    @Option(help: "An account whose balance is logged once a second.") var watch: Int?

    static func make() -> Ledger { Ledger() }

    func run(in process: ServiceProcess<Ledger>) async throws {
        guard let watch else { return }
        let replica = try process.replica
        while true {
            // A query fails while the cluster has no quorum, and that should not end the process.
            if let balance = try? await replica.query(watch) { process.logger.notice("account \(watch): \(balance)") }
            try await Task.sleep(for: .seconds(1))
        }
    }
}

extension Ledger {
    func publish(to gauges: inout ServiceGauges) { gauges.set("accounts", to: balances.count) }
}
