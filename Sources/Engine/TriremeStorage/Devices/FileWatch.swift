// Notices when a running replica's files are no longer those in its data directory. Any one thread but the reactor, since a lookup may block.
import Glibc

/// An open file outlives its name. So a replica could go on voting into files that no start will find.
public struct FileWatch: Sendable {
    private struct File {
        let path: String
        let device: dev_t
        let inode: ino_t
        /// 0 for a file whose length changes.
        let leastBytes: Int
    }
    /// A log may have thousands of segments, and a host 64 logs. So one look takes the superblock, and this share of all files.
    private static var looksPerRound: Int { 12 }

    private var files: [File] = []
    private var looks: Int = 0

    public init(_ directory: borrowing DataDirectory) {
        for file in DataDirectory.files(directory.geometry, hasSegments: directory.layout == nil) {
            var status = stat()
            guard fstat(directory.descriptors[DataDirectory.index(of: file)], &status) == 0 else { continue }
            let leastBytes = if case .snapshot = file { 0 } else { Int(status.st_size) }
            files.append(
                File(
                    path: DataDirectory.path(directory.path, file), device: status.st_dev, inode: status.st_ino,
                    leastBytes: leastBytes))
        }
    }

    /// Returns what has happened to a file, with its path. Call it four times a second.
    public mutating func look() -> String? {
        looks = (looks + 1) % Self.looksPerRound
        return files.first.flatMap(Self.change)
            ?? stride(from: 1 + looks, to: files.count, by: Self.looksPerRound).lazy.compactMap { [files] in
                Self.change(of: files[$0])
            }.first
    }

    private static func change(of file: File) -> String? {
        var status = stat()
        // Other errors, such as a missing permission, do not show that the file is gone.
        guard stat(file.path, &status) == 0 else {
            return [ENOENT, ENOTDIR, ESTALE].contains(errno) ? "\(file.path) was deleted or moved" : nil
        }
        guard status.st_dev == file.device, status.st_ino == file.inode else {
            return "\(file.path) was replaced by another file"
        }
        return status.st_size < file.leastBytes ? "\(file.path) was cut short" : nil
    }
}
