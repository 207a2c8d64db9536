// Numbers of shards or hosts in a sentence.

extension Configuration {
    /// "shard 3", or "shards 0, 1, 4".
    package static func list(_ noun: String, _ ids: [Int]) -> String {
        let isRun = ids.count > 3 && ids == Array(ids[0]..<ids[0] + ids.count)
        let words = isRun ? "\(ids[0]) to \(ids[0] + ids.count - 1)" : ids.map(String.init).joined(separator: ", ")
        return ids.isEmpty ? "no \(noun)" : "\(noun)\(ids.count == 1 ? "" : "s") \(words)"
    }
}
