// A whole server in this process, and clients that were not written for it: Debian's redis-tools.
import Foundation
import Logging
import Synchronization
import TestSupport
import Testing
import TriremeRESP

/// Runs a program of redis-tools and returns what it printed.
private func run(_ program: String, _ arguments: [String], input: String = "") throws -> (status: Int32, output: String)
{
    let process = Process()
    process.executableURL = URL(fileURLWithPath: "/usr/bin/\(program)")
    process.arguments = arguments
    let (output, given) = (Pipe(), Pipe())
    process.standardOutput = output
    process.standardError = output
    process.standardInput = given
    try process.run()
    try given.fileHandleForWriting.write(contentsOf: Data(input.utf8))
    try given.fileHandleForWriting.close()
    let bytes = try output.fileHandleForReading.readToEnd() ?? Data()
    process.waitUntilExit()
    return (process.terminationStatus, String(decoding: bytes, as: UTF8.self))
}

/// A connection without a library behind it.
final class Socket {
    let descriptor = socket(AF_INET, streamSocket, 0)

    init(port: Int) throws {
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = in_port_t(port).bigEndian
        address.sin_addr.s_addr = inet_addr("127.0.0.1")
        let status = withUnsafePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size))
            }
        }
        try #require(status == 0, "no connection to port \(port): \(String(cString: strerror(errno)))")
        // A server that stops reading must fail the test, not hang it.
        var timeout = timeval(tv_sec: 20, tv_usec: 0)
        setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
    }
    deinit { close(descriptor) }

    func send(_ text: String) {
        let (sent, count) = (write(descriptor, text, text.utf8.count), text.utf8.count)
        #expect(sent == count)
    }

    /// What one read gives.
    func receive(_ count: Int) -> String {
        var buffer = [UInt8](repeating: 0, count: count)
        let received = read(descriptor, &buffer, count)
        return String(decoding: buffer.prefix(max(0, received)), as: UTF8.self)
    }

    /// Everything up to the end of the connection.
    func receiveAll() -> String {
        var (all, buffer) = ([UInt8](), [UInt8](repeating: 0, count: 4_096))
        while case let count = read(descriptor, &buffer, buffer.count), count > 0 { all += buffer[..<count] }
        return String(decoding: all, as: UTF8.self)
    }
}

/// What a thread was told.
private final class Asked: Sendable {
    private let text = Mutex<String?>(nil)
    var output: String? {
        get { text.withLock { $0 } }
        set { text.withLock { $0 = newValue } }
    }
}

private let hasRedisTools = FileManager.default.isExecutableFile(atPath: "/usr/bin/redis-benchmark")

@Suite(.serialized, .enabled(if: hasRedisTools, "needs Debian's redis-tools"), .timeLimit(.minutes(5)))
struct LocalServerTests {
    /// A server on a free port, for the time of `body`.
    func withServer(
        threads: Int = 1, _ configuration: RespConfiguration = RespConfiguration(),
        replica: LocalReplica = LocalReplica(),
        _ body: (RespServer, LocalReplica) async throws -> Void
    ) async throws {
        var logger = Logger(label: "resp")
        logger.logLevel = .critical
        let server = try await RespServer(
            host: "127.0.0.1", port: 0, threads: threads, provider: replica.clients, configuration: configuration,
            logger: logger)
        try await body(server, replica)
        replica.stop()
        await server.stop()
    }

    @Test(arguments: [1, 2]) func redisBenchmark(_ threads: Int) async throws {
        try await withServer(threads: threads) { server, _ async throws in
            let options = [
                "-p", "\(server.port)", "-t", "ping,set,get,incr,mset", "-n", "20000", "-r", "1000", "--csv",
            ]
            for pipeline in ["1", "64"] {
                let (status, output) = try run("redis-benchmark", options + ["-c", "50", "-P", pipeline])
                #expect(status == 0 && !output.localizedCaseInsensitiveContains("error"), "\(output)")
                #expect(output.split(separator: "\n").count >= 7, "\(output)")
            }
            // INCR's key, without the random part when there is none.
            let sum = try run("redis-cli", ["-p", "\(server.port)", "DBSIZE"]).output
            #expect(Int(sum.trimmingCharacters(in: .whitespacesAndNewlines)) ?? 0 >= 1_000)
        }
    }

    @Test func everyIncrementCounts() async throws {
        try await withServer { server, _ async throws in
            let (status, output) = try run(
                "redis-benchmark",
                ["-p", "\(server.port)", "-n", "50000", "-c", "20", "-P", "100", "-q", "INCRBY", "n", "3"])
            #expect(status == 0, "\(output)")
            #expect(try run("redis-cli", ["-p", "\(server.port)", "GET", "n"]).output == "150000\n")
        }
    }

    /// A replica with little room and clients with little: every command is held up somewhere, and none is lost.
    @Test func everythingIsHeldUp() async throws {
        var configuration = RespConfiguration()
        configuration.pipelineMaximum = 7
        configuration.outputBytesMaximum = 2_000
        try await withServer(configuration, replica: LocalReplica(batchBytes: 4_096, buffers: 2)) {
            server, _ async throws in
            let arguments = ["-p", "\(server.port)", "-n", "20000", "-c", "20", "-P", "50", "-q"]
            #expect(try run("redis-benchmark", arguments + ["INCR", "n"]).status == 0)
            #expect(try run("redis-cli", ["-p", "\(server.port)", "GET", "n"]).output == "20000\n")
            let value = String(repeating: "v", count: 1_500)
            #expect(try run("redis-cli", ["-p", "\(server.port)", "SET", "k", value]).output == "OK\n")
            #expect(try run("redis-benchmark", arguments + ["GET", "k"]).status == 0)
        }
    }

