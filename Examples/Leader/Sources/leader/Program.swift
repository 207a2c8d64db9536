// One host that stands for leader. It logs a line whenever it learns who leads.
import TriremeProgram

/// A host needs a service for its shards. Yours would be here.
struct Idle: ShardedService {
    static func key(of command: Int) -> ShardKey { "" }
    mutating func execute(_ command: Int, in context: inout Context) -> Int { command }
}

@main struct Main: ServiceProgram {
    static func make() -> Idle { Idle() }

    func run(in process: ServiceProcess<Idle>) async throws {
        var told: Election.News?
        await Election(registers: try process.host.registers, name: "host \(process.id)").run { news in
            guard exchange(&told, with: news) != news else { return }
            switch news {
            case .leads(let token): process.logger.notice("this host leads, with the fencing token \(token)")
            case .follows(let name): process.logger.notice("\(name) leads")
            case .unknown: process.logger.notice("this host does not know who leads")
            }
        }
    }
}
