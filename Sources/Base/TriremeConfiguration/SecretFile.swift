// A small text file that other users of the host must not read. No message quotes its contents.
import Glibc

package struct SecretFile: Sendable {
    package static let bytesMaximum: Int = 1 << 20

    package let path: String
    /// Such as "the key file".
    private let kind: String
    /// What to do where there is no such file.
    private let remedy: String

    package init(_ path: String, kind: String, remedy: String) {
        self.path = path
        self.kind = kind
        self.remedy = remedy
    }

    /// A refusal that begins with the file's kind and path.
    package func refusal(_ rest: String, cause: (any Error)? = nil) -> TriremeError {
        TriremeError(.invalidConfiguration, "\(kind) \(path.isEmpty ? "\"\"" : path.printable) \(rest)", cause: cause)
    }
    private var reason: String { String(cString: strerror(errno)) }

    /// The file's text, as ``SettingsEncoding`` reads it.
    /// - Parameter isPublic: other users may read it, as they may a certificate.
    package func read(isPublic: Bool = false) throws(TriremeError) -> String {
        // A named pipe without a writer would block for ever.
        let file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard file >= 0 else {
            throw refusal(
                "cannot be read (\(reason)): " + (errno == ENOENT ? remedy : "give this user read access to it"),
                cause: PassingCause())
        }
        defer { close(file) }
        var status = stat()
        guard fstat(file, &status) == 0, [S_IFREG, S_IFIFO].contains(status.st_mode & S_IFMT) else {
            throw refusal("is not a regular file: \(remedy)")
        }
        guard isPublic || status.st_mode & (0o007 | S_IWGRP) == 0 else {
            throw refusal("is open to other users (mode \(String(status.st_mode & 0o777, radix: 8))): chmod 600 it")
        }
        if !isPublic { CoreDumps.disable() }
        // A pipe with a writer, such as a shell's <(…), is read to its end.
        _ = fcntl(file, F_SETFL, 0)
        var bytes = [UInt8](repeating: 0, count: Self.bytesMaximum + 1)
        var count = 0
        while case let more = bytes.withUnsafeMutableBytes({
            Glibc.read(file, $0.baseAddress! + count, $0.count - count)
        }), more != 0 {
            guard more > 0 || errno == EINTR else { throw refusal("cannot be read (\(reason)): check its disk") }
            count += max(0, more)
        }
        guard count <= Self.bytesMaximum else {
            throw refusal("has more than \(Self.bytesMaximum >> 20) MiB, so it is some other file: \(remedy)")
        }
        return String(decoding: SettingsEncoding.utf8(Array(bytes[..<count])), as: UTF8.self)
    }

    /// Makes the file for its owner alone. One that exists stays, and is an error.
    package func create(_ text: String) throws(TriremeError) {
        CoreDumps.disable()
        try write(text, to: path, like: nil)
        syncDirectory(of: path)
    }

    /// Reads the file and replaces it in one step, with the same owner and mode. Two such calls do not interleave.
    /// - Parameter beforeReplacing: the file stays as it is if this throws.
    package func update(
        beforeReplacing: () throws(TriremeError) -> Void = {}, _ change: (String) throws(TriremeError) -> String
    ) throws(TriremeError) {
        // A symbolic link stays one.
        guard let resolved = realpath(path, nil) else { throw refusal("cannot be read (\(reason)): \(remedy)") }
        defer { free(resolved) }
        let target = String(cString: resolved)
        let lock = open(directory(of: target), O_RDONLY | O_CLOEXEC)
        defer { close(lock) }
        flock(lock, LOCK_EX)
        let text = try change(try read())
        var status = stat()
        stat(target, &status)
        unlink(target + ".new")
        try write(text, to: target + ".new", like: status)
        defer { unlink(target + ".new") }
        try beforeReplacing()
        guard rename(target + ".new", target) == 0 else {
            throw refusal("cannot be replaced (\(reason)): change a copy, and put that in its place")
        }
        fsync(lock)
    }

    private func write(_ text: String, to target: String, like earlier: stat?) throws(TriremeError) {
        let file = open(target, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0o600)
        guard file >= 0 else {
            throw refusal(
                errno == EEXIST
                    ? "exists, and may be in use: choose another name, or remove the file first"
                    : "cannot be written (\(reason)): name a file in a folder that is writable")
        }
        defer { close(file) }
        // Root may change a file that a service's user has to read.
        if let earlier { _ = fchown(file, earlier.st_uid, earlier.st_gid) }
        fchmod(file, earlier.map { $0.st_mode & 0o777 } ?? 0o600)
        guard Glibc.write(file, text, text.utf8.count) == text.utf8.count, fsync(file) == 0 else {
            let error = refusal("could not be written whole (\(reason)): free some room on its disk")
            unlink(target)
            throw error
        }
    }

    private func directory(of file: String) -> String { file.lastIndex(of: "/").map { String(file[...$0]) } ?? "." }

    private func syncDirectory(of file: String) {
        let folder = open(directory(of: file), O_RDONLY | O_CLOEXEC)
        fsync(folder)
        close(folder)
    }
}
