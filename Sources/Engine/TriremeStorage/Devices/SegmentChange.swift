// Another number of segments (`log.segments`) for a log that is there. Stream segment s lies in file s modulo their number, so with
// another number the files need other names, and more or fewer of them.
//
//     log.segments-N'/   made: links to the old files under their new names, zeros for the rest
//     log                renamed to log.segments-N: from here on no program finds a log, so an older one refuses and writes nothing
//     superblock         says N' : the change is decided
//     log.segments-N'    renamed to log; log.segments-N removed
//
// A start that finds no `log` takes the directory whose name has the superblock's number, and removes the other one.
import CTrireme
import Glibc
import TriremeCore

extension DataDirectory {
    static let otherLogPrefix = "log.segments-"
}

extension DirectoryPreparation {
    private func other(_ segments: Int) -> String { "\(path)/\(DataDirectory.otherLogPrefix)\(segments)" }
    /// What is to stay free on the disk for others.
    private static let spareBytes: UInt64 = 16 << 20
    /// Free segments that a log needs to take commands: its reserve, and the one that is being written.
    private static let spareSegments = 3

    /// Finishes a change that was interrupted, or takes it back.
    func finishChange(
        _ superblock: Superblock, _ order: [Int], _ device: inout RingDevice
    ) throws(StorageError) {
        let names = try DirectoryEntries.names(in: path) ?? []
        let others = names.filter { $0.hasPrefix(DataDirectory.otherLogPrefix) }
        guard !others.isEmpty else { return }
        let right = other(superblock.geometry.segments)
        if !names.contains("log"), others.contains(where: { "\(path)/\($0)" == right }) {
            // Copies with the other number may be left: they have to go before a log is found again.
            try device.writeSuperblock(superblock, order: order)
            afterStep()
            try DirectoryEntries.rename(right, "\(path)/log", in: path)
            afterStep()
        }
        guard try DirectoryEntries.names(in: "\(path)/log") != nil else { return }
        try removeOthers(others.map { "\(path)/\($0)" }.filter { $0 != right || names.contains("log") })
    }
    private func removeOthers(_ directories: [String]) throws(StorageError) {
        for directory in directories {
            try DirectoryEntries.removeDirectory(directory)
            afterStep()
        }
        try DirectoryEntries.sync(path)
    }

    /// Gives the log the number of segments that the configuration wants. Refuses before anything is touched.
    func change(
        _ superblock: inout Superblock, _ order: inout [Int], _ device: inout RingDevice
    ) throws(StorageError) {
        let old = superblock.geometry
        try refuseElsewhere(old)
        if wanted.segments > old.segments { try refuseWithoutRoom(old) } else { try refuseTooFew(superblock) }
        do throws(StorageError) {
            try build(old, from: old.segment(superblock.logStart))
        } catch {
            try? DirectoryEntries.removeDirectory(other(wanted.segments))
            throw error
        }
        try DirectoryEntries.rename("\(path)/log", other(old.segments), in: path)
        afterStep()
        superblock.geometry = wanted
        superblock.sequence += 1
        try device.writeSuperblock(superblock, order: order)
        order = Array(0..<Superblock.copies)
        afterStep()
        try DirectoryEntries.rename(other(wanted.segments), "\(path)/log", in: path)
        afterStep()
        try removeOthers([other(old.segments)])
        tell("data directory \(path): its log has \(wanted.segments) segments now; it had \(old.segments)")
    }

    /// - Parameter first: stream segment at which the log starts. Each file holds one of it and those that follow, or what was there a
    ///   lap before.
    private func build(_ old: LogGeometry, from first: UInt64) throws(StorageError) {
        let directory = other(wanted.segments)
        func name(_ directory: String, _ segment: UInt64, _ segments: Int) -> String {
            "\(directory)/\(DataDirectory.segmentName(Int(segment % UInt64(segments))))"
        }
        try DataDirectory.makeLogDirectory(directory)
        afterStep()
        for i in 0..<UInt64(wanted.segments) {
            let to = name(directory, first + i, wanted.segments)
            if i < UInt64(old.segments) {
                try DirectoryEntries.link(name("\(path)/log", first + i, old.segments), to)
            } else {
                try DataDirectory.makeFile(to, bytes: UInt64(wanted.segmentBytes))
            }
            afterStep()
        }
        try DirectoryEntries.sync(directory)
        try DirectoryEntries.sync(path)
    }

    /// Links and new names reach no further than a file system.
    private func refuseElsewhere(_ old: LogGeometry) throws(StorageError) {
        var log = stat()
        var all = stat()
        guard
            lstat("\(path)/log", &log) != 0 || stat(path, &all) != 0 || log.st_dev != all.st_dev
                || log.st_mode & S_IFMT != S_IFDIR
        else { return }
        throw StorageError(
            .settings,
            "data directory \(path): \(.segments) cannot change from \(old.segments) to \(wanted.segments) where `log` is a link or a mount; "
                + "set it back, or move its files into the data directory for one start. Nothing was changed")
    }
    private func refuseWithoutRoom(_ old: LogGeometry) throws(StorageError) {
        let needed = wanted.totalBytes - old.totalBytes + Self.spareBytes
        var free: UInt64 = 0
        guard trm_free_bytes(path, &free) == 0, free < needed else { return }
        throw StorageError(
            .full,
            "data directory \(path): \(.segments) was raised from \(old.segments) to \(wanted.segments), which needs \(needed >> 20) MiB more; "
                + "\(free >> 20) MiB are free: free some, or set \(.segments) back. Nothing was changed")
    }
    func refuseTooFew(_ superblock: Superblock) throws(StorageError) {
        let geometry = superblock.geometry
        var view = try ReadOnlyDirectory(at: path)
        try view.openSegments(superblock, logDevice: devicePath)
        let used = try view.usedSegments(superblock)
        let least = used + Self.spareSegments
        guard wanted.segments < least else { return }
        throw StorageError(
            .settings,
            "data directory \(path): \(.segments) was lowered from \(geometry.segments) to \(wanted.segments), but its log fills \(used) of them "
                + "and needs \(Self.spareSegments) to go on: \(min(least, geometry.segments)) is the least that works now. Nothing was changed"
        )
    }
}

extension StorageDevice where Self: ~Copyable {
    /// Segments from the start of the log to the last one that holds a record of it.
    mutating func usedSegments(_ superblock: Superblock) throws(StorageError) -> Int {
        let geometry = superblock.geometry
        let first = geometry.segment(superblock.logStart)
        var end = superblock.durableMark
        var walk = RecordWalk(superblock)
        defer { walk.close(&self) }
        var at = superblock.logStart
        while let header = try walk.nextHeader(from: at, &self) {
            end = max(end, header.offset + 1)
            at = geometry.segmentStart(header.offset) + UInt64(geometry.segmentBytes)
        }
        return end <= superblock.logStart ? 1 : Int(geometry.segment(end - 1) - first) + 1
    }
}
