// The part of a snapshot that has the journals and the holds, from cluster version 10 on (docs/internals/disk-format.md). The reactor's thread.
import TriremeConfiguration
import TriremeStateMachine

/// Pins the chunks that exist at the snapshot's slot, and lets go of each when it is written. Only the header is copied.
struct FeedSectionWriter: ~Copyable {
    private var isWanted = false
    /// Whether the next snapshot leaves the entries out, and whether the one that is being written does.
    private var omitsNext = false
    private var omitsEntries = false
    private var header: [UInt8] = []
    /// Newest first.
    private var pinned: [(chunk: JournalChunk, bytes: Int)] = []
    /// Of the header, or else of the last of `pinned`.
    private var given = 0
    /// Of the entries in the snapshot that is being written, and in the last one that became durable or was restored.
    private var pinnedBytes = 0
    private(set) var formerBytes = 0
    /// Of the entries that go to files instead.
    private var commits: [FeedArchive.Ticket] = []

    /// The snapshot must not end before the entries up to its slot are durable, since no replay brings them back ◆.
    var awaitsFiles: Bool { commits.contains { $0.state == .pending } }

    deinit { for part in pinned { part.chunk.unpin() } }

    /// - Parameter isThere: whether the cluster version has the section.
    mutating func begin(isThere: Bool) {
        end()
        (isWanted, omitsEntries, omitsNext, pinnedBytes) = (isThere, omitsNext, false, 0)
    }
    mutating func omitEntries() { omitsNext = true }
    /// Every batch before a ``begin(isThere:)`` has finished, and no later one. The last such call counts.
    mutating func batchesFinished(_ feeds: Feeds) {
        guard isWanted else { return }
        end()
        isWanted = true
        if feeds.usesFiles { (omitsEntries, commits) = (true, feeds.commit()) }
        var writer = SnapshotWriter(capacity: 1)
        // A writer throws only beyond terabytes.
        try? writeHeader(of: feeds, to: &writer)
        header = writer.bytes
        guard !omitsEntries else { return }
        pinned = (feeds.events.pinAll() + feeds.commands.pinAll()).reversed()
        pinnedBytes = feeds.keptBytes
    }
    private func writeHeader(of feeds: Feeds, to writer: inout SnapshotWriter) throws(SnapshotError) {
        try writer.write(UInt64(0))
        try writer.write(feeds.facts.cluster.low)
        try writer.write(feeds.facts.cluster.high)
        try writer.write(UInt32(feeds.facts.eras.count))
        for era in feeds.facts.eras {
            for word in [era.cluster.low, era.cluster.high, era.lastSlot] { try writer.write(word) }
        }
        try writer.write(UInt32(feeds.facts.holds.count))
        for hold in feeds.facts.holds { try hold.write(to: &writer) }
        for journal in [feeds.events, feeds.commands] {
            try (omitsEntries ? journal.last : journal.goneThrough).write(to: &writer)
            try writer.write(UInt64(omitsEntries ? 0 : journal.keptBytes))
        }
        writer.replaceFirst(UInt64(writer.byteCount - 8))
    }

    /// Puts the next bytes into `memory`, and returns how many; `nil` when all were taken.
    mutating func take(into memory: UnsafeMutableRawBufferPointer) -> Int? {
        if !header.isEmpty {
            let part = header[given...].prefix(memory.count)
            memory.copyBytes(from: part)
            given += part.count
            if given == header.count { (header, given) = ([], 0) }
            return part.count
        }
        while let (chunk, bytes) = pinned.last {
            if given < bytes {
                let part = chunk.memory[given..<bytes].prefix(memory.count)
                memory.copyMemory(from: UnsafeRawBufferPointer(rebasing: part))
                given += part.count
                return part.count
            }
            pinned.removeLast().chunk.unpin()
            given = 0
        }
        return nil
    }
    mutating func end() {
        for part in pinned { part.chunk.unpin() }
        (isWanted, header, pinned, given, commits) = (false, [], [], 0, [])
    }
    mutating func noteDurable() { formerBytes = pinnedBytes }
    mutating func noteRestored(entryBytes: Int) { formerBytes = entryBytes }
}

/// Appends a snapshot's entries to the journals as they come, so this replica's own settings decide what it keeps.
struct FeedSectionReader {
    private enum Part { case header, events, commands, over }
    private var part = Part.over
    private var slot: UInt64 = 0
    /// The start of a header or an entry that the last piece has cut.
    private var gathered: [UInt8] = []
    private var leftBytes = (events: 0, commands: 0)
    /// Of the entries that were read, kept or not.
    private(set) var entryBytes = 0

