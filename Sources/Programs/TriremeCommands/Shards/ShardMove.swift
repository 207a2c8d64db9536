// `trireme shard move` and `trireme shard balance`: a running host moves the ranges, and the command shows how far it is.
import ArgumentParser
import Glibc
import TriremeCLISupport
import TriremeCore
import TriremeShards
import TriremeTerminal

struct ShardMove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "move", abstract: "Move ranges to a shard, from wherever they are.", discussion: MoveRun.discussion
    )

    @Option(help: ArgumentHelp("Such as 0-99,200. CLUSTER KEYSLOT tells a key's range.", valueName: "ranges"))
    var ranges: String

    @Option(help: ArgumentHelp("The shard that gets them.", valueName: "shard"))
    var to: Int

    @Flag(help: "Of ranges that are in two shards or in none, keep only the keys that this shard has.")
    var acceptLoss = false

    @OptionGroup var moves: MoveRun

    func run() throws {
        do {
            let wanted = try KeyRanges(words: ranges)
            if acceptLoss, try settle(wanted), moves.dryRun { return }
            try moves.run(nothing: "shard \(to) has these ranges already", claiming: (wanted, to)) { map in
                guard map[to] != nil else { throw map.unknown(to) }
                return map.moves(of: wanted, to: to)
            }
        } catch { throw fail("shard move", error) }
    }

    /// Returns whether some of the ranges were disputed.
    private func settle(_ wanted: KeyRanges) throws -> Bool {
        Interruption.hold()
        let link = try moves.host.link()
        _ = try link.presentMap()
        let disputed = try KeyRanges(words: link.ask("disputed")).intersection(wanted)
        guard !disputed.isEmpty else { return false }
        Terminal.say("of \(disputed.brief), only the keys in shard \(to) \(moves.dryRun ? "would " : "")stay")
        guard !moves.dryRun else { return true }
        for first in stride(from: 0, to: disputed.spans.count, by: MoveRun.spansInRequest) {
            _ = try link.ask(
                "settle \(to) \(KeyRanges(spans: Array(disputed.spans[first...].prefix(MoveRun.spansInRequest))))")
        }
        return true
    }
}

struct ShardBalance: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "balance", abstract: "Move as few ranges as it takes for all shards to own equally many.",
        discussion: MoveRun.discussion)

    @Option(help: ArgumentHelp("Shards that shall own none, such as 2,3.", valueName: "shards"))
    var empty: String?

    @OptionGroup var moves: MoveRun

    func run() throws {
        do {
            let emptied = try empty.map { try numbers(in: $0, option: "--empty") } ?? []
            try moves.run(nothing: "the shards are balanced") { try $0.movesToBalance(emptying: emptied) }
        } catch { throw fail("shard balance", error) }
    }
}

struct MoveRun: ParsableArguments {
    static let discussion: String = """
        The keys are copied while they take writes. At the end, commands for them wait for a moment. Ctrl-C stops the move. Each range is then whole in \
        one shard, and the same command goes on with the rest. If this command or the host dies, the cluster finishes the move that was in flight. \
        trireme change cancel stops that, and so does a later move of the same ranges.
        """
    /// So many pairs of numbers fit into one request.
    static let spansInRequest: Int = 64

    @OptionGroup var host: RunningHost

    @Flag(help: "Say what would move, and move nothing.")
    var dryRun = false

    @Option(
        help: ArgumentHelp(
            "auto is fast only while the shards have no clients, full is always fast, and a number gives MiB/s.",
            valueName: "pace"))
    var pace: String = "auto"

    func validate() throws {
        guard MovePace(word: pace) == nil else { return }
        throw ValidationError(
            "--pace is \"\(String(pace.prefix(40)).printable)\"; auto, full or a whole number of MiB/s from 1 on is needed, such as 20"
        )
    }

    private struct Tally {
        var ranges: Int = 0, bytes: Int = 0, freezeMicroseconds: Int = 0
        var stuck: [ClosedRange<Int>] = []
        var mebibytes: String { Format.size(bytes) }
    }

