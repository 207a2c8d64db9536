// Parts of a log as words and as JSON.
import TriremeCore
import TriremeStorage
import TriremeTerminal

enum LogText {
    static func checksum(_ value: UInt32) -> String { value.hex() }
    static func mebibytes(_ bytes: some BinaryInteger) -> String {
        Format.significant(Double(bytes) / Double(1 << 20)) + " MiB"
    }
    /// The file, or the raw device where that holds it.
    static func file(_ file: StorageFile, _ layout: DeviceLayout?) -> String {
        switch file {
        case .superblock: return "superblock"
        case .snapshot(let i): return "snapshot/\(i)"
        case .segment(let i):
            return layout?.path ?? "log/" + DataDirectory.segmentName(i)
        }
    }

    /// Where a problem begins, counted from the beginning of what ``file(_:_:)`` names.
    static func byte(of problem: LogProblem, _ layout: DeviceLayout?) -> UInt64 {
        problem.byte + (layout?.firstByte(of: problem.file) ?? 0)
    }

    static func heading(_ path: String, _ superblock: Superblock, isInUse: Bool) -> [String] {
        let i = superblock.identity
        let g = superblock.geometry
        var lines = [
            "\(path): cluster \(i.cluster), replica \(i.replica), group \(i.group), \(g.segments) segments of "
                + "\(mebibytes(g.segmentBytes))" + (superblock.devicePlaces == nil ? "" : " on a raw device")
        ]
        if isInUse {
            lines.append(
                "a replica runs here: what comes after its durable mark may be in flight, and segments may be recycled")
        }
        return lines
    }
    static func copy(_ copy: SuperblockCopy) -> String {
        switch copy {
        case .empty: return "empty"
        case .unreadable: return "unreadable: it does not match its checksum"
        case .readable(let s):
            let forgetful = s.isForgetful ? ", non-voting" : ""
            return
                "update \(s.sequence), generation \(s.generation), log from \(s.logStart), durable to \(s.durableMark)"
                + "\(forgetful), "
                + (s.snapshot.map { "snapshot of slot \($0.slot) in snapshot/\($0.file)" } ?? "no snapshot")
                + (s.quorums.map { ", \($0)" } ?? "")
        }
    }
    static func end(_ end: LogEnd) -> String {
        switch end {
        case .clean: "the end: nothing was written here"
        case .torn: "the torn end: a write that was cut off; a start cuts it off"
        case .leftBehind: "the end: what follows was left behind by an earlier incarnation and is never valid again"
        case .full: "the end: the log is as long as its segments allow"
        case .damaged: "damaged to the end: something had been durable here, and no record follows"
        }
    }

    // MARK: records

    static func entry(_ entry: Entry) -> String {
        if entry.kind == .members { return entry.membership(at: 0).description }
        if entry.kind == .configuration { return entry.versions.description }
        guard entry.kind == .cut else { return "nothing" }
        var last = Limits.members
        while last > 1, entry.cut[last - 1].isEmpty { last -= 1 }
        return "cut [" + (0..<last).map { entry.cut[$0].description }.joined(separator: " ") + "]"
    }
    static func item(_ item: LogItem) -> String {
        switch item {
        case .promise(let ballot): "promise \(ballot)"
        case .vote(let slot, let ballot, let half, let value):
            "vote slot \(slot) in \(ballot)\(half == .fast ? " (fast)" : "") for \(entry(value))"
        case .decided(let first, let last): "decided \(first)…\(last)"
        case .outstanding(let outstanding):
            outstanding.description
        case .versions(let versions): "in force: \(versions)"
        case .closedStarts(let member, let generation):
            "closed the incarnations of replica \(member) before \(generation)"
        case .members(let members): members.description
        case .closed(let slot, let ballot): "closed slot \(slot) in \(ballot)"
        case .decidedEntry(let slot, let value): "decided \(slot): \(entry(value))"
        }
    }
    static func content(_ record: InspectedRecord) -> String {
        let batch = record.header.content
        if !record.isWhole { return "DAMAGED payload of \(record.header.summary)" }
        switch record.header.kind {
        case .batch where batch.form == .note:
            return
                "lane \(batch.lane) \(batch.generation):\(batch.sequence), a note on the schema, \(Format.grouped(batch.payloadBytes)) bytes"
        case .batch:
            return "lane \(batch.lane) \(batch.generation):\(batch.sequence), \(Format.grouped(batch.count)) commands, "
                + "\(Format.grouped(batch.payloadBytes)) bytes"
                + (BatchCommands.uncompressedBytes(of: record).map { ", compressed from \(Format.grouped($0))" } ?? "")
        case .items:
            guard let items = record.items else { return "items that this version does not know" }
            return items.map(item).joined(separator: "; ")
        case .empty: return "marks as durable what is before \(record.header.durableMark)"
        case .filler: return "to the end of the segment"
        }
    }
    static func kind(_ kind: RecordKind) -> String {
        switch kind {
        case .batch: "batch"
        case .items: "items"
        case .empty: "empty"
        case .filler: "filler"
        }
    }
}
