// `trireme status`: what a running replica counts, read from the page that it keeps in its directory.
import ArgumentParser
import Glibc
import Trireme
import TriremeAdmin
import TriremeCLISupport
import TriremeCore
import TriremeExecution
import TriremeReports
import TriremeRuntime
import TriremeTerminal

struct Status: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Show whether a replica serves its clients, who orders, and its counters.",
        discussion: """
            DIR is a replica's directory (serve --data), or that of a local cluster (cluster --data). The first lines say whether \
            the replica serves its clients, or why not, who orders, and how the other members look from there. With --verbose, \
            or into a pipe, its counters follow; a replica that has ended leaves its last ones. For a replica that runs, the last table says what the stages \
            of its turns did since the start. --json has all of this. With --at it asks one replica at its admin address.

            A host with shards has one line for each of them. --shard shows all the rest for one shard.
            """)

    @Argument(help: ArgumentHelp("A replica's or a cluster's directory.", valueName: "dir"))
    var directory = ""
    @Option(help: ArgumentHelp("The same directory, named as for trireme member and trireme backup.", valueName: "dir"))
    var data: String?
    @Flag(help: "Say what each counter means.")
    var explain = false
    @Flag(help: "Show all details and the counters on a terminal too.")
    var verbose: Bool = false
    @Flag(help: "Print JSON.")
    var json = false
    @Flag(
        help:
            "Show only the first lines. The exit code is 0 when the replica, or every replica of a cluster, is ready, else 1."
    )
    var ready = false
    @Flag(help: "Show the first lines and update them each second, until Ctrl-C.")
    var watch = false
    @OptionGroup var shard: ShardOption
    @OptionGroup(title: RemoteOptions.title) var remote: RemoteOptions

    mutating func validate() throws {
        try remote.checkHasAddress()
        if let data {
            guard directory.isEmpty || directory == data else {
                throw ValidationError("two directories are given, one of them with --data: name one")
            }
            directory = data
        }
        if directory.isEmpty && remote.at == nil && !explain {
            throw ValidationError("a replica's or a cluster's directory is missing: trireme status DIR")
        }
        if !directory.isEmpty && remote.at != nil { throw ValidationError("give a directory or --at, not both") }
        if directory.hasPrefix("https://") || directory.hasPrefix("http://") {
            throw ValidationError("a URL is not a directory: put --at before it")
        }
        if watch && (json || ready) {
            throw ValidationError("--watch is for people and never ends: take it out, or --json and --ready")
        }
    }

    func run() throws {
        if explain {
            for (name, sentence) in CounterRow.explanations { Terminal.say("\(name): \(sentence)") }
            return
        }
        do {
            let source = StatusSource(
                directory: directory, shard: shard.id,
                remote: try remote.at.map { _ in try remote.link(otherwise: nil, shard: shard.id) })
            if watch { return try showForEver(source) }
            let isReady =
                switch try source.read() {
                case .replicas(let pages): show(pages)
                case .hosts(let hosts, let isCluster): show(hosts, isCluster: isCluster)
                }
            if ready, !isReady { throw ExitCode(1) }
        } catch let code as ExitCode {
            throw code
        } catch {
            throw fail("status", error)
        }
    }

    /// Returns whether all are ready.
    private func show(_ hosts: [HostStatus], isCluster: Bool) -> Bool {
        if json {
            let all = hosts.map { JSON.object($0.json) }
            Terminal.say((isCluster ? .array(all) : all[0]).text)
        } else {
            Terminal.say(hosts.map { $0.lines.joined(separator: "\n") }.joined(separator: "\n\n"))
            if Terminal.isInteractive, !ready { Terminal.say("\n--shard N shows the details of one shard") }
        }
        return hosts.allSatisfy(\.isReady)
    }

    private func show(_ pages: [StatusPage]) -> Bool {
        if ready && !json {
            for line in Self.reportLines(pages) { Terminal.say(line) }
        } else if json {
            let all = pages.map { JSON.object($0.json) }
            Terminal.say((all.count == 1 && pages[0].name == nil ? all[0] : .array(all)).text)
        } else if isBrief, !pages.isEmpty, pages.allSatisfy({ $0.report != nil }) {
            for line in Self.briefLines(pages) + pages.flatMap(\.warnings) { Terminal.say(line) }
            Terminal.say("\n--verbose adds details and counters")
        } else {
            for line in Self.reportLines(pages) + [""] { Terminal.say(line) }
            for line in Self.lines(pages) { Terminal.say(line) }
            for line in pages.flatMap(\.warnings) { Terminal.say(line) }
            for line in Self.stageLines(pages) { Terminal.say(line) }
        }
        return !pages.isEmpty && pages.allSatisfy { $0.report?.readiness == .ready }
    }

    static func pages(in directory: String) throws -> [StatusPage] {
        if access(directory + "/counters", F_OK) == 0 || access(directory + "/cluster.json", F_OK) != 0 {
            return [try StatusPage(name: nil, path: directory)]
        }
        return try (0..<15).filter { access("\(directory)/\($0)/counters", F_OK) == 0 }
            .map { try StatusPage(name: "\($0)", path: "\(directory)/\($0)") }
    }

    var isBrief: Bool { Terminal.isInteractive && !verbose }
    /// A cluster gets one table of its members, so that all verdicts fit on the screen.
    static func briefLines(_ pages: [StatusPage]) -> [String] {
        let first = pages.firstIndex { $0.report.map(ReportText.isCurrent) == true }
        return pages.enumerated().flatMap { place, page in
            let notes = place == first ? page.storeLines + page.accessLines : page.storeWarnings + page.accessWarnings
            return (page.report.map { ReportText.briefLines(page.subject, $0, hasTable: place == first) } ?? [])
                + (page.machineLines.dropFirst(place == first ? 0 : 1) + notes).map { "  " + $0 }
        }
    }
    static func reportLines(_ pages: [StatusPage]) -> [String] {
        pages.flatMap { page in
            guard let report = page.report else { return [String]() }
            return ReportText.lines(page.subject, report) + (executionLine(page).map { ["  " + $0] } ?? [])
                + (page.machineLines + page.storeLines + page.accessLines).map { "  " + $0 }
        }
    }
    /// `nil` where the program that wrote the page does not say, or has ended.
    private static func executionLine(_ page: StatusPage) -> String? {
        let partitions = Int(clamping: page["partitions"])
        guard partitions > 0, page.report?.readiness != .ended, page.report?.readiness != .starting else { return nil }
        var line =
            "execution is "
            + ExecutionChoice.describe(partitions: partitions, threads: Int(clamping: page["executionThreads"]))
        let timed = page["timedCommands"]
        if timed > 0 {
            let nanoseconds = Double(page["executionNanoseconds"]) / Double(timed)
            line += "; a command takes \(Format.duration(microseconds: nanoseconds / 1_000))"
        }
        return line
    }

    static func lines(_ pages: [StatusPage]) -> [String] {
        guard let first = pages.first else { return ["no replica has run here yet"] }
        var rows = [["replica"] + pages.map { $0.name ?? "" }]
        rows.append(["process"] + pages.map { $0.isLive ? "\($0.processID)" : "ended" })
        for entry in first.entries
        where !StageTable.isOfStages(entry.name) && !ReplicaReport.holds(entry.name) {
            rows.append(
                [entry.name]
                    + pages.map { page in
                        // Replicas of two programs do not count the same things.
                        page.entries.first { $0.name == entry.name }.map { StatusPage.text(entry.name, $0.value) } ?? ""
                    })
        }
        if first.name == nil { rows.removeFirst() }
        let width = rows.map { $0[0].count }.max() ?? 0
        let names = rows.map { $0[0] + String(repeating: " ", count: width - $0[0].count) }
        return zip(names, Format.table(rows.map { Array($0.dropFirst()) })).map { $0 + "  " + $1 }
    }

    /// A table for each replica that runs, with rates over all of its life.
    static func stageLines(_ pages: [StatusPage]) -> [String] {
        pages.filter { $0.isLive && $0.readNanoseconds > $0.startNanoseconds }.flatMap { page -> [String] in
            let seconds = Double(page.readNanoseconds - page.startNanoseconds) / 1e9
            let table = StageTable(Counted(page.entries)).lines(seconds: seconds)
            guard !table.isEmpty else { return [] }
            let name = page.name.map { "replica \($0), " } ?? ""
            return ["", "\(name)\(Format.significant(seconds)) s:"] + table
        }
    }
}
