// Hosts with the real keepers and proposers of registers, under virtual time. A variable stands for the directory.
import TriremeCore
import TriremeRegisters

/// Times are microseconds.
package final class RegisterWorld {
    private struct Host {
        var identity: Keeper
        var disk: [RegisterKeeper.Record] = []
        /// `nil` while the host is down.
        var process: (keeper: RegisterKeeper, proposer: RegisterProposer)?
        var alarm: UInt64 = .max
    }
    private static let writeMicroseconds: UInt64 = 100

    package var random: CoreRandom
    /// Of a million messages so many are lost, and as many are repeated or late.
    package var faultsPerMillion: UInt32 = 0
    package private(set) var keepers: RegisterKeepers = RegisterKeepers()
    package private(set) var finishedSweeps: Int = 0
    private let roundTrips: [[UInt64]]
    private let queue: EventQueue = EventQueue()
    private var actions: [UInt32: () -> Void] = [:]
    private var actionCount: UInt32 = 0
    private var hosts: [Host]

    /// - Parameter roundTrips: between the hosts, a row for each.
    package init(seed: UInt64, roundTrips: [[UInt64]], keepers first: [Int]) {
        (random, self.roundTrips) = (CoreRandom(seed: seed), roundTrips)
        hosts = roundTrips.indices.map { Host(identity: Keeper(host: $0, number: 0)) }
        keepers.beginSweep(to: first.map { hosts[$0].identity })
        keepers.finish(highestToken: 0)
        for host in hosts.indices { start(host) }
    }
    deinit { for host in hosts { host.process?.proposer.calls.abandon() } }

    package var now: UInt64 { queue.now }
    package func proposer(at host: Int) -> RegisterProposer? { hosts[host].process?.proposer }
    package func keeper(at host: Int) -> RegisterKeeper? { hosts[host].process?.keeper }
    package func isWhole(_ keeper: Keeper) -> Bool { hosts[keeper.host].identity == keeper }

    package func after(_ delay: UInt64, _ action: @escaping () -> Void) {
        actionCount += 1
        actions[actionCount] = action
        queue.schedule(WorldEvent(.nothing, at: now + delay, index: actionCount))
    }

    package func run(for duration: UInt64) {
        var isOver = false
        after(duration) { isOver = true }
        while !isOver {
            for host in hosts.indices {
                guard let alarm = proposer(at: host)?.calls.alarm, alarm < hosts[host].alarm else { continue }
                hosts[host].alarm = alarm
                after(max(now, alarm) - now) { [unowned self] in
                    guard hosts[host].alarm == alarm else { return }
                    hosts[host].alarm = .max
                    proposer(at: host)?.calls.tick()
                }
            }
            if let event = queue.pop() { actions.removeValue(forKey: event.index)?() }
        }
    }

    package func crash(_ host: Int, losingDisk: Bool = false) {
        hosts[host].process.take()?.proposer.calls.abandon()
        if losingDisk { hosts[host] = Host(identity: Keeper(host: host, number: random.next())) }
    }

    package func start(_ host: Int, clockAhead: UInt64 = 0) {
        guard hosts[host].process == nil else { return }
        let calls = KeeperCalls(host: host, seed: random.next()) { [unowned self] in
            now
        } send: {
            [unowned self] request, targets in
            for target in targets { carry(from: host, to: target) { [unowned self] in deliver(request, to: target) } }
        }
        calls.learn(keepers)
        hosts[host].process = (
            RegisterKeeper(hosts[host].identity, records: hosts[host].disk),
            RegisterProposer(calls) { [unowned self] in now + clockAhead }
        )
    }

    /// Decides new keepers, or with `nil` goes on with the running sweep. That host sweeps, and the others hear of it late.
    package func sweep(to next: [Int]?, by host: Int) {
        if let next { decide { $0.beginSweep(to: next.map { hosts[$0].identity }) } }
        guard let proposer = proposer(at: host), !keepers.next.isEmpty else { return }
        proposer.calls.learn(keepers)
        RegisterScan(proposer) { [unowned self, epoch = keepers.epoch] result in
            guard case .success(let contents) = result, keepers.epoch == epoch else { return }
            decide { $0.finish(highestToken: contents.highestToken) }
            finishedSweeps += 1
        }.read(isSweep: true)
    }

    private func decide(_ change: (inout RegisterKeepers) -> Void) {
        change(&keepers)
        for host in hosts.indices {
            after(random.tailed(100_000)) { [unowned self, keepers] in proposer(at: host)?.calls.learn(keepers) }
        }
    }

    private func deliver(_ request: RegisterRequest, to host: Int) {
        guard let incarnation = proposer(at: host),
            let reply = hosts[host].process?.keeper.reply(to: request, now: now),
            let records = hosts[host].process?.keeper.takeRecords()
        else { return }
        after(Self.writeMicroseconds) { [unowned self] in
            guard proposer(at: host) === incarnation else { return }
            hosts[host].disk += records
            carry(from: host, to: request.sender) { [unowned self] in proposer(at: request.sender)?.calls.receive(reply)
            }
        }
    }

    private func carry(from source: Int, to target: Int, _ arrive: @escaping () -> Void) {
        let delay = roundTrips[source][target] / 2
        if !random.chance(faultsPerMillion) { after(delay, arrive) }
        if random.chance(faultsPerMillion) { after(delay + random.tailed(random.pick([20_000, 1_000_000])), arrive) }
    }
}
