// The files of one feed (PROTOCOL §17). One thread at a time.

/// A file has blocks without a gap, and no two files overlap. Only what a file's name covers counts after a crash ◆.
///
/// Only the process that has made a file appends to it, so a torn end is never read or repaired.
package final class FeedFiles {
    package struct File {
        fileprivate var content: FeedFileName
        /// It covers less than `content` until a commit.
        fileprivate var name: FeedFileName
        /// Where the next block goes; `nil` once the file is closed.
        fileprivate var end: Int?

        package var span: FeedSpan { content.span }
        package var bytes: Int { content.bytes }
    }

    private static var fileBytes: ClosedRange<Int> { 4_096...256 << 20 }
    /// A larger flush would delay the log's writes to the same disk.
    private static var uncommittedBytesMaximum: Int { 4 << 20 }

    private let feed: Int
    private let disk: any FeedDisk
    /// Oldest first.
    package private(set) var all: [File] = []
    /// Files that were never committed.
    private var leftovers: [FeedFileName] = []
    private var uncommittedBytes: Int = 0
    /// Where the blocks begin that follow those which were read last.
    private var offsets: [UInt128: Int] = [:]

    /// Lists the files, and changes nothing.
    package init(feed: Int, on disk: any FeedDisk) throws(StorageError) {
        (self.feed, self.disk) = (feed, disk)
        for name in try disk.names().sorted().compactMap(FeedFileName.init) where name.feed == feed {
            if name.span.isEmpty || name.span.after < all.last?.span.last ?? 0 {
                leftovers.append(name)
            } else {
                all.append(File(content: name, name: name))
            }
        }
    }

    package var bytes: Int { all.reduce(0) { $0 + $1.bytes } }
    var names: [String] { all.map(\.name.description) }

    // MARK: Writing

    /// Stores the first part of a block's span that no file has yet.
    ///
    /// - Parameter keptBytes: how much the feed keeps. A file takes a sixteenth, so that little is kept beyond a limit.
    package func append(_ header: FeedBlock.Header, _ entries: UnsafeRawBufferPointer, keptBytes: Int)
        throws(StorageError)
    {
        var header = header
        for file in all where file.span.continues(header.span.after) { header.span.after = file.span.last }
        var place = all.firstIndex { $0.span.after > header.span.after } ?? all.count
        if place < all.count { header.span.last = min(header.span.last, all[place].span.after) }
        guard !header.span.isEmpty else { return }
        if place > 0, all[place - 1].end != nil, all[place - 1].span.last == header.span.after {
            place -= 1
        } else {
            let empty = FeedFileName(
                feed: feed, span: FeedSpan(after: header.span.after, last: header.span.after), bytes: 0)
            all.insert(File(content: empty, name: empty, end: 0), at: place)
        }
        let (name, offset) = (all[place].name.description, all[place].end.take() ?? 0)
        do {
            try header.bytes.span.bytes.withUnsafeBytes { (bytes) throws(StorageError) in
                try disk.write(name, at: offset, bytes)
            }
            try disk.write(name, at: offset + FeedBlock.Header.byteCount, entries)
        } catch {
            if offset == 0 { try? disk.remove(all.remove(at: place).name.description) }
            throw error
        }
        all[place].content.span.last = header.span.last
        all[place].content.bytes += entries.count
        let most = min(max(max(keptBytes, bytes) / 16, Self.fileBytes.lowerBound), Self.fileBytes.upperBound)
        if all[place].bytes < most { all[place].end = offset + FeedBlock.Header.byteCount + entries.count }
        uncommittedBytes += entries.count
        if uncommittedBytes >= Self.uncommittedBytesMaximum { try commit() }
    }

    /// Makes all that was appended durable. What fails is gone.
    package func commit() throws(StorageError) {
        guard exchange(&uncommittedBytes, with: 0) > 0 else { return }
        var failure: StorageError?
        for place in all.indices.reversed() where all[place].name != all[place].content {
            do {
                // The bytes before the name that covers them ◆.
                try disk.sync(all[place].name.description)
                try rename(place, to: all[place].content)
            } catch {
                (all[place].content, all[place].end, offsets, failure) = (all[place].name, nil, [:], error)
                if all[place].span.isEmpty { try? disk.remove(all.remove(at: place).name.description) }
            }
        }
        try disk.syncNames()
        if let failure { throw failure }
    }

    /// Removes all entries after a position, durably.
    package func cut(after position: UInt128) throws(StorageError) {
        try commit()
        while let name = leftovers.last {
            try disk.remove(name.description)
            leftovers.removeLast()
        }
        while let newest = all.last, newest.span.last > position { try cut(all.count - 1, after: position) }
        // Also if nothing was removed: a process that was killed may have left renames that are not durable yet ◆.
        try disk.syncNames()
    }

    package func removeOldest() throws(StorageError) { try cut(0, after: 0) }

    private func cut(_ place: Int, after position: UInt128) throws(StorageError) {
        (offsets, all[place].end) = ([:], nil)
        var kept = all[place].name
        kept.span.last = min(kept.span.last, position)
        if kept.span.isEmpty {
            try disk.remove(all[place].name.description)
            all.remove(at: place)
            return
        }
        var walk = Walk(passed: kept.span.after)
        do { _ = try find(after: kept.span.last, in: all[place], &walk) } catch {
            guard error.code == .damaged else { throw error }
        }
        kept.bytes = walk.entryBytes
        try rename(place, to: kept)
    }

    private func rename(_ place: Int, to new: FeedFileName) throws(StorageError) {
        try disk.rename(all[place].name.description, to: new.description)
        (all[place].name, all[place].content) = (new, new)
    }

    // MARK: Reading

    private struct Walk {
        /// The last position of the blocks before `offset`.
        var passed: UInt128
        var offset: Int = 0
        var entryBytes: Int = 0
    }

    /// The block with the entry that follows a position; `nil` where no file has that.
    ///
    /// - Parameter repairs: whether a damaged block is removed. A damaged header takes the rest of its file along.
    package func block(after position: UInt128, repairs: Bool) throws(StorageError) -> FeedBlock? {
        guard let found = all.firstIndex(where: { $0.span.continues(position) }) else { return nil }
        let file = all[found]
        var walk = Walk(passed: file.span.after)
        if position > file.span.after, let offset = offsets[position] { walk = Walk(passed: position, offset: offset) }
        do throws(StorageError) {
            guard var header = try find(after: position, in: file, &walk) else { return nil }
            let start = walk.offset + FeedBlock.Header.byteCount
            let entries = try disk.read(file.name.description, at: start, count: header.length)
            header.span = header.span.clipped(to: file.span)
            guard let block = FeedBlock(header, entries: entries) else { throw damage(of: file, at: walk.offset) }
            if offsets.count > 4_096 { offsets = [:] }
            offsets[header.span.last] = start + header.length
            return block
        } catch {
            guard repairs, error.code == .damaged else { throw error }
            all.remove(at: found)
            try? rescue(after: walk, of: file)
            // A rescue that fails may remove other files.
            let place = all.firstIndex { $0.span.after > file.span.after } ?? all.count
            all.insert(file, at: place)
            // A file that the disk will not change is still never read again.
            if (try? cut(place, after: walk.passed)) == nil { leftovers.append(all.remove(at: place).name) }
            try? disk.syncNames()
            throw error
        }
    }

    /// Copies the undamaged blocks that follow a damaged one to new files.
    private func rescue(after damaged: Walk, of file: File) throws(StorageError) {
        defer { try? commit() }
        var walk = damaged
        while var header = try find(after: walk.passed, in: file, &walk) {
            let start = walk.offset + FeedBlock.Header.byteCount
            let isLater = walk.offset > damaged.offset
            walk = Walk(passed: header.span.last, offset: start + header.length)
            header.span = header.span.clipped(to: file.span)
            guard isLater, let entries = try? disk.read(file.name.description, at: start, count: header.length),
                FeedBlock(header, entries: entries) != nil
            else { continue }
            try entries.span.bytes.withUnsafeBytes { (bytes) throws(StorageError) in
                try append(header, bytes, keptBytes: 16 * file.bytes)
            }
        }
    }

    private func find(after position: UInt128, in file: File, _ walk: inout Walk) throws(StorageError) -> FeedBlock
        .Header?
    {
        while walk.passed < file.span.last {
            let bytes = try disk.read(file.name.description, at: walk.offset, count: FeedBlock.Header.byteCount)
            guard let header = bytes.withUnsafeBytes(FeedBlock.Header.init), header.feed == feed,
                header.span.after == walk.passed, !header.span.isEmpty
            else { throw damage(of: file, at: walk.offset) }
            if header.span.last > position { return header }
            walk.passed = header.span.last
            walk.offset += FeedBlock.Header.byteCount + header.length
            walk.entryBytes += header.length
        }
        return nil
    }

    private func damage(of file: File, at offset: Int) -> StorageError {
        StorageError(.damaged, "\(disk.path(of: file.name.description)) has a damaged block at byte \(offset)")
    }
}
