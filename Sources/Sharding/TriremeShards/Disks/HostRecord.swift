// The file `shards` in a host's data directory: where its shards are stored, and which of them may still be formatted. Pure.

package struct HostRecord: Sendable, Equatable {
    package enum Stage: String, Sendable {
        /// The shard has not run on this host, as far as the record knows.
        case listed
        /// The host's first start has not finished this shard, so it has promised nothing.
        case founding
        case started
    }
    package struct Entry: Sendable, Equatable {
        package var shard: Int
        package var stage: Stage
        /// The highest epoch in which a cluster file gave this host the shard.
        package var epoch: Int
        /// Such as "0-8191", without spaces.
        package var ranges: String
        /// Absolute, or relative to the host's data directory.
        package var directory: String
        /// Why the shard has ended or could not start.
        package var failure: String?
    }

    private static let heading: String = "trireme-shards/1"

    package var cluster: ClusterID
    package var host: Int
    /// In the order of their shards.
    package var entries: [Entry] = []

    package subscript(shard: Int) -> Entry? {
        get { entries.first { $0.shard == shard } }
        set {
            entries = (entries.filter { $0.shard != shard } + (newValue.map { [$0] } ?? [])).sorted {
                $0.shard < $1.shard
            }
        }
    }

    var text: String {
        let lines = entries.flatMap { entry in
            ["\(entry.shard) \(entry.stage.rawValue) \(entry.epoch) \(entry.ranges) \(entry.directory)"]
                + (entry.failure.map { ["\(entry.shard) failure - - \($0.printable)"] } ?? [])
        }
        return (["\(Self.heading) \(cluster) \(host)"] + lines + ["end\n"]).joined(separator: "\n")
    }
}

extension HostRecord {
    /// `nil` unless the text is whole.
    init?(text: String) {
        let lines = text.split(separator: "\n").map { $0.split(separator: " ", maxSplits: 4).map(String.init) }
        guard let first = lines.first, first.count == 3, first[0] == Self.heading, let cluster = ClusterID(first[1]),
            let host = Int(first[2]), lines.last == ["end"]
        else { return nil }
        self.init(cluster: cluster, host: host)
        for words in lines.dropFirst().dropLast() {
            guard words.count == 5, let shard = Int(words[0]) else { return nil }
            if let stage = Stage(rawValue: words[1]) {
                guard let epoch = Int(words[2]) else { return nil }
                self[shard] = Entry(shard: shard, stage: stage, epoch: epoch, ranges: words[3], directory: words[4])
            } else {
                self[shard]?.failure = words[4]
            }
        }
    }
}
