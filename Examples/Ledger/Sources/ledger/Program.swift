// The ledger as a program: try `swift run ledger cluster --data /var/tmp/ledger -- --warns`.
import TriremeProgram

@main struct Main: ServiceProgram {
    @Flag(help: "Log each account that is overdrawn.") var warns: Bool = false

    static func make() -> Ledger { Ledger() }

    func run(in process: ServiceProcess<Ledger>) async throws {
        guard warns else { return }
        for try await event in try process.replica.events(after: nil).starting(at: .newest) {
            process.logger.warning("\(event.value)")
        }
    }
}

extension Ledger {
    func publish(to gauges: inout ServiceGauges) { gauges.set("accounts", to: balances.count) }
}
