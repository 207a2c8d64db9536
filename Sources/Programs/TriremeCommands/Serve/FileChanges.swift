// Notices that a file with keys, users or certificates has changed.
import Glibc

/// It polls, since inotify misses a link that now points elsewhere, as with a Kubernetes secret.
package struct FileChanges {
    /// A writer gets so long to finish, and to replace both a certificate and its private key.
    package static let interval: Duration = .seconds(1)

    private let paths: [String]
    /// Of the files that were last reported, and of those at the last look.
    private var reported: [[Int]]
    private var seen: [[Int]]
    private var dueAt: ContinuousClock.Instant

    /// Make it before the files are first read, so that no change falls in between.
    package init(_ paths: [String], now: ContinuousClock.Instant = .now) {
        (self.paths, reported, dueAt) = (paths, paths.map(Self.stamp), now + Self.interval)
        seen = reported
    }

    /// The files that have changed since they were last reported. It is empty until two looks in a row find all files the same.
    package mutating func take(now: ContinuousClock.Instant = .now) -> [String] {
        guard now >= dueAt else { return [] }
        dueAt = now + Self.interval
        let found: [[Int]] = paths.map(Self.stamp)
        guard exchange(&seen, with: found) == found else { return [] }
        let before: [[Int]] = exchange(&reported, with: found)
        return paths.indices.filter { before[$0] != found[$0] }.map { paths[$0] }
    }

    /// Whether the files are as they were last reported, so that no writer is at work.
    package var isSettled: Bool { paths.map(Self.stamp) == reported }

    /// The caller is about to read all files anyway.
    package mutating func skip() {
        reported = paths.map(Self.stamp)
        seen = reported
    }

    /// Empty for a file that is missing. The time of a change also moves with the owner and the mode.
    private static func stamp(_ path: String) -> [Int] {
        var facts = stat()
        guard stat(path, &facts) == 0 else { return [] }
        let place: [Int] = [Int(truncatingIfNeeded: facts.st_dev), Int(truncatingIfNeeded: facts.st_ino)]
        return place + [facts.st_size, facts.st_ctim.tv_sec, facts.st_ctim.tv_nsec]
    }
}
