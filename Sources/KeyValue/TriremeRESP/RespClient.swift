// An event loop is a client thread like any other: it submits to a port, and takes the outcomes from that port's ring when the reactor
// has woken it.
import NIOCore
import Synchronization
import TriremeRuntime

/// What the front end uses of a ``PortClient``. A protocol, so that tests can decide what becomes of each command.
package protocol RespClient: AnyObject {
    func submit(_ command: UnsafeRawBufferPointer, tag: UInt64) -> CommandOutcome.Refusal?
    func submit(_ command: UnsafeRawBufferPointer, _ envelope: Envelope, tag: UInt64) -> CommandOutcome.Refusal?
    func read(_ query: UnsafeRawBufferPointer, mode: ReadMode, tag: UInt64) -> CommandOutcome.Refusal?
    /// `body` must not submit.
    func collect(_ body: (UInt64, CommandOutcome) -> Void)
}

/// A replica as the front end sees it.
package protocol RespClientProvider: Sendable {
    /// Most bytes of one command.
    var commandBytesMaximum: Int { get }
    /// Most bytes of a command that one batch holds, and so of a read's query.
    var queryBytesMaximum: Int { get }
    /// How many members hold a command that is answered: at least, as any decision implies, and at most, if that is waited for.
    var copies: ClosedRange<Int> { get }

    /// A client for the calling thread.
    ///
    /// - Parameters:
    ///   - copies: members that hold a command, and all that was answered here before it, when its reply comes (PROTOCOL §5). 0: as many as
    ///     its decision implies. Any other client takes a few commands at a time.
    ///   - onOutcomes: called on any thread when there may be something to collect.
    func makeClient(copies: Int, onOutcomes: @escaping @Sendable () -> Void) -> any RespClient
}

/// The clients of a running replica.
package struct ReplicaClients: RespClientProvider {
    package let commandBytesMaximum: Int
    package let queryBytesMaximum: Int
    package var copies: ClosedRange<Int> { presentCopies() }
    private let presentCopies: @Sendable () -> ClosedRange<Int>
    private let gateway: ClientGateway
    private let replyBytes: Int
    package static var usualReplyBytes: Int { 4 << 20 }

    /// - Parameters:
    ///   - copies: evaluated for each use, since the members may change.
    ///   - replyBytes: of a client's ring of replies, a power of two.
    package init(
        _ gateway: ClientGateway, commandBytesMaximum: Int, queryBytesMaximum: Int,
        copies: @autoclosure @escaping @Sendable () -> ClosedRange<Int>, replyBytes: Int? = nil
    ) {
        self.replyBytes = replyBytes ?? Self.usualReplyBytes
        self.gateway = gateway
        self.commandBytesMaximum = commandBytesMaximum
        self.queryBytesMaximum = queryBytesMaximum
        presentCopies = copies
    }

    package func makeClient(copies: Int, onOutcomes: @escaping @Sendable () -> Void) -> any RespClient {
        // More commands than some dozen connections with long pipelines have in flight; a few where copies are waited for.
        let (capacity, replyBytes) = copies == 0 ? (65_536, replyBytes) : (64, 64 << 10)
        // A wake-up for each free buffer would be a second one for each batch. A loop without room has a timer instead.
        let port = gateway.makePort(
            capacity: capacity, copies: copies, replyBytes: replyBytes, wantsBuffers: false, onReplies: onOutcomes)
        guard let port else { return Portless() }
        return Owner(port, capacity: capacity)
    }

    private final class Owner: RespClient {
        @exclusivity(unchecked) private var client: PortClient
        private let port: ClientPort
        init(_ port: ClientPort, capacity: Int) {
            self.port = port
            client = PortClient(port: port, capacity: capacity)
        }
        deinit { client.leave() }

        func submit(_ command: UnsafeRawBufferPointer, tag: UInt64) -> CommandOutcome.Refusal? {
            client.submit(command, tag: tag)
        }
        func submit(_ command: UnsafeRawBufferPointer, _ envelope: Envelope, tag: UInt64) -> CommandOutcome.Refusal? {
            client.submit(command, envelope, tag: tag)
        }
        func read(_ query: UnsafeRawBufferPointer, mode: ReadMode, tag: UInt64) -> CommandOutcome.Refusal? {
            client.read(query, mode: mode, tag: tag)
        }
        func collect(_ body: (UInt64, CommandOutcome) -> Void) { client.collect(body) }
    }
    /// The replica had no port left, or there is no replica.
    final class Portless: RespClient {
        func submit(_ command: UnsafeRawBufferPointer, tag: UInt64) -> CommandOutcome.Refusal? { .ended }
        func submit(_ command: UnsafeRawBufferPointer, _ envelope: Envelope, tag: UInt64) -> CommandOutcome.Refusal? {
            .ended
        }
        func read(_ query: UnsafeRawBufferPointer, mode: ReadMode, tag: UInt64) -> CommandOutcome.Refusal? { .ended }
        func collect(_ body: (UInt64, CommandOutcome) -> Void) {}
    }
}

/// Wakes an event loop for outcomes: once, however many turns bring some before it looks.
final class RespWakeUp: Sendable {
    private let isPosted = Atomic(false)
    private let isClosed = Atomic(false)

    /// Returns what has `collect` run on the event loop soon. Any thread may call that.
    func handler(on eventLoop: any EventLoop, _ collect: @escaping @Sendable () -> Void) -> @Sendable () -> Void {
        let job: @Sendable () -> Void = { [self] in
            // Before it looks: what arrives from here on wakes the loop again.
            _ = isPosted.exchange(false, ordering: .acquiringAndReleasing)
            collect()
        }
        return { [self] in
            guard !isPosted.exchange(true, ordering: .acquiringAndReleasing) else { return }
            if !isClosed.load(ordering: .acquiring) { eventLoop.execute(job) }
        }
    }
    /// No more wake-ups: the event loop is about to end.
    func close() { isClosed.store(true, ordering: .releasing) }
}