    /// - Parameter isThere: whether the snapshot's cluster version has the section. If not, all entries through its slot are gone ◆.
    mutating func begin(_ feeds: Feeds, slot: UInt64, isThere: Bool) {
        (part, self.slot, gathered, entryBytes) = (isThere ? .header : .over, slot, [], 0)
        guard !isThere else { return }
        feeds.restart(eras: [], holds: [], eventsAfter: FeedPlace.end(of: slot), commandsAfter: FeedPlace.end(of: slot))
    }

    /// Returns what the piece has after the section; `nil` while that is not whole.
    mutating func restore(
        _ piece: UnsafeRawBufferPointer, isLast: Bool, into feeds: Feeds
    ) throws(SnapshotError) -> UnsafeRawBufferPointer? {
        guard part != .over else { return piece }
        defer { for journal in [feeds.events, feeds.commands] { journal.publish() } }
        var rest = piece
        while part != .over {
            if gathered.isEmpty, case let bytes = try neededBytes(rest), bytes <= rest.count {
                try take(.init(rebasing: rest[..<bytes]), into: feeds)
                rest = .init(rebasing: rest[bytes...])
                continue
            }
            let missing = try gathered.span.bytes.withUnsafeBytes { (bytes) throws(SnapshotError) in
                try neededBytes(bytes) - bytes.count
            }
            if missing == 0 {
                let whole = exchange(&gathered, with: [])
                try whole.span.bytes.withUnsafeBytes { (bytes) throws(SnapshotError) in try take(bytes, into: feeds) }
            } else if rest.isEmpty {
                if isLast { throw .truncated(neededBytes: missing, leftBytes: 0) }
                return nil
            } else {
                gathered.append(contentsOf: UnsafeRawBufferPointer(rebasing: rest.prefix(missing)))
                rest = .init(rebasing: rest.dropFirst(missing))
            }
        }
        return rest
    }

    /// The length of the header or entry that begins with these bytes, or as much of it as tells that length.
    private func neededBytes(_ start: UnsafeRawBufferPointer) throws(SnapshotError) -> Int {
        if part == .header { return start.count < 8 ? 8 : 8 + Int(min(start.loadUnaligned(as: UInt64.self), 1 << 40)) }
        let bytes =
            start.count < JournalEntry.headerBytes
            ? JournalEntry.headerBytes : start.loadUnaligned(as: JournalEntry.self).footprint
        guard bytes <= (part == .events ? leftBytes.events : leftBytes.commands) else {
            throw .malformed("an entry of a feed overruns its journal")
        }
        return bytes
    }

    private mutating func take(_ bytes: UnsafeRawBufferPointer, into feeds: Feeds) throws(SnapshotError) {
        if part == .header {
            try takeHeader(bytes, into: feeds)
        } else {
            let (journal, entry) = (
                part == .events ? feeds.events : feeds.commands, bytes.loadUnaligned(as: JournalEntry.self)
            )
            guard entry.place > journal.last else { throw .malformed("the entries of a feed are out of order") }
            journal.append(entry, bytes.baseAddress! + JournalEntry.headerBytes)
            entryBytes += bytes.count
            if part == .events { leftBytes.events -= bytes.count } else { leftBytes.commands -= bytes.count }
        }
        part = leftBytes.events > 0 ? .events : leftBytes.commands > 0 ? .commands : .over
    }

    private mutating func takeHeader(_ bytes: UnsafeRawBufferPointer, into feeds: Feeds) throws(SnapshotError) {
        var reader = SnapshotReader(.init(rebasing: bytes[8...]))
        func cluster() throws(SnapshotError) -> ClusterID {
            let low: UInt64 = try reader.read()
            return ClusterID(high: try reader.read(), low: low)
        }
        let writer = try cluster()
        var (eras, holds) = ([FeedFacts.Era](), [Hold]())
        for _ in 0..<(try reader.read(UInt32.self)) {
            eras.append(FeedFacts.Era(cluster: try cluster(), lastSlot: try reader.read()))
        }
        // The snapshot is a backup that has founded this cluster. One that `recover` has written names its own era.
        if writer != feeds.facts.cluster || !feeds.facts.history.isSettled {
            if eras.last?.cluster != writer { eras.append(FeedFacts.Era(cluster: writer, lastSlot: slot)) }
        }
        for _ in 0..<(try reader.read(UInt32.self)) { holds.append(try Hold(from: &reader)) }
        let eventsAfter = try FeedPlace(from: &reader)
        leftBytes.events = Int(clamping: try reader.read(UInt64.self))
        let commandsAfter = try FeedPlace(from: &reader)
        leftBytes.commands = Int(clamping: try reader.read(UInt64.self))
        guard reader.leftBytes == 0 else { throw .malformed("\(reader.leftBytes) bytes follow its holds") }
        feeds.restart(eras: eras, holds: holds, eventsAfter: eventsAfter, commandsAfter: commandsAfter)
    }
}
