// `trireme log verify`: whether a log is whole, and what a replica would do with it.
import ArgumentParser
import TriremeConfiguration
import TriremeCore
import TriremeStorage
import TriremeTerminal

struct LogVerify: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "verify",
        abstract: "Look at every byte that matters, and say what a start would do.",
        discussion: """
            The last line says whether everything is whole and what a start would make of it. The exit code is 0 when everything is \
            whole (a torn end is: a start cuts it off), 1 when something is damaged and a start goes on all the same, 2 when a \
            start would refuse the directory, or it cannot be read. Bytes that do not matter, because nothing reads them: the padding after a record's \
            payload, what comes before the log's start and after its end, the snapshot file that the superblock does not name.
            """)

    @OptionGroup var target: LogTarget

    func run() throws {
        var (result, superblock, layout, isInUse) = try look()
        // A running replica recycles segments and rewrites the superblock under our eyes: then once more.
        for _ in 0..<3 where isInUse && !result.isWhole { (result, superblock, layout, isInUse) = try look() }
        let feeds = try superblock.damagedFeedFiles(in: target.directory)
        let files = try StateFolder.damage(in: target.directory)
        if target.json {
            Terminal.say(json(result, superblock, layout, isInUse, feeds, files).text)
        } else {
            var lines = lines(result, superblock, layout, isInUse)
            lines.insert(contentsOf: (feeds + files).map { "DAMAGED \($0)" }, at: lines.count - 1)
            if result.isWhole, !feeds.isEmpty {
                lines[lines.count - 1] =
                    "damaged: kept events; a start goes on, and copies them from other members when they are read"
            }
            if result.isWhole, !files.isEmpty {
                lines[lines.count - 1] =
                    "damaged: the state's files; create the empty file \(target.directory)/state/damaged, and the next start fetches another member's snapshot; a lone member needs its backup"
            }
            lines.forEach(Terminal.say)
        }
        if case .refuses = result.verdict { throw ExitCode(2) }
        if !result.isWhole || !(feeds + files).isEmpty { throw ExitCode(1) }
    }
    private func look() throws -> (LogVerification, Superblock, DeviceLayout?, isInUse: Bool) {
        try target.look("verify") { inspection in
            let isInUse = inspection.device.isInUse
            let layout = inspection.device.layout
            let result = try inspection.verifyDirectory(isInUse: isInUse)
            return (result, inspection.superblock, layout, isInUse)
        }
    }

    private func lines(_ result: LogVerification, _ superblock: Superblock, _ layout: DeviceLayout?, _ isInUse: Bool)
        -> [String]
    {
        var lines = LogText.heading(target.directory, superblock, isInUse: isInUse)
        let total = result.statistics.total
        lines.append(
            "\(Format.grouped(total.records)) records, \(Format.grouped(total.bytes)) bytes from stream offset "
                + "\(superblock.logStart), everything before \(result.durableMark) had been durable")
        if let snapshot = superblock.snapshot {
            lines.append(
                "snapshot of slot \(snapshot.slot), \(Format.grouped(snapshot.lengthBytes)) bytes in snapshot/\(snapshot.file)"
            )
        }
        if let end = result.end { lines.append("\(end.offset): \(LogText.end(end.end))") }
        for problem in result.problems {
            let byte = LogText.byte(of: problem, layout)
            lines.append(
                "DAMAGED \(LogText.file(problem.file, layout)), bytes \(byte) to \(byte + problem.bytes): \(problem.what)"
            )
        }
        switch result.verdict {
        case .starts(let start):
            lines.append(
                "at its start a replica reads \(start.takesAll ? "these " : "")\(Format.grouped(start.records)) records, goes on at "
                    + "\(start.endOffset), and takes a generation above \(start.highestGeneration)")
            lines += consequences(start)
        case .runs: lines.append("to see what the next start would do, stop the replica and run this command again")
        case .refuses(let why): lines.append("at its start a replica refuses this directory: \(why)")
        }
        lines.append(Self.conclusion(result))
        return lines
    }

    /// Whether it is whole, and what a start would do, in one line.
    static func conclusion(_ result: LogVerification) -> String {
        let count = result.problems.count
        let found = result.isWhole ? "whole" : "damaged: \(count) \(count == 1 ? "place" : "places")"
        switch result.verdict {
        case .runs: return found
        case .refuses: return "\(found); a start refuses this directory"
        case .starts(let start):
            if start.loss != nil || start.isForgetful {
                return "\(found); a start goes on, but this replica is non-voting"
            }
            guard start.takesAll else {
                return "\(found); a start goes on, and fetches from other members what is missing"
            }
            return "\(found); a start \(result.isWhole ? "takes all of it" : "repairs this by itself")"
        }
    }

    /// What is missing is had from the others, as far as it can be.
    private func consequences(_ start: StartOutcome) -> [String] {
        var lines: [String] = []
        if start.damagedBatches > 0 {
            let batches = start.damagedBatches == 1 ? "1 damaged batch" : "\(start.damagedBatches) damaged batches"
            lines.append("it fetches \(batches) from the other members and appends them again")
        }
        if let snapshot = start.unreadableSnapshot {
            lines.append(
                "it fetches a snapshot from another member before it executes anything (one that is alone refuses to start), since: "
                    + snapshot)
        }
        if let loss = start.loss {
            lines.append(
                "it becomes non-voting: it executes commands and serves its clients, but its votes do not count until all others are up, since: \(loss.text)"
            )
        } else if start.isForgetful {
            lines.append(
                "it is non-voting already; \(Advice.forgottenMember.text)")
        }
        return lines
    }

    private func json(
        _ result: LogVerification, _ superblock: Superblock, _ layout: DeviceLayout?, _ isInUse: Bool,
        _ feeds: [String], _ files: [String]
    )
        -> JSON
    {
        let verdict: JSON =
            switch result.verdict {
            case .starts(let start):
                .members([
                    "starts": .bool(true), "endOffset": .unsigned(start.endOffset), "records": .unsigned(start.records),
                    "generationAbove": LogText.json(start.highestGeneration),
                    "batchesToFetch": .integer(start.damagedBatches), "isForgetful": .bool(start.isForgetful),
                    "becomesForgetful": start.loss.map { .string($0.text) } ?? .null,
                    "snapshotToFetch": start.unreadableSnapshot.map { .string($0) } ?? .null,
                ])
            case .runs: .null
            case .refuses(let why): .members(["starts": .bool(false), "reason": .string(why)])
            }
        return .members([
            "schema": "trireme-log-verify/1", "log": LogText.json(target.directory, superblock, isInUse: isInUse),
            "isWhole": .bool(result.isWhole && (feeds + files).isEmpty),
            "damagedFeedFiles": .array(feeds.map(JSON.string)),
            "damagedStateFiles": .array(files.map(JSON.string)),
            "records": .unsigned(result.statistics.total.records),
            "bytes": .unsigned(result.statistics.total.bytes), "durableMark": .unsigned(result.durableMark),
            "end": result.end.map {
                .members(["offset": .unsigned($0.offset), "state": .string($0.end.rawValue)])
            } ?? .null,
            "problems": .array(
                result.problems.map {
                    .members([
                        "file": .string(LogText.file($0.file, layout)), "byte": .unsigned(LogText.byte(of: $0, layout)),
                        "bytes": .unsigned($0.bytes),
                        "what": .string($0.what),
                    ])
                }),
            "start": verdict,
        ])
    }
}
