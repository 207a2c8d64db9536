// Writes each line of a log as one JSON object, for a collector.
import FoundationEssentials
import Logging
import Trireme
import TriremeTerminal

struct JSONLogHandler: LogHandler {
    /// What `--replica` says, which tells the processes of a local cluster apart.
    let member: Int?
    var logLevel: Logger.Level = .info
    var metadata: Logger.Metadata = [:]

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        var fields: [JSON.Member] = [
            .init(name: "time", value: .string(Date.now.ISO8601Format(.init(includingFractionalSeconds: true)))),
            .init(name: "level", value: .string(event.level.rawValue)),
            .init(name: "message", value: .string("\(event.message)")),
        ]
        if let member { fields.append(.init(name: "replica", value: .integer(member))) }
        // In an object of their own, so that no key takes the place of those above.
        let details = metadata.merging(event.metadata ?? [:]) { $1 }.sorted { $0.key < $1.key }
        if !details.isEmpty {
            fields.append(
                .init(
                    name: "details", value: .object(details.map { .init(name: $0.key, value: .string("\($0.value)")) }))
            )
        }
        Terminal.complain(JSON.object(fields).line)
    }
}
