// Commands with repeated and extreme arguments near the limits, chosen by bytes. Whatever they store, a snapshot has to restore.
import Trireme
import TriremeKeyValue

enum ExtremeCommands {
    private static var limits: KeyValueLimits {
        var limits = KeyValueLimits()
        (limits.keyBytes, limits.valueBytes, limits.grownValueBytes, limits.replyBytes) = (16, 256, 1_024, 4_096)
        limits.largeValueBytes = 1_024
        return limits
    }

    /// Returns what is wrong, if anything.
    static func run(_ bytes: [UInt8], version: Int) -> String? {
        var choices = bytes[...]
        func pick<Value>(_ values: [Value]) -> Value { values[Int(choices.popFirst() ?? 0) % values.count] }
        func key() -> String { pick(["a", "a", "a", "b", "", String(repeating: "k", count: pick([16, 17]))]) }
        func field() -> String { pick(["f", "f", "g", "h", "i", ""]) }
        func value() -> String { String(repeating: "1", count: pick([0, 0, 1, 250, 330, 500, 1_024, 1_025])) }
        func many(_ part: () -> [String]) -> [String] { (0..<pick([1, 2, 4, 12])).flatMap { _ in part() } }
        var store = KeyValueStore(limits: limits)
        while !choices.isEmpty {
            let command: [UInt8] =
                switch pick(Array(0..<12)) {
                case 0...3: encode(.setFields, [key()] + many { [field(), value()] })
                case 4: encode(.getFields, [key()] + many { [field()] })
                case 5: encode(.removeFields, [key()] + many { [field()] })
                case 6: encode(.setMany, many { [key(), value()] })
                case 7: encode(.getMany, many { [key()] })
                case 8: encode(.append, [key(), value()])
                case 9: encode(.rename, [key(), key()])
                case 10: encode(.expire, [key()], amount: pick([0, 1, .max / 2]))
                default: encode(.addToField, [key(), field()], amount: pick([1, .min, .max]))
                }
            let reply = store.run(command, version: version)
            guard reply.utf8.count <= limits.replyBytes else { return "a reply of \(reply.utf8.count) bytes" }
            let stored = Array("a".utf8).withUnsafeBytes { store.memory(of: $0) }?.count ?? 0
            guard version != 3 || stored <= limits.grownValueBytes else { return "a value of \(stored) bytes" }
        }
        var writer = SnapshotWriter(version: version)
        var restored = KeyValueStore(limits: limits)
        do {
            try store.snapshot(to: &writer)
            try writer.withBytes { bytes in
                var reader = SnapshotReader(bytes)
                try restored.restore(from: &reader)
            }
        } catch {
            return "\(error)"
        }
        return restored.digest == store.digest ? nil : "another state after the restore"
    }
}