    @Test func redisCli() async throws {
        try await withServer { server, _ async throws in
            let (status, output) = try run(
                "redis-cli", ["-p", "\(server.port)"],
                input: "SET a 1\nAPPEND a 2\nMGET a b\nHELLO 4\nNOSUCH x\nDBSIZE\n")
            #expect(status == 0)
            #expect(
                output == """
                    OK
                    2
                    12

                    NOPROTO unsupported protocol version

                    ERR unknown command 'NOSUCH', with args beginning with: 'x' 

                    1

                    """)
            let pipe = (0..<2_000).map { "SET key\($0) value\($0)\r\n" }.joined()
            let piped = try run("redis-cli", ["-p", "\(server.port)", "--pipe"], input: pipe)
            #expect(piped.output.contains("errors: 0, replies: 2000"), "\(piped.output)")
        }
    }

    @Test func clientsOverTheMaximumAreTold() async throws {
        var configuration = RespConfiguration()
        configuration.connectionsMaximum = 0
        try await withServer(configuration) { server, _ async throws in
            #expect(
                try run("redis-cli", ["-p", "\(server.port)", "PING"]).output.contains("max number of clients reached"))
        }
    }

    /// For tests that count what the replica was given.
    private static var withoutTicks: RespConfiguration {
        var configuration = RespConfiguration()
        configuration.keepsTime = false
        return configuration
    }

    /// The end of the input comes before the replica has answered anything.
    @Test func whoShutsTheSendingSideGetsTheReplies() async throws {
        try await withServer(Self.withoutTicks) { server, replica async throws in
            replica.pause(true)
            let client = try Socket(port: server.port)
            client.send("SET a 1\r\nGET a\r\n")
            shutdown(client.descriptor, shutWriting)
            try await eventually { replica.pendingCommands >= 2 }
            // The event loop has seen the end by the time that it has answered others twice.
            for _ in 0..<2 { _ = try run("redis-cli", ["-p", "\(server.port)", "PING"]) }
            replica.pause(false)
            #expect(client.receiveAll() == "+OK\r\n$1\r\n1\r\n")
        }
    }

    /// More than the buffers of both sockets hold, on both ways.
    @Test func whoReadsNothingBeforeAllIsWrittenGetsTheReplies() async throws {
        try await withServer { server, _ async throws in
            let client = try Socket(port: server.port)
            let (value, rounds) = (String(repeating: "v", count: 40_000), 750)
            client.send(String(repeating: array("SET", "k", value) + array("GET", "k"), count: rounds))
            shutdown(client.descriptor, shutWriting)
            let replies = client.receiveAll()
            // Not as an expectation of two texts of 30 MB, which would be printed.
            let isExpected = replies == String(repeating: "+OK\r\n$40000\r\n\(value)\r\n", count: rounds)
            #expect(isExpected, "\(replies.utf8.count) bytes came")
        }
    }

    /// The connection ends while the client is blocked in a write, and the socket is too full for the last replies.
    @Test(arguments: [false, true]) func aClientThatWritesPastTheEndGetsItsReplies(shutsSendingSide: Bool) async throws
    {
        try await withServer { server, _ async throws in
            let client = try Socket(port: server.port)
            let (value, rounds) = (String(repeating: "v", count: 40_000), 500)
            let commands = String(repeating: array("ECHO", value), count: rounds)
            client.send(commands + "QUIT\r\n" + commands)
            if shutsSendingSide { shutdown(client.descriptor, shutWriting) }
            let replies = client.receiveAll()
            let isExpected = replies == String(repeating: "$40000\r\n\(value)\r\n", count: rounds) + "+OK\r\n"
            #expect(isExpected, "\(replies.utf8.count) bytes came")
        }
    }

    @Test func aShutdownEndsAWaitThatNobodyAnswers() async throws {
        let server = try await RespServer(
            host: "127.0.0.1", port: 0, provider: HandSink(), configuration: Self.withoutTicks,
            logger: Logger(label: "resp"))
        let client = try Socket(port: server.port)
        client.send("PING\r\nWAIT 2 0\r\n")
        #expect(client.receive(7) == "+PONG\r\n")
        await server.retire(idleMilliseconds: 0, milliseconds: 100)
        await server.stop()
        #expect(client.receiveAll().hasPrefix("-UNKNOWN"))
    }

    @Test func whatAStoppedReplicaLeavesIsUnknown() async throws {
        let replica = LocalReplica()
        let server = try await RespServer(
            host: "127.0.0.1", port: 0, provider: replica.clients, configuration: Self.withoutTicks,
            logger: Logger(label: "resp"))
        replica.pause(true)
        // Not a task: it waits, and would keep the others from running.
        let asked = Asked()
        Thread.detachNewThread {
            asked.output = try? run("redis-cli", ["-p", "\(server.port)", "SET", "a", "1"]).output
        }
        try await eventually { replica.pendingCommands != 0 }
        replica.stop()
        try await eventually { asked.output != nil }
        #expect(asked.output!.hasPrefix("UNKNOWN the replica stopped before it learned whether"))
        let after = try run("redis-cli", ["-p", "\(server.port)", "SET", "a", "1"]).output
        #expect(after.hasPrefix("TRYAGAIN this replica takes no commands now"))
        await server.stop()
    }
}
