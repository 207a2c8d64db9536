// `trireme follow`: the events of a typed service, as JSON lines.
import ArgumentParser
import Trireme
import TriremeCLISupport
import TriremeClient
import TriremeTerminal

struct Follow: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        abstract: "Print a typed service's events as JSON, one in each line, and wait for more.",
        discussion: """
            It begins with the next event. Each line has the event, the time of its command, its shard, and the cursor with which \
            --after goes on behind it. The events of several shards come in one order. When a replica fails, it goes on at another \
            one, without a gap and without a duplicate.

              trireme follow 10.0.0.1:7500
              trireme follow 10.0.0.1:7500 --oldest --count 10
            """)

    @OptionGroup var service: ServiceAddress
    @Flag(help: "Begin with the oldest event that the cluster still keeps.")
    var oldest: Bool = false
    @Option(help: ArgumentHelp("Begin behind the line that had this cursor.", valueName: "cursor"))
    var after: String?
    @Option(help: ArgumentHelp("End after so many events.", valueName: "n"))
    var count: Int?
    @OptionGroup var options: ServiceClientOptions

    func validate() throws {
        guard !oldest || after == nil else {
            throw ValidationError("--oldest and --after each say where to begin: give one of them")
        }
        if let count, count < 1 { throw ValidationError("--count is \(count); 1 or more is needed") }
    }

    func run() throws {
        do {
            let cursor: ShardCursor? = try after.map { try ShardCursor(stored: $0) }
            let settings: RemoteSettings = try options.settings(for: service)
            let coder = JSONCoder(try ServiceSchema.fetch(with: settings, timeout: .seconds(options.timeout)))
            let shards = try blocking { try await RemoteShards(settings.with(coder.schema)) }
            defer { blocking { await shards.close() } }
            let known: [Int] = shards.map.shards.map(\.id) + shards.map.removed.map(\.id)
            // The feed would begin with the first event of each shard that the cursor lacks.
            if let other = cursor?.positions.keys.sorted().first(where: { !known.contains($0) }) {
                throw CLIError(
                    "the cluster has no shard \(other), which the cursor names: give a cursor from this cluster's events"
                )
            }
            let all: MergedFeed<[UInt8]> = shards.events(after: cursor)
            let feed: MergedFeed<[UInt8]> = oldest ? all.fromOldestKept() : cursor == nil ? all.fromNewest() : all
            let output = BufferedOutput()
            try blocking { [count, isReadable = options.readable] in
                try await output.flushing {
                    var (events, printed) = (feed.makeAsyncIterator(), 0)
                    while printed != count, let event = try await events.next() {
                        try output.write(Self.line(event, events.cursor, coder, isReadable: isReadable) + "\n")
                        printed += 1
                    }
                }
            }
        } catch {
            throw fail("follow", options.advising(error))
        }
    }

    private static func line(_ event: ShardEntry<[UInt8]>, _ cursor: ShardCursor, _ coder: JSONCoder, isReadable: Bool)
        throws -> String
    {
        let value: JSON = try event.entry.value.withUnsafeBytes {
            try coder.decode($0, as: .event, isReadable: isReadable)
        }
        return JSON.members([
            "event": value, "time": .unsigned(event.timestamp), "shard": .integer(event.shard),
            "cursor": .string(cursor.description),
        ]).line
    }
}
