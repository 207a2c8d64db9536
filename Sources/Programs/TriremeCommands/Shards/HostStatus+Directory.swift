// How a host's shards fare, as its data directory tells.
import Trireme
import TriremeAdmin
import TriremeControl
import TriremeShards

extension HostStatus {
    /// `nil` unless it is the directory of a host with shards.
    init?(directory: String) throws {
        guard let record = try HostDirectory.record(at: directory) else { return nil }
        // The process knows more than a full disk has kept.
        if let answer = try? ControlSocket.ask("shards", in: directory, timeoutSeconds: 2),
            let status = HostStatus(received: answer.utf8)
        {
            self = status
            return
        }
        let shards = record.entries.map { entry -> ShardStatus in
            if let failure = entry.failure { return .ended(entry.shard, ranges: entry.ranges, because: failure) }
            do {
                let page = try StatusPage(name: nil, path: HostDirectory.directory(of: entry, in: directory))
                return page.report.map { ShardStatus(shard: entry.shard, ranges: entry.ranges, $0, page: page) }
                    ?? .ended(entry.shard, ranges: entry.ranges, because: "its counters page has no report")
            } catch {
                return .ended(entry.shard, ranges: entry.ranges, because: "\(error)")
            }
        }
        self.init(host: record.host, cluster: record.cluster, shards: shards)
        // An embedded host tells only these.
        let summary = (try? ControlSocket.ask("directory", in: directory, timeoutSeconds: 2)) ?? ""
        guard !summary.isEmpty else { return }
        self.directory = summary.split(separator: "\t").map(String.init)
        take(keepers: ((try? ControlSocket.ask("keepers", in: directory, timeoutSeconds: 2)) ?? "").utf8)
    }
}
