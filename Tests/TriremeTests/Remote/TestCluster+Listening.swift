// Replicas that listen for remote clients, and a client that writes the protocol by hand.
import Foundation
import Trireme
import TriremeClient
import TriremeClientProtocol
import TriremeServer

/// Counts commands. Each one emits the count and itself. A query of one byte asks for so many times 4 KiB after the count.
struct Turnstile: StateMachine {
    var count: UInt64 = 0

    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        batch.forEach(replies: &replies) { command, reply in
            count += 1
            reply.append(count)
            reply.emit(withUnsafeBytes(of: count, Array.init) + command.withUnsafeBytes { Array($0.prefix(65_536)) })
        }
    }
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        queries.forEach(replies: &replies) { query, reply in
            reply.append(count)
            if query.byteCount == 1 {
                reply.append([UInt8](repeating: 0, count: Int(query.load(UInt8.self, at: 0)) << 12))
            }
        }
    }
    func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(count) }
    mutating func restore(from reader: inout SnapshotReader) throws { count = try reader.read() }
    var digest: UInt64 { count }
}

func tally(_ bytes: some Collection<UInt8>) -> UInt64 {
    Array(bytes.prefix(8)).withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
}

/// Runs what sleeps on a thread of its own.
func onThread<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
    try await withCheckedThrowingContinuation { waiter in
        Thread.detachNewThread { waiter.resume(with: Result(catching: body)) }
    }
}

extension TestCluster {
    /// Founds the cluster, with a listener for remote clients at each replica.
    @discardableResult func listen() async throws -> TestCluster {
        for id in configuration.members.indices {
            try await start(id, format: true, Turnstile())
            listeners[id] = try ClientListener(replicas[id]!, on: "127.0.0.1:0", advertising: nil, limits: limits)
        }
        return self
    }

    /// With member 0's address alone, and timeouts for a busy machine.
    var settings: RemoteSettings {
        var settings = RemoteSettings(addresses: [listeners[0]!.address])
        (settings.timeout, settings.silenceTimeout) = (nil, .seconds(60))
        return settings
    }
}

final class BareConnection: @unchecked Sendable {
    let stream: SocketStream
    /// What the replica's greeting has said.
    private(set) var version: UInt8?

    convenience init(_ listener: ClientListener, greets: Bool = true) throws {
        try self.init(port: listener.port, version: greets ? ClientProtocol.version : nil)
    }
    /// - Parameter version: `nil` for no greeting.
    init(port: Int, version: UInt8?) throws {
        stream = SocketStream(descriptor: try makeSocket(), tls: nil)
        _ = IPAddress(v4: 0x7F00_0001).withSocketAddress(port: UInt16(port)) { connect(stream.descriptor, $0, $1) }
        guard let version else { return }
        ClientProtocol.greet(stream.output, version: version)
        ClientMessage.hello(user: [], secret: [], statusMilliseconds: 0).write(to: stream.output)
    }

    func send(_ bytes: [UInt8]) { bytes.withUnsafeBytes { stream.output.append($0) } }
    func read(_ query: [UInt8]) {
        query.withUnsafeBytes {
            ClientMessage.reads(.local, Items(count: 1, each: $0.count, bytes: $0)).write(to: stream.output)
        }
    }

    /// Sends, and reads until `isLast` says so. Returns false if the connection ends before that.
    func exchange(until isLast: (ReplicaMessage) -> Bool) async throws -> Bool {
        while true {
            if version == nil { version = try ClientProtocol.takeGreeting(stream.input) }
            while version != nil, let frame = Frame(stream.input.bytes), let body = frame.body {
                stream.input.removeFirst(frame.totalBytes)
                if isLast(try ReplicaMessage(kind: frame.kind, body: body)) { return true }
            }
            try? stream.flush()
            guard let hasMore = try? stream.receive() else { return false }
            if !hasMore { try await Task.sleep(for: .milliseconds(1)) }
        }
    }

    /// `nil` if the connection ends without one.
    func goodbye() async throws -> TriremeError? {
        var found: TriremeError?
        _ = try await exchange { message in
            if case .goodbye(let error) = message { found = error }
            return found != nil
        }
        return found
    }
}
