// A folder of state files in memory, which fails at a chosen operation and knows what a power loss may leave of it.
import TriremeCore
import TriremeStorage

final class SimulatedStateDisk: StateDisk, @unchecked Sendable {
    enum Fault: CaseIterable { case kill, powerLoss, full, ioError }

    private final class Inode {
        let number: UInt64
        let isFolder: Bool
        var bytes: [UInt8] = []
        var flushed: [UInt8] = []
        var modifiedAt = 0
        /// After a failed flush the kernel takes the pages for written.
        var hasLostPages = false

        init(_ number: UInt64, isFolder: Bool) { (self.number, self.isFolder) = (number, isFolder) }
    }

    private var random: CoreRandom
    private var entries: [String: Inode] = [:]
    private var flushedEntries: [String: Inode] = [:]
    private var clock = 0
    /// Counts the operations, and the moments between them that ``reachPoint()`` is told of.
    private(set) var points = 0
    var plan: (point: Int, fault: Fault)?
    /// The process has died in an operation, and nothing is done any more.
    private(set) var crash: Fault?
    var isFull = false
    private(set) var writtenBytes = 0

    init(seed: UInt64) { random = CoreRandom(seed: seed) }

    // MARK: Faults

    /// Returns whether an I/O error strikes here.
    @discardableResult func reachPoint() -> Bool {
        points += 1
        guard let (point, fault) = plan, points >= point else { return false }
        plan = nil
        if fault == .kill || fault == .powerLoss { crash = fault }
        if fault == .full { isFull = true }
        return fault == .ioError
    }
    private func begin(_ name: String, needsRoom: Bool = false, error: StorageError.Code = .io) throws(StorageError) {
        if crash == nil, reachPoint() { throw StorageError(error, "\(name): an injected I/O error") }
        if crash != nil { throw StorageError(.io, "\(name): the process is dead") }
        if needsRoom, isFull { throw StorageError(.full, "\(name): an injected full disk") }
    }

    /// After a power loss each name that was not flushed is the old or the new one, and so are each file's bytes, unless they are wrong.
    func restart(afterPowerLoss: Bool) {
        crash = nil
        guard afterPowerLoss else { return }
        var kept: [String: Inode] = [:]
        for name in Set(entries.keys).union(flushedEntries.keys).sorted()
        where name.isEmpty || kept[Self.folder(of: name)] != nil {
            kept[name] = random.below(2) == 0 ? entries[name] : flushedEntries[name]
            guard let file = kept[name], file.bytes != file.flushed else { continue }
            file.flushed =
                [file.flushed, file.hasLostPages ? [] : file.bytes, file.bytes.map { _ in 0 }][Int(random.below(3))]
            file.bytes = file.flushed
        }
        (entries, flushedEntries) = (kept, kept)
    }

    /// Changes one byte of the snapshot's oldest table, as rot does.
    func rot(at offset: Int) {
        let tables = entries.filter { $0.key.hasPrefix("files/") && $0.value.bytes.count > offset }.values
        guard let file = tables.min(by: { $0.number < $1.number }) else {
            preconditionFailure("no snapshot has a table")
        }
        file.bytes[offset] ^= 0x40
        file.flushed = file.bytes
    }

    /// Changes each list of tables, which a start copies, so that its first two tables swap places, or it names the second twice.
    func rotLists(swaps: Bool) {
        for (name, file) in entries where name.hasPrefix("files/") && (2..<100).contains(file.bytes.count) {
            if swaps { file.bytes.swapAt(0, 1) } else { file.bytes[0] = file.bytes[1] }
            file.flushed = file.bytes
        }
    }

    // MARK: A disk

    private static func folder(of name: String) -> String {
        String(name[..<(name.lastIndex(of: "/") ?? name.startIndex)])
    }
    private func make(_ name: String, _ inode: Inode? = nil, isFolder: Bool = false) throws(StorageError) {
        guard name.isEmpty || entries[Self.folder(of: name)]?.isFolder == true else {
            throw StorageError(.io, "\(name) has no folder")
        }
        clock += 1
        entries[name] = inode ?? Inode(UInt64(clock), isFolder: isFolder)
    }
    private func file(_ name: String) throws(StorageError) -> Inode {
        guard let file = entries[name] else { throw StorageError(.damaged, "\(name) is absent") }
        return file
    }
    /// Without a fault.
    func list(_ folder: String) -> [String] {
        entries.keys.filter { !$0.isEmpty && Self.folder(of: $0) == folder }.map {
            String($0.dropFirst(folder.isEmpty ? 0 : folder.count + 1))
        }.sorted()
    }

    func path(of name: String) -> String { name }
    var freeBytes: UInt64 { isFull ? 0 : .max }
    func drawID() -> UInt128 { UInt128(random.next()) << 64 | UInt128(random.next()) }
    func isPinned(slot: UInt64) -> Bool { false }
    func names(in folder: String) throws(StorageError) -> [String] {
        try begin(folder)
        return list(folder)
    }
    func status(of name: String) throws(StorageError) -> FileStatus? {
        try begin(name)
        return entries[name].map {
            FileStatus(
                inode: $0.number, length: UInt64($0.bytes.count), modifiedAt: $0.modifiedAt, isRegular: !$0.isFolder)
        }
    }
    func makeFolder(_ name: String) throws(StorageError) {
        guard entries[name] == nil else { return }
        try begin(name, needsRoom: true)
        try make(name, isFolder: true)
    }
    func link(_ name: String, as new: String) throws(StorageError) {
        try begin(new, needsRoom: true)
        guard entries[new] == nil else { throw StorageError(.io, "\(new) exists") }
        try make(new, file(name))
    }
    func remove(_ name: String) throws(StorageError) {
        guard let inode = entries[name] else { return }
        for child in inode.isFolder ? list(name) : [] { try remove("\(name)/\(child)") }
        try begin(name)
        entries[name] = nil
    }
    func write(_ name: String, at offset: UInt64, _ bytes: UnsafeRawBufferPointer) throws(StorageError) {
        try begin(name, needsRoom: true)
        if entries[name] == nil { try make(name) }
        let file = try file(name)
        precondition(offset <= file.bytes.count, "a write leaves a hole in \(name)")
        clock += 1
        (file.bytes, file.modifiedAt) = (Array(file.bytes[..<Int(offset)]) + Array(bytes), clock)
        writtenBytes += bytes.count
    }
    func read(_ name: String, at offset: UInt64, into pages: UnsafeMutableRawBufferPointer, bypassesCache: Bool)
        throws(StorageError) -> Int
    {
        try begin(name, error: .damaged)
        return try file(name).bytes.withUnsafeBytes { all in
            let part = UnsafeRawBufferPointer(rebasing: all.dropFirst(Int(offset)).prefix(pages.count))
            pages.copyMemory(from: part)
            return part.count
        }
    }
    func sync(_ name: String) throws(StorageError) {
        do { try begin(name) } catch {
            if crash == nil { entries[name]?.hasLostPages = true }
            throw error
        }
        guard name != ".." else {
            flushedEntries[""] = entries[""]
            return
        }
        let inode = try file(name)
        if !inode.hasLostPages { inode.flushed = inode.bytes }
        guard inode.isFolder else { return }
        for child in Set(entries.keys).union(flushedEntries.keys) where !child.isEmpty && Self.folder(of: child) == name
        {
            flushedEntries[child] = entries[child]
        }
    }
}
