// What a run does to one replica while it measures: kill it, stop it in good order, or slow it down.
import Glibc
import TriremeConfiguration
import TriremeTerminal

package struct BenchFault: Sendable, Equatable {
    /// The raw values are the options' names.
    package enum Kind: String, Sendable, CaseIterable {
        case kill
        /// As after SIGTERM: it hands over, and says that it ends.
        case stop
        /// It is stopped for 40 ms of every 50.
        case slow
        /// Each operation of its disk takes ten times as long.
        case slowDisk = "slow-disk"
    }
    package enum Victim: String, Sendable {
        case sequencer, follower
    }

    package var kind: Kind
    package var victim: Victim
    /// After the start of the measurement.
    package var seconds: Double

    /// From an option's value: the victim, then "@" and the seconds. A replica may be slow from the start.
    package init(_ kind: Kind, _ text: String) throws(CLIError) {
        self.kind = kind
        let parts = text.split(separator: "@", omittingEmptySubsequences: false)
        let endsReplica = kind == .kill || kind == .stop
        guard parts.count <= 2, let victim = Victim(rawValue: String(parts[0])),
            let seconds = parts.count == 2 ? Double(parts[1]) : endsReplica ? nil : 0, seconds >= 0
        else {
            throw CLIError(
                "--\(kind.rawValue) is \"\(text)\"; it must be sequencer@SECONDS or follower@SECONDS"
                    + (endsReplica ? "" : ", or either word alone"))
        }
        self.victim = victim
        self.seconds = seconds
    }

    func validate(_ options: BenchOptions) throws(CLIError) {
        let name = "--" + kind.rawValue
        guard seconds < options.seconds else {
            throw CLIError(
                "\(name) comes \(seconds) s into a measurement of \(options.seconds) s: let it come earlier")
        }
        guard options.replicas > 1 else {
            throw CLIError("\(name) needs --replicas of 2 or more: nobody would go on")
        }
        guard !options.sweep else {
            throw CLIError("--sweep measures many rates with one cluster: leave \(name) out")
        }
        guard kind == .kill || options.hosts == nil else {
            throw CLIError("\(name) is of a run on this machine: leave it out, or --cluster")
        }
        guard kind != .slowDisk || options.durability == .disk else {
            throw CLIError("--slow-disk needs a disk, and --durability is memory: leave one of the two out")
        }
    }

    /// As the report's configuration has it.
    func json(_ wanted: Kind) -> JSON { kind == wanted ? .string("\(victim.rawValue)@\(seconds)") : .null }
}

/// Carries out a fault during one measurement.
struct FaultDriver {
    private let fault: BenchFault
    /// When ``act(on:)`` has something to do.
    private(set) var dueAt: UInt64
    private var victim: Int?
    private var isPaused = false

    init(_ fault: BenchFault, from start: UInt64) {
        self.fault = fault
        dueAt = start + UInt64(fault.seconds * 1e9)
    }

    mutating func act(on run: BenchRun) {
        guard let victim else { return begin(on: run) }
        isPaused.toggle()
        run.children[victim].send(isPaused ? SIGSTOP : SIGCONT)
        dueAt += isPaused ? 40_000_000 : 10_000_000
    }

    private mutating func begin(on run: BenchRun) {
        let sequencer = run.alive.first { run.counters[$0]["isSequencer"] == 1 } ?? 0
        let chosen = fault.victim == .sequencer ? sequencer : run.alive.last { $0 != sequencer } ?? sequencer
        victim = chosen
        if fault.kind != .slow { dueAt = .max }
        let done: String
        switch fault.kind {
        case .kill:
            run.killed.insert(chosen)
            run.children[chosen].send(SIGKILL)
            done = "was killed"
        case .stop:
            run.killed.insert(chosen)
            run.pages[chosen].leaves = true
            done = "was told to end"
        case .slow:
            run.slowed = chosen
            done = "is stopped for 40 ms of every 50"
        case .slowDisk:
            run.slowed = chosen
            run.pages[chosen].diskSlowdown = 10
            done = "has a disk that is ten times slower"
        }
        run.say("      replica \(chosen) (\(chosen == sequencer ? "sequencer" : "follower")) \(done)")
    }

    /// A slow replica runs freely again, so that it can catch up.
    func end(on run: BenchRun) {
        guard let victim else { return }
        if isPaused { run.children[victim].send(SIGCONT) }
        run.pages[victim].diskSlowdown = 0
    }
}
