// The front end on a hand-moved event loop, with a replica that executes when it is told to.
import Logging
import NIOCore
import NIOEmbedded
import Trireme
import TriremeKeyValue
import TriremeRESP
import TriremeRuntime

/// A sink that keeps what is submitted until ``execute(_:)``.
final class HandSink: RespClient, RespClientProvider, @unchecked Sendable {
    var commandBytesMaximum = 4_096
    let queryBytesMaximum = 4_096
    var room = Int.max
    var isStopped = false
    var diskIsFull = false
    /// The agreed time in milliseconds, and the version of the state machine in force.
    var time: UInt64 = 1_000_000
    var version = 8
    private(set) var pending: [(tag: UInt64, bytes: [UInt8], mode: ReadMode?)] = []
    /// Of all commands that had one. Nothing judges them here.
    private(set) var envelopes: [Envelope] = []
    private var store: KeyValueStore
    private var finished: [(tag: UInt64, reply: [UInt8], failure: CommandOutcome?)] = []
    private var onOutcomes: () -> Void = {}

    init(_ limits: KeyValueLimits = KeyValueLimits()) { store = KeyValueStore(limits: limits) }

    /// Three members, two of which decide.
    let copies = 2...3
    /// Where commands wait whose reply wants so many copies.
    private(set) var held: [Int: HandSink] = [:]
    var heldRoom = Int.max

    func makeClient(copies: Int, onOutcomes: @escaping @Sendable () -> Void) -> any RespClient {
        guard copies == 0 else {
            let sink = HandSink()
            sink.onOutcomes = onOutcomes
            sink.room = heldRoom
            held[copies] = sink
            return sink
        }
        self.onOutcomes = onOutcomes
        return self
    }

    func submit(_ command: UnsafeRawBufferPointer, tag: UInt64) -> CommandOutcome.Refusal? {
        if isStopped { return .ended }
        if diskIsFull { return .diskFull }
        precondition(command.count <= commandBytesMaximum, "the front end checks the limit")
        guard pending.count < room else { return .overloaded }
        pending.append((tag, Array(command), nil))
        return nil
    }
    func submit(_ command: UnsafeRawBufferPointer, _ envelope: Envelope, tag: UInt64) -> CommandOutcome.Refusal? {
        let refusal = submit(command, tag: tag)
        if refusal == nil { envelopes.append(envelope) }
        return refusal
    }
    func read(_ query: UnsafeRawBufferPointer, mode: ReadMode, tag: UInt64) -> CommandOutcome.Refusal? {
        if isStopped { return .ended }
        precondition(query.count <= queryBytesMaximum, "a query fits into a batch")
        guard pending.count < room else { return .overloaded }
        pending.append((tag, Array(query), mode))
        return nil
    }

    func collect(_ body: (UInt64, CommandOutcome) -> Void) {
        let count = pending.count
        for (tag, reply, failure) in finished { reply.withUnsafeBytes { body(tag, failure ?? .executed($0)) } }
        precondition(pending.count == count, "a command was submitted while outcomes were collected")
        finished = []
    }

    /// Executes the oldest commands and hands their completions over. Returns how many there were.
    @discardableResult func execute(_ most: Int = .max) -> Int {
        let taken = Array(pending.prefix(most))
        pending.removeFirst(taken.count)
        for command in taken {
            let reply =
                command.mode == nil
                ? store.runBytes([command.bytes], at: time, version: version)[0]
                : store.read(command.bytes, at: time, version: version).reply
            finished.append((command.tag, reply, nil))
        }
        if !finished.isEmpty { onOutcomes() }
        return taken.count
    }

    /// Answers the oldest one without executing it.
    func answer(_ reply: [UInt8]) {
        finished.append((pending.removeFirst().tag, reply, nil))
        onOutcomes()
    }

    /// Ends the newest one otherwise, before those that were submitted earlier.
    func failLast(_ outcome: CommandOutcome) {
        finished.append((pending.removeLast().tag, [], outcome))
        onOutcomes()
    }

    /// Ends what is pending otherwise.
    func fail(_ outcome: CommandOutcome) {
        for command in pending { finished.append((command.tag, [], outcome)) }
        pending = []
        if !finished.isEmpty { onOutcomes() }
    }
}

/// One server's event loop with some clients.
final class RespHarness {
    let sink: HandSink
    let eventLoop: EmbeddedEventLoop
    let loop: RespLoop

    init(
        _ configuration: RespConfiguration = RespConfiguration(), _ sink: HandSink = HandSink(),
        eventLoop: EmbeddedEventLoop = EmbeddedEventLoop()
    ) {
        (self.sink, self.eventLoop) = (sink, eventLoop)
        loop = RespLoop(eventLoop, sink, configuration, RespShared(), Logger(label: "test"))
    }

    func connect(id: UInt64 = 7) throws -> Client {
        let channel = EmbeddedChannel(loop: eventLoop)
        try loop.accept(channel, id: id)
        channel.pipeline.fireChannelActive()
        return Client(self, channel)
    }

    struct Client {
        let harness: RespHarness
        let channel: EmbeddedChannel
        private let closed = Closed()
        private final class Closed: @unchecked Sendable { var isClosed = false }

        init(_ harness: RespHarness, _ channel: EmbeddedChannel) {
            self.harness = harness
            self.channel = channel
            let closed = closed
            channel.closeFuture.whenComplete { _ in closed.isClosed = true }
        }

        /// Sends bytes as one read, and does not execute anything.
        func send(_ text: String) throws { try channel.writeInbound(ByteBuffer(string: text)) }

        /// As a socket tells that the other side sends no more.
        func shutSendingSide() { channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed) }

        /// What has been written to the socket since the last call.
        func received() throws -> String {
            harness.eventLoop.run()
            var text = ""
            while let bytes = try channel.readOutbound(as: ByteBuffer.self) { text += String(buffer: bytes) }
            return text
        }

        /// Sends, executes everything, and returns the replies.
        func ask(_ text: String) throws -> String {
            try send(text)
            harness.eventLoop.run()
            while harness.sink.execute() > 0 { harness.eventLoop.run() }
            return try received()
        }

        var isClosed: Bool {
            harness.eventLoop.run()
            return closed.isClosed
        }
    }
}

/// A command as an array of bulk strings.
func array(_ arguments: String...) -> String { array(arguments) }

func array(_ arguments: [String]) -> String {
    "*\(arguments.count)\r\n" + arguments.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined()
}

/// The reply to a command that is too long for ``HandSink``.
let oversize =
    "-ERR command exceeds the limit of 4096 bytes: maximumCommandBytes in the cluster file sets that\r\n"

// SOCK_STREAM and SHUT_WR. A release build of this target does not find those names once it imports NIOSSL.
let streamSocket: Int32 = 1
let shutWriting: Int32 = 1
