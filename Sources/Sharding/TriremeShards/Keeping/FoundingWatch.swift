// Keeps a host with an empty data directory from founding a shard that has run before (PROTOCOL §22). Any thread.
import Synchronization
import TriremeCore
import TriremeRuntime

/// A shard's founders ask only each other, and all of them may have lost their data. The other hosts still have the directory then.
final class FoundingWatch: Sendable {
    private struct State {
        /// The hosts that have said that they have no directory.
        var answered: Set<Int> = []
        var asked: Set<Int> = []
        /// The shards that the host had when it lost its data, as its file lists them.
        var lost: Set<Int>
    }
    private let host: Int
    private let store: DirectoryStore
    private let proposer: DirectoryProposer
    private let path: String
    private let state: Mutex<State>

    /// - Parameter lost: from ``lostShards(in:)``.
    init(in dataDirectory: String, host: Int, lost: Set<Int>, _ store: DirectoryStore, _ proposer: DirectoryProposer) {
        (self.host, self.store, self.proposer, path) = (host, store, proposer, Self.path(in: dataDirectory))
        state = Mutex(State(lost: lost))
    }

    private static func path(in dataDirectory: String) -> String { dataDirectory + "/lost-shards" }

    /// What ``storeLoss(by:)`` has written.
    static func lostShards(in dataDirectory: String) throws(TriremeError) -> Set<Int> {
        let text: String = try SmallFile(path: path(in: dataDirectory)).readText() ?? ""
        return Set(text.split(whereSeparator: \.isNewline).compactMap { Int($0) })
    }

    /// Whether the directory knows this host with other data than it has now.
    func hasLostData(by directory: Directory) -> Bool {
        directory.records.hosts[host]?.incarnation.map { $0 != store.incarnation } == true
    }

    /// Call it before the host enters its incarnation, since the directory then no longer shows the loss ◆. Uses the disk.
    func storeLoss(by directory: Directory) throws(TriremeError) {
        guard hasLostData(by: directory) else { return }
        let lost: Set<Int> = state.withLock { $0.lost }.union(directory.shards(of: host))
        guard SmallFile(path: path).write(Array(lost.sorted().map { "\($0)\n" }.joined().utf8)) else {
            throw TriremeError(.storage, "\(path) cannot be written: make room on that disk")
        }
        state.withLock { $0.lost = lost }
    }

    func permit(toFound shard: Int) -> FoundingPermit {
        // Read before the directory, which an answer brings before it counts.
        let answered: Set<Int> = state.withLock { $0.answered }
        if let directory = store.directory {
            let isNew: Bool = directory.records.founders[shard]?.contains { $0.host == host } == true
            let isLost: Bool =
                hasLostData(by: directory) && directory.shards(of: host).contains(shard)
                || state.withLock { $0.lost.contains(shard) }
            return isLost && !isNew ? .denied(Self.denial(of: shard)) : .granted
        }
        let file: Configuration = store.file
        let members: [Int] = file.shard(shard)?.members.map(\.host) ?? []
        let silent: [Int] = Set(file.shards.flatMap(\.members).map(\.host)).subtracting(members + answered).sorted()
        guard let first = silent.first else { return .granted }
        silent.forEach(ask)
        return .pending(
            "founding: this replica waits for \(Configuration.list("host", silent)), which may know that shard \(shard) has run before. Start all "
                + "hosts, and open the UDP port \(file.gossipPort(ofHost: first) ?? 0) of host \(first) if it runs")
    }

    private func ask(_ other: Int) {
        guard state.withLock({ $0.asked.insert(other).inserted }) else { return }
        Task {
            let lacking: [Int] = await proposer.fetch(from: [other])
            state.withLock { state in
                state.answered.formUnion(lacking)
                state.asked.remove(other)
            }
        }
    }

    private static func denial(of shard: Int) -> Sentence {
        "join: shard \(shard) has run before, and this host has lost its data, so it waits for a member that has them. Start such a member, or "
            + "restart this host with its volume mounted. If all are lost, give the shard up with trireme shard remove \(shard) --accept-loss"
    }
}
