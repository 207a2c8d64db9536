// One seed of `trireme simulate --registers`: calls on a few registers through crashes, lost disks, lost messages and changes of keepers.
import TriremeConfiguration
import TriremeRegisters

/// A register holds a random number, and 0 stands for none. So ``LinearizabilitySearch`` can judge what the callers were told.
package final class RegisterRun {
    private static let hostCount: Int = 6
    private static let callsOfName: Int = 60
    private static let duration: UInt64 = 8_000_000

    private let world: RegisterWorld
    private var calls: [[LinearizabilitySearch.Call]] = [[], [], []]
    /// By name: each register that a caller was told, and when its call began and ended.
    private var sightings: [[(register: Register, span: ClosedRange<UInt64>)]] = [[], [], []]
    package private(set) var violation: String?
    package var answeredCalls: Int { calls.joined().count { $0.answer != nil } }
    package var finishedSweeps: Int { world.finishedSweeps }

    package init(seed: UInt64) {
        let trips = (0..<Self.hostCount).map { a in
            (0..<Self.hostCount).map { b in a == b ? 0 : 500 + mixed(seed, UInt64(a * 8 + b)) % 60_000 }
        }
        world = RegisterWorld(seed: seed, roundTrips: trips, keepers: seed % 2 == 0 ? [0, 1, 2] : [0, 1, 2, 3, 4])
        world.faultsPerMillion = world.random.pick([0, 50_000, 300_000])
        for name in calls.indices {
            // Calls come in bursts, so that they meet.
            let bursts = (0..<8).map { _ in world.random.below(Self.duration) }
            for _ in 0..<Self.callsOfName {
                world.after(world.random.pick(bursts) + world.random.below(400_000)) { [unowned self] in
                    call(name, at: world.random.between(0, Self.hostCount - 1), timeout: world.random.tailed(700_000))
                }
            }
        }
        for _ in 0..<world.random.pick([10, 60]) {
            world.after(world.random.below(Self.duration)) { [unowned self] in strike() }
        }
        world.run(for: Self.duration + 1_000_000)
        world.faultsPerMillion = 0
        for host in 0..<Self.hostCount { world.start(host) }
        world.run(for: 30_000_000)
        for name in calls.indices { call(name, at: name, timeout: 3_000_000) }
        world.run(for: 3_000_000)
        for name in calls.indices { check(name) }
    }

    private func strike() {
        let host = world.random.between(0, Self.hostCount - 1)
        switch world.random.below(5) {
        case 0, 1:
            let (present, next) = (world.keepers.present, world.keepers.next)
            let mayLoseDisk = (present + next).allSatisfy(world.isWhole)
            world.crash(host, losingDisk: mayLoseDisk && world.random.chance(300_000))
            world.after(world.random.tailed(200_000)) { [unowned self] in
                world.start(host, clockAhead: world.random.pick([0, 0, 3_000_000]))
            }
        case 2: world.sweep(to: nil, by: host)
        default:
            let order = (0..<Self.hostCount).map { (world.random.next(), $0) }.sorted { $0 < $1 }.map(\.1)
            world.sweep(to: Array(order.prefix(world.random.pick([3, 5]))), by: host)
        }
    }

    private func call(_ name: Int, at host: Int, timeout: UInt64) {
        guard let proposer = world.proposer(at: host) else { return }
        let (number, began, operand) = (calls[name].count, world.now, world.random.next() >> 16)
        let known = world.random.chance(700_000) ? sightings[name].last?.register : nil
        let operation: Registers.Operation = world.random.pick([
            .read, .read, .add(operand), .compare(Self.number(known), set: operand),
            .compare(Self.number(known), set: 0),
        ])
        calls[name].append(.init(operation, submitted: began, answer: nil))
        let done: RegisterProposer.Done = { [unowned self] result in
            switch result {
            case .success(let outcome):
                var output = Self.number(outcome.register)
                if case .compare(let expected, _) = operation, outcome.isApplied { output = expected }
                calls[name][number].answer = (world.now, output)
                if let register = outcome.register { sightings[name].append((register, began...world.now)) }
            // Only an unknown outcome may have had an effect.
            case .failure(let error): if error.code != .outcomeUnknown { calls[name][number].operation = .read }
            }
        }
        func edit(_ found: Register?) -> Register.Edit {
            if case .compare = operation, found?.token != known?.token { return .keep }
            let value = Registers.apply(operation, to: Self.number(found)).value
            return value == 0 ? .delete : .set(withUnsafeBytes(of: value, Array.init))
        }
        if operation == .read {
            proposer.read([UInt8(name)], timeout: timeout, done: done)
        } else {
            proposer.change([UInt8(name)], timeout: timeout, edit: edit, done: done)
        }
    }

    private static func number(_ register: Register?) -> UInt64 {
        register?.value.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) } ?? 0
    }

    private func check(_ name: Int) {
        if calls[name].last?.answer == nil {
            violation = "register \(name) does not answer after the faults have ended"
        }
        let told = calls[name].filter { $0.operation != .read || $0.answer != nil }
        if case let verdict = LinearizabilitySearch.search(told, steps: 5_000_000), verdict != .linearizable {
            violation = "the search finds no order for the calls on register \(name) (\(verdict))"
        }
        for (early, span) in sightings[name] {
            for (late, later) in sightings[name] where span.upperBound < later.lowerBound && early != late {
                if early.token >= late.token {
                    violation = "the token of register \(name) goes from \(early.token) to \(late.token)"
                }
            }
        }
    }
}
