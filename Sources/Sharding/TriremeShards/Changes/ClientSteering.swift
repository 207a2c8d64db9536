// Keeps a host's clients away from a replica that is arriving or about to go, so that they notice neither (PROTOCOL §22). Any thread.
import CTrireme
import Synchronization
import TriremeRuntime

/// While it is on, the host's clients of one shard use other hosts' replicas.
package final class Detour: Sendable {
    fileprivate let flag: Atomic<Bool> = Atomic(false)
    package var isOn: Bool { flag.load(ordering: .relaxed) }
}

/// It stores nothing. The directory says which replicas are arriving, and the host that removes a member asks just before.
package final class ClientSteering: Sendable {
    /// What a host has beside the library's own clients.
    package struct FrontEnd: Sendable {
        let divert: @Sendable (_ shard: Int, Bool) -> Void
        let isBusy: @Sendable (_ shard: Int) async -> Bool
        package init(divert: @escaping @Sendable (Int, Bool) -> Void, isBusy: @escaping @Sendable (Int) async -> Bool) {
            (self.divert, self.isBusy) = (divert, isBusy)
        }
    }
    /// Other releases read it.
    private struct Request {
        let shard: Int
        let leaves: Bool
    }
    private struct Order {
        let leaves: Bool
        let since: ContinuousClock.Instant = .now
        var askedAt: ContinuousClock.Instant = .now
        var isDone: Bool
    }
    private struct State {
        var orders: [Int: Order] = [:]
        /// By the directory: the shards that are arriving here, or were removed.
        var unfit: Set<Int> = []
        var frontEnd: FrontEnd?
    }
    private static let requests: Wire<Request> = TransactionCoding.wire()
    /// The host that has asked may die before it removes the member.
    private static let orderLife: Duration = .seconds(10)
    /// For a command that waits for a lock.
    private static let frontEndTimeout: Duration = .seconds(6)
    /// Remote clients may keep the replica busy for ever. They have sessions, and repeat their commands elsewhere.
    private static let replicaTimeoutNanoseconds: UInt64 = 1_000_000_000

    private let host: Int
    private let network: HostNetwork
    private let local: ShardSupervisor
    private let state: Mutex<State> = Mutex(State())

    init(host: Int, _ network: HostNetwork, _ local: ShardSupervisor) {
        (self.host, self.network, self.local) = (host, network, local)
        network.answer(.clients) { [weak self] bytes, reply in
            guard let self, let request = try? Self.requests.decode(bytes) else { return }
            reply(take(request) ? [1] : [0])
        }
    }

    package func attach(_ frontEnd: FrontEnd) {
        state.withLock { state in
            state.frontEnd = frontEnd
            for (shard, detour) in local.detours { frontEnd.divert(shard, detour.isOn) }
        }
    }

    /// Call it before a replica starts, and a few times a second.
    func follow(_ directory: Directory?) {
        let arriving =
            directory?.records.replacements.filter { $0.arriving == host && !hasTakenOver($0, in: directory) }.map(
                \.shard) ?? []
        state.withLock { state in
            state.unfit = Set(arriving + (directory?.layout.removedShards.map(\.id) ?? []))
            state.orders = state.orders.filter {
                local[$0] != nil && (.now < $1.askedAt + Self.orderLife || isBeingRemoved($0))
            }
            apply(state)
        }
    }

    private func isBeingRemoved(_ shard: Int) -> Bool {
        (local.replicas[shard]?.host.board.report).map { $0.members[$0.me].nextRole == .vacant } == true
    }
    /// The directory may have no quorum to record that, and the shard no other replica.
    private func hasTakenOver(_ work: Directory.Replacement, in directory: Directory?) -> Bool {
        guard let report = local.replicas[work.shard]?.host.board.report, report.readiness == .ready,
            let former = directory?.layout.shard(work.shard)?.seat(of: work.leaving)
        else { return false }
        return !report.ids.contains(former.id)
    }

    /// Has one host take a shard's clients, and then another one let them go. Returns whether the second one's member may be removed.
    func pass(clientsOf shard: Int, from losing: Int, to staying: Int) async -> Bool {
        var answer: [UInt8]?
        for (host, leaves) in [(staying, false), (losing, true)] {
            let request = Self.requests.encode(Request(shard: shard, leaves: leaves))
            answer = await network.ask(all: [host], .clients, request, timeout: .seconds(3))[host]
        }
        return answer != [0]
    }

    private func take(_ request: Request) -> Bool {
        state.withLock { state in
            guard local[request.shard] != nil else { return true }
            if state.orders[request.shard]?.leaves != request.leaves {
                let order = Order(leaves: request.leaves, isDone: !request.leaves)
                state.orders[request.shard] = order
                apply(state)
                if request.leaves { Task { await awaitReplies(of: request.shard, since: order.since) } }
            }
            state.orders[request.shard]?.askedAt = .now
            return state.orders[request.shard]?.isDone == true
        }
    }

    private func apply(_ state: State) {
        for shard in state.unfit.union(state.orders.keys).union(local.detours.keys) {
            let isOn = state.orders[shard]?.leaves ?? state.unfit.contains(shard)
            if local.detour(of: shard).flag.exchange(isOn, ordering: .relaxed) != isOn {
                state.frontEnd?.divert(shard, isOn)
            }
        }
    }

    private func awaitReplies(of shard: Int, since: ContinuousClock.Instant) async {
        let frontEnd = state.withLock { $0.frontEnd }
        // A client may have chosen the replica just before, and other hosts recommend it for a moment longer.
        repeat {
            try? await Task.sleep(for: .milliseconds(200))
        } while await frontEnd?.isBusy(shard) == true && .now < since + Self.frontEndTimeout
        await local.replicas[shard]?.host.awaitIdle(by: trm_monotonic_nanoseconds() + Self.replicaTimeoutNanoseconds)
        state.withLock { if $0.orders[shard]?.since == since { $0.orders[shard]?.isDone = true } }
    }
}
