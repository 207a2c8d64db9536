// The changes that a cluster is making, for whoever wants to watch or cancel one.

/// A change that has not finished.
public struct RunningChange: Sendable, Equatable {
    /// What `trireme change cancel` takes, such as `drain-host-0`.
    public let name: String
    /// What it does, how far it is, and what it waits for.
    public let summary: String
    /// Give it to ``ShardHost/change(_:progress:)``. For a change that is being cancelled, that waits for the end.
    public let cancellation: ClusterChange
}

extension Steward {
    package func runningChanges() async throws(TriremeError) -> [RunningChange] {
        let directory = try await base.proposer.newest()
        async let moving = runningMoves(in: directory)
        let others = await withTaskGroup(of: RunningChange?.self) { group in
            for (change, id, cancellation) in directory.changes {
                group.addTask { [self] in
                    guard let line = try? await remainder(of: change, id: id, in: directory) else { return nil }
                    return RunningChange(
                        name: "\(change.words.prefix { $0 != " " })-\(id)", summary: line, cancellation: cancellation)
                }
            }
            return await group.reduce(into: [RunningChange]()) { if let change = $1 { $0.append(change) } }
        }
        return (await moving + others).sorted { $0.name < $1.name }
    }

    private func runningMoves(in directory: Directory) async -> [RunningChange] {
        var lines: [String: String] = [:]
        for move in directory.records.moves {
            lines[move.name] = "\(move.summary); waiting for host \(move.runner), or for a host of that shard to go on"
        }
        for (host, answer) in await moves.survey() {
            for report in answer.reports {
                lines[report.move.name] = "\(report.move.summary), by host \(host); \(report.words.printable)"
            }
        }
        return lines.map { RunningChange(name: $0, summary: $1, cancellation: ClusterChange(.cancelMove(name: $0))) }
    }
}

extension Directory {
    /// All but moves. A drain stays among them when it is done.
    fileprivate var changes: [(ClusterChange, id: Int, cancellation: ClusterChange)] {
        var all: [(ClusterChange, id: Int, cancellation: ClusterChange)] = []
        for (id, host) in records.hosts {
            if host.stage != .active {
                all.append((host.stage == .leaving ? .removeHost(id) : .drainHost(id), id, .keepHost(id)))
            } else if host.incarnation == nil {
                all.append((.addHost(at: "-"), id, .removeHost(id)))
            } else if records.replacements.contains(where: { $0.leaving == id }) {
                all.append((.keepHost(id), id, .keepHost(id)))
            }
        }
        for id in records.founders.keys where records.removals[id] == nil {
            all.append((.addShard(), id, .removeShard(id)))
        }
        for (id, removal) in records.removals {
            all.append((removal.isCancelled ? .keepShard(id) : .removeShard(id), id, .keepShard(id)))
        }
        return all
    }
}
