// The end of a backup, which has the blocks of the feeds' files (docs/internals/disk-format.md#feed-files).

/// The files of a data directory as they were at one moment, also beside a running replica.
struct BackupFeeds {
    /// A block without entries ends the backup. Its span counts the blocks before it.
    private static func end(after blocks: UInt128) -> FeedBlock.Header {
        FeedBlock.Header(feed: 0, span: FeedSpan(after: blocks, last: blocks), entries: .init(start: nil, count: 0))
    }

    private let feeds: [FeedFiles]
    /// The first position after the backup's slot.
    private let limit: UInt128

    /// Returns `nil` where no file has entries up to this slot.
    init?(of dataDirectory: String, owner: LogIdentity, through slot: UInt64) throws(StorageError) {
        limit = UInt128(slot + 1) << 64
        var (found, attempts) = ([FeedFiles](), 0)
        while found.isEmpty {
            let folder = FeedFolder(in: dataDirectory, of: owner)
            let names = try folder.names()
            found = [try FeedFiles(feed: 0, on: folder), try FeedFiles(feed: 1, on: folder)]
            attempts += 1
            do {
                for name in found.flatMap(\.names) { try folder.hold(name) }
                // A listing may miss a file that is renamed meanwhile.
                if try folder.names() != names, attempts < 100 { found = [] }
            } catch {
                guard error.code == .damaged, attempts < 100 else { throw error }
                found = []
            }
        }
        feeds = found
        guard feeds.contains(where: { [limit] in $0.all.first?.span.after ?? .max < limit }) else { return nil }
    }

    /// - Parameters:
    ///   - skipsDamage: whether a damaged block and the rest of its file are left out.
    ///   - goesOn: is asked after each block.
    func write(to writer: BackupWriter, at start: UInt64, skipsDamage: Bool, goesOn: () throws(StorageError) -> Void)
        throws(StorageError)
    {
        var (offset, blocks) = (start, UInt128(0))
        for files in feeds {
            for file in files.all {
                var position = file.span.after
                while position < min(file.span.last, limit),
                    let block = try Self.block(after: position, of: files, skipsDamage: skipsDamage)
                {
                    try Self.write([block.header.bytes, block.entries], to: writer, at: &offset)
                    (position, blocks) = (block.header.span.last, blocks + 1)
                    try goesOn()
                }
            }
        }
        try Self.write([Self.end(after: blocks).bytes], to: writer, at: &offset)
    }

    /// Reads every block. Returns one sentence for each damaged file.
    func damage() throws(StorageError) -> [String] {
        var found: [String] = []
        for files in feeds {
            for file in files.all {
                var position = file.span.after
                do {
                    while position < file.span.last, let block = try files.block(after: position, repairs: false) {
                        position = block.header.span.last
                    }
                } catch {
                    guard error.code == .damaged else { throw error }
                    found.append(error.message)
                }
            }
        }
        return found
    }

    private static func block(after position: UInt128, of files: FeedFiles, skipsDamage: Bool) throws(StorageError)
        -> FeedBlock?
    {
        do { return try files.block(after: position, repairs: false) } catch {
            guard error.code == .damaged else { throw error }
            if skipsDamage { return nil }
            throw StorageError(
                .io,
                "\(error), so the backup would lack kept events: back up another replica, or let a consumer read them here, "
                    + "so that this one copies them again")
        }
    }

    private static func write(_ parts: [[UInt8]], to writer: BackupWriter?, at offset: inout UInt64)
        throws(StorageError)
    {
        for part in parts {
            try part.span.bytes.withUnsafeBytes { (bytes) throws(StorageError) in try writer?.write(bytes, at: offset) }
            offset += UInt64(part.count)
        }
    }

    // MARK: Out of a backup

    /// Checks the blocks that follow a backup's snapshot, and copies them.
    static func copy(
        from reader: BackupReader, to writer: BackupWriter?, at start: UInt64, goesOn: () throws(StorageError) -> Void
    ) throws(StorageError) {
        var offset = start
        let blocks = try forEachBlock(of: reader) { (block) throws(StorageError) in
            try write([block.header.bytes, block.entries], to: writer, at: &offset)
            try goesOn()
        }
        try write([end(after: blocks).bytes], to: writer, at: &offset)
    }

    /// Makes the files of a new data directory.
    static func restore(
        from reader: BackupReader, to dataDirectory: String, owner: LogIdentity, goesOn: () throws(StorageError) -> Void
    )
        throws(StorageError)
    {
        let folder = FeedFolder(in: dataDirectory, of: owner)
        let feeds = [try FeedFiles(feed: 0, on: folder), try FeedFiles(feed: 1, on: folder)]
        try forEachBlock(of: reader) { (block) throws(StorageError) in
            try block.entries.span.bytes.withUnsafeBytes { (entries) throws(StorageError) in
                try feeds[block.header.feed].append(block.header, entries, keptBytes: 0)
            }
            try goesOn()
        }
        for files in feeds { try files.commit() }
    }

    /// Returns how many there were.
    @discardableResult
    private static func forEachBlock(of reader: BackupReader, _ body: (FeedBlock) throws(StorageError) -> Void)
        throws(StorageError) -> UInt128
    {
        var blocks: UInt128 = 0
        while true {
            let bytes = try reader.read(count: FeedBlock.Header.byteCount)
            if bytes == end(after: blocks).bytes { return blocks }
            guard let header = bytes.withUnsafeBytes(FeedBlock.Header.init), !header.span.isEmpty,
                let block = FeedBlock(header, entries: try reader.read(count: header.length))
            else { throw reader.place.damaged("block \(blocks) of its kept events does not match its checksum") }
            try body(block)
            blocks += 1
        }
    }
}

extension Superblock {
    /// Reads the feeds' files of this superblock's data directory. Returns one sentence for each damaged one.
    package func damagedFeedFiles(in dataDirectory: String) throws(StorageError) -> [String] {
        try BackupFeeds(of: dataDirectory, owner: identity, through: .max - 1)?.damage() ?? []
    }
}
