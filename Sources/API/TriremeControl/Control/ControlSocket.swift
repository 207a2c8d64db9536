// DIR/control: how another terminal asks a running local cluster, or a replica, for something. One line each way.
import Glibc
import TriremeCore

/// The listening side. One thread at a time serves it.
package final class ControlSocket: @unchecked Sendable {
    package struct NoAnswer: Error, CustomStringConvertible {
        let directory: String
        let seconds: Int
        package var description: String {
            "the process in \(directory) has not answered for \(seconds) s, and drops the request: it is stopped or hangs"
        }
    }

    private static let done = "done "
    private static let refused = "refused "
    private static let requestBytesMaximum: Int = 16_384
    /// An answer may be a cluster file with all its shards.
    private static let answerBytesMaximum: Int = 4 << 20
    let descriptor: Int32
    private let path: String
    /// Tells its file from a successor's.
    private let inode: ino_t?
    /// Who has sent the request that is being answered.
    package private(set) var caller: String = ""

    /// - Parameter holdsLock: the caller has locked the directory. So whoever listens there has ended, and only finishes its answers.
    /// - Throws: when another one listens there.
    package init(in directory: String, holdsLock: Bool = false) throws {
        let path = directory + "/control"
        if !holdsLock, (try? Self.connected(path)).map({ close($0) }) != nil {
            throw ControlError("another process runs in \(directory) already: end it first, or give another directory")
        }
        // Left behind by a cluster that was killed.
        unlink(path)
        let descriptor = socket(
            AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue), 0)
        do {
            // The mode of a new socket follows the umask, and nobody can connect before `listen`.
            guard try Self.withAddress(path, { bind(descriptor, $0, $1) }) == 0, chmod(path, 0o600) == 0,
                listen(descriptor, 8) == 0
            else {
                throw ControlError("the control socket \(path) cannot be made (\(String(cString: strerror(errno))))")
            }
        } catch {
            close(descriptor)
            throw error
        }
        (self.path, self.descriptor, inode) = (path, descriptor, Self.inode(at: path))
    }
    deinit {
        removeFile()
        close(descriptor)
    }
    /// Nobody connects after this.
    func removeFile() { if Self.inode(at: path) == inode { unlink(path) } }

    /// For a replica or a host, which runs without it where there can be none.
    ///
    /// - Parameter group: the setting `controlGroup`.
    package static func forServing(in directory: String, group: String?, warn: (String) -> Void) -> ControlSocket? {
        do {
            let socket = try ControlSocket(in: directory, holdsLock: true)
            if let group, let obstacle = socket.share(with: group) {
                warn(
                    "controlGroup is \(group.debugDescription), and only this user can operate the replica, since \(obstacle)"
                )
            }
            return socket
        } catch {
            warn("the operator's commands cannot reach this replica through its directory: \(error)")
            return nil
        }
    }

    /// Lets the users of a group connect. Returns why they cannot, and what to do.
    private func share(with group: String) -> String? {
        guard let id = gid_t(group) ?? Self.id(ofGroup: group), id != .max else {
            return "this host has no such group: correct the name, and restart"
        }
        guard chown(path, .max, id) == 0, chmod(path, 0o660) == 0 else {
            return
                "\(path) cannot be given to that group (\(String(cString: strerror(errno)))): add this user to the group, and restart"
        }
        return nil
    }

    private static func id(ofGroup name: String) -> gid_t? {
        var (entry, found): (group, UnsafeMutablePointer<group>?) = (group(), nil)
        // The entry lists all users of the group.
        var buffer = [CChar](repeating: 0, count: 1 << 20)
        getgrnam_r(name, &entry, &buffer, buffer.count, &found)
        return found == nil ? nil : entry.gr_gid
    }

    private static func inode(at path: String) -> ino_t? {
        var facts = stat()
        return stat(path, &facts) == 0 ? facts.st_ino : nil
    }

    /// Answers one request, if one comes within so many milliseconds.
    ///
    /// - Parameter follow: gets the request and the connection after an answer, to send more. It duplicates the descriptor to keep it.
    package func serve(
        milliseconds: Int32, _ answer: (String) throws -> String, follow: (String, Int32) -> Void = { _, _ in }
    ) {
        var waiting = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        guard poll(&waiting, 1, milliseconds) > 0 else { return }
        let connection = accept(descriptor, nil, nil)
        guard connection >= 0 else { return }
        // The replica that is about to be started shall not have it.
        _ = fcntl(connection, F_SETFD, FD_CLOEXEC)
        defer { close(connection) }
        // Who connects and says nothing shall not hold the cluster up.
        var patience = timeval(tv_sec: 1, tv_usec: 0)
        setsockopt(connection, SOL_SOCKET, SO_RCVTIMEO, &patience, socklen_t(MemoryLayout<timeval>.size))
        guard let request = Self.line(connection, bytesMaximum: Self.requestBytesMaximum) else { return }
        // Whoever has given up waiting was told that nothing is done.
        var peer = pollfd(fd: connection, events: 0, revents: 0)
        guard poll(&peer, 1, 0) == 0 else { return }
        caller = Self.caller(of: connection)
        do {
            Self.send("\(Self.done)\(try answer(request))\n", to: connection)
            follow(request, connection)
        } catch {
            Self.send("\(Self.refused)\(error)\n", to: connection)
        }
    }

    /// Asks the cluster that runs in a directory, or the replica.
    ///
    /// - Parameter absent: says that nobody runs there, and what to do.
    /// - Throws: what it refuses with, too.
    package static func ask(
        _ request: String, in directory: String, absent: String? = nil, timeoutSeconds: Int = 20
    ) throws -> String {
        try ask(request, in: directory, absent: absent, timeoutSeconds: timeoutSeconds) { answer, _ in answer }
    }
    /// - Parameter rest: gets the answer, and the connection with what follows it.
    package static func ask<Value>(
        _ request: String, in directory: String, absent: String?, timeoutSeconds: Int = 20,
        rest: (String, Int32) throws -> Value
    ) throws -> Value {
        guard let connection = try? connected(directory + "/control") else {
            guard errno != EACCES else {
                throw ControlError(
                    "\(directory)/control belongs to another user: run this as the user who runs the replica, or name your group in its controlGroup"
                )
            }
            throw ControlError(
                absent ?? "no cluster runs in \(directory): start one with trireme cluster --data \(directory)")
        }
        defer { close(connection) }
        Self.send(request + "\n", to: connection)
        var timeout = timeval(tv_sec: timeoutSeconds, tv_usec: 0)
        setsockopt(connection, SOL_SOCKET, SO_RCVTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
        errno = 0
        guard let answer = line(connection, bytesMaximum: answerBytesMaximum) else {
            guard errno != EAGAIN else { throw NoAnswer(directory: directory, seconds: timeoutSeconds) }
            throw ControlError("the process in \(directory) ended before it answered")
        }
        guard answer.hasPrefix(done) else {
            throw ControlError(Sentence(received: String(answer.dropFirst(refused.count))))
        }
        return try rest(String(answer.dropFirst(done.count)), connection)
    }

    /// A reader that has gone must not end the process with SIGPIPE.
    private static func send(_ text: String, to connection: Int32) {
        var rest = Array(text.utf8)[...]
        while !rest.isEmpty {
            let sent = rest.withUnsafeBytes { Glibc.send(connection, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)) }
            guard sent >= 0 || errno == EINTR else { return }
            rest = rest.dropFirst(max(0, sent))
        }
    }

    private static func caller(of connection: Int32) -> String {
        var peer: (process: pid_t, user: uid_t, group: gid_t) = (0, .max, 0)
        var bytes = socklen_t(MemoryLayout.size(ofValue: peer))
        getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &bytes)
        return "uid \(peer.user) on this host (process \(peer.process))"
    }

    private static func connected(_ path: String) throws -> Int32 {
        let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard try withAddress(path, { connect(descriptor, $0, $1) }) == 0 else {
            let cause = errno
            close(descriptor)
            defer { errno = cause }
            throw ControlError("nobody listens at \(path)")
        }
        return descriptor
    }

    private static func line(_ connection: Int32, bytesMaximum: Int) -> String? {
        var (bytes, piece) = ([UInt8](), [UInt8](repeating: 0, count: 16_384))
        while bytes.count < bytesMaximum {
            // A backup may follow the line, so this looks first, and then takes no more than the line.
            let count = recv(connection, &piece, min(piece.count, bytesMaximum - bytes.count), Int32(MSG_PEEK))
            if count < 0 && errno == EINTR { continue }
            guard count > 0 else { return nil }
            let end = piece[..<count].firstIndex(of: UInt8(ascii: "\n"))
            let taken: Int = end.map { $0 + 1 } ?? count
            guard read(connection, &piece, taken) == taken else { return nil }
            bytes += piece[..<(end ?? count)]
            if end != nil { return String(decoding: bytes, as: UTF8.self) }
        }
        return nil
    }

    private static func withAddress<R>(_ path: String, _ body: (UnsafePointer<sockaddr>, socklen_t) -> R) throws -> R {
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        let capacity = MemoryLayout.size(ofValue: address.sun_path)
        guard path.utf8.count < capacity else {
            throw ControlError(
                "\(path) has \(path.utf8.count) bytes; the path of a socket may have \(capacity - 1): give a shorter data directory"
            )
        }
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
        return withUnsafePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                body($0, socklen_t(MemoryLayout<sockaddr_un>.size))
            }
        }
    }
}
