// What the front end makes of the commands of sessions, and of their outcomes. `make chaos` shows that real replicas execute each once.
import Testing
import Trireme
import TriremeRESP
import TriremeRuntime

@Suite struct RespSessionTests {
    private static let id = "\(ClusterID(high: 0, low: 0)):7"
    private let harness: RespHarness
    private let client: RespHarness.Client
    private var sink: HandSink { harness.sink }
    init() throws {
        var configuration = RespConfiguration()
        configuration.keepsTime = false
        harness = RespHarness(configuration)
        client = try harness.connect()
    }

    @Test func openingAndClosingAreAnsweredInTheirPlace() throws {
        try client.send("SESSION.OPEN 1500\r\nPING\r\nsession.close \(Self.id)\r\n")
        let controls = sink.pending.map { $0.bytes.withUnsafeBytes { SessionControl($0) } }
        let limits = SessionLimits(sessions: 65_536, replyBytes: 65_536, keptBytes: 64 << 20)
        #expect(controls == [.open(idleMicroseconds: 1_500_000, limits), .close])
        #expect(sink.envelopes.map(\.session) == [0, 7] && sink.envelopes.map(\.isControl) == [true, true])
        for _ in 0..<2 { sink.answer([7, 0, 0, 0, 0, 0, 0, 0]) }
        #expect(try client.received() == "$34\r\n\(Self.id)\r\n+PONG\r\n+OK\r\n")
    }

    @Test func onlyTheWrappedCommandGetsTheEnvelope() throws {
        let text = "SESSION.RUN \(Self.id) 4 2 GET n\r\nSESSION.RUN \(Self.id) 5 3 INCRBY n 40\r\nINCR n\r\n"
        #expect(try client.ask(text) == "$-1\r\n:40\r\n:41\r\n")
        #expect(sink.envelopes.map { [$0.session, $0.number, $0.oldestUnanswered] } == [[7, 4, 2], [7, 5, 3]])
    }

    @Test func aCommandThatWaitsForRoomKeepsItsEnvelope() throws {
        sink.room = 1
        #expect(try client.ask("INCR n\r\n" + array("SESSION.RUN", Self.id, "9", "0", "INCR", "n")) == ":1\r\n:2\r\n")
        #expect(sink.envelopes.map(\.number) == [9])
    }

    @Test(arguments: [
        ("SESSION.OPEN 9", "-ERR the idle timeout"), ("SESSION.OPEN 9223372036854775807", "-ERR the idle timeout"),
        ("SESSION.CLOSE 7", "-ERR that is not a session"),
        ("SESSION.CLOSE \(ClusterID(high: 0, low: 0)):0", "-ERR that is not a session"),
        ("SESSION.CLOSE \(ClusterID(high: 0, low: 1)):7", "-NOSESSION the session is of cluster"),
        ("SESSION.RUN \(id) 1 2 INCR n", "-ERR oldest-unanswered"),
        ("SESSION.RUN \(id) 1 -1 INCR n", "-ERR oldest-unanswered"),
        ("SESSION.RUN \(id) 65536 0 INCR n", "-ERR oldest-unanswered"),
        ("SESSION.RUN \(id) \(1 << 61) \(1 << 61) INCR n", "-ERR oldest-unanswered"),
        ("SESSION.RUN \(id) 0 0 MULTI", "-ERR a session takes commands on keys"),
        ("SESSION.RUN \(id) 0 0 SESSION.OPEN 10", "-ERR a session takes commands on keys"),
        ("SESSION.RUN \(id) 0 0 INCR", "-ERR wrong number of arguments for 'incr'"),
        ("SESSION.RUN \(id) 0 0 NOPE", "-ERR unknown command 'NOPE'"),
        ("MULTI\r\nSESSION.RUN \(id) 0 0 INCR n", "+OK\r\n-ERR a transaction cannot contain"),
    ])
    func badInputIsRefused(command: String, error: String) throws {
        #expect(try client.ask(command + "\r\n").utf8.starts(with: error.utf8))
        #expect(sink.envelopes.isEmpty)
    }

    @Test func eachOutcomeHasItsOwnReply() throws {
        let run = "SESSION.RUN \(Self.id) 0 0 INCR n"
        let cases: [(String, CommandOutcome, String)] = [
            (run, .refused(.ruledOut(.sessionEnded)), "-NOSESSION"),
            (run, .refused(.ruledOut(.numberRetired)), "-ERR the number is below"),
            (run, .unknown(.faulty(.dropped)), "-REPLYDROPPED"), (run, .unknown(.unresolved), "-UNKNOWN"),
            ("SESSION.OPEN 10", .refused(.ruledOut(.tooManySessions)), "-ERR the cluster has as many"),
            ("SESSION.CLOSE \(Self.id)", .refused(.ruledOut(.sessionEnded)), "+OK"),
        ]
        for (command, outcome, reply) in cases {
            try client.send(command + "\r\n")
            sink.fail(outcome)
            #expect(try client.received().hasPrefix(reply), "\(command): \(outcome)")
        }
    }
}