    /// - Parameter claimed: these ranges go to the host also where they are in the target now, since an earlier move may be about to take them.
    func run(
        nothing: String, claiming claimed: (ranges: KeyRanges, target: Int)? = nil,
        plan: (ShardMap) throws -> [PlannedMove]
    ) throws {
        Interruption.hold()
        let link = try host.link()
        let (_, map, silent) = try link.presentMap()
        let moves = try plan(map)
        if let shard = moves.flatMap({ [$0.source, $0.target] }).first(where: silent.contains) {
            throw CLIError(
                "shard \(shard) does not answer, so nothing has moved: bring its quorum back, or leave it out")
        }
        guard !moves.isEmpty || claimed != nil && !dryRun else {
            return Terminal.say("\(nothing): nothing has to move")
        }
        for move in moves {
            Terminal.say(
                "\(move.ranges.words) \(dryRun ? "would go " : "")from shard \(move.source) to shard \(move.target): \(move.ranges.brief)"
            )
        }
        try link.refuseDisputed(among: KeyRanges(spans: moves.flatMap(\.ranges.spans)))
        guard !dryRun else { return }
        let total = moves.reduce(0) { $0 + $1.ranges.count }
        var (tally, progress) = (Tally(), ByteProgress())
        let since = ContinuousClock.now
        for move in claimed.map({ [$0] }) ?? moves.map({ (ranges: $0.ranges, target: $0.target) }) {
            for first in stride(from: 0, to: move.ranges.spans.count, by: Self.spansInRequest) {
                let ranges = KeyRanges(move.ranges.spans[first...].prefix(Self.spansInRequest).joined())
                let ticket: String = try link.ask("move \(move.target) \(ranges)" + (pace == "auto" ? "" : " \(pace)"))
                tally = try follow(ticket, at: link, after: tally) { tally in
                    var obstacle: String {
                        (try? link.ask("move-obstacle \(ticket)")).flatMap { $0.isEmpty ? nil : "; waiting, as \($0)" }
                            ?? ""
                    }
                    progress.wait(
                        "so far: \(Format.grouped(UInt64(tally.ranges))) of \(KeyRanges.words(max(total, tally.ranges))) moved, \(Format.copied(tally.bytes, in: .now - since))\(obstacle)"
                    )
                }
            }
        }
        guard !moves.isEmpty || tally.ranges > 0 else { return Terminal.say("\(nothing): nothing has to move") }
        Terminal.say(
            "moved \(KeyRanges.words(tally.ranges)) with \(tally.mebibytes); their writes waited for \((tally.freezeMicroseconds + 999) / 1_000) ms at most"
        )
        guard tally.stuck.isEmpty else { throw CLIError(Mover.tooLarge(KeyRanges(spans: tally.stuck)).message) }
        if try !plan(link.presentMap().map).isEmpty {
            throw CLIError("somebody else has moved ranges meanwhile: see trireme shard list and trireme change list")
        }
    }

    /// Waits until the move has stopped, or until a second Ctrl-C.
    private func stop(_ ticket: String, at link: any ReplicaLink) -> CLIError {
        Interruption.clear()
        var hasStopped = false
        do {
            _ = try link.ask("move-stop \(ticket)")
            while !Interruption.isPending, !hasStopped {
                usleep(20_000)
                hasStopped = try link.ask("moving \(ticket)").hasPrefix("1")
            }
        } catch { hasStopped = error.isCaused(by: .moveCancelled) }
        if hasStopped {
            return CLIError(
                "it was interrupted, the move has stopped, and each range is whole in one shard: run it again to go on")
        }
        return CLIError(
            "it was interrupted, and the move may go on: trireme change list shows it, and trireme change cancel stops it"
        )
    }

    private func follow(_ ticket: String, at link: any ReplicaLink, after earlier: Tally, tell: (Tally) -> Void) throws
        -> Tally
    {
        var pauseMicroseconds: UInt32 = 10_000
        while true {
            guard !Interruption.isPending else { throw stop(ticket, at: link) }
            let words: [Substring]
            do { words = try link.ask("moving \(ticket)").split(separator: " ") } catch {
                guard !Interruption.isPending else { continue }
                guard (try? link.ask("shards")) == nil else { throw error }
                throw CLIError(
                    "the host has stopped answering, and each range is whole in one shard; another host may finish the move: run the command again, at any host"
                )
            }
            let numbers = words.prefix(4).compactMap { Int($0) }
            guard numbers.count == 4, words.count == 5 else {
                throw CLIError("the host's answer is not understood: use the program that the host runs")
            }
            let tally = Tally(
                ranges: earlier.ranges + numbers[1], bytes: earlier.bytes + numbers[2],
                freezeMicroseconds: max(earlier.freezeMicroseconds, numbers[3]),
                stuck: earlier.stuck + (try KeyRanges(words: words[4])).spans)
            guard numbers[0] == 0 else { return tally }
            tell(tally)
            usleep(pauseMicroseconds)
            pauseMicroseconds = min(200_000, pauseMicroseconds * 5 / 4)
        }
    }
}
