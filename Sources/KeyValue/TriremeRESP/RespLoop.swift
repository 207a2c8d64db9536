// What the connections of one event loop share: the way to the replica and back, and the memory for reading commands.
import Glibc
import Logging
import NIOCore
import NIOSSL
import Trireme
import TriremeClient
import TriremeKeyValue
import TriremeRuntime

/// One event loop's share of the front end. It belongs to the loop's thread.
package final class RespLoop: @unchecked Sendable {
    let eventLoop: any EventLoop
    let configuration: RespConfiguration
    let shared: RespShared
    let logger: Logger
    let refusals: RefusalLog
    /// Nil without users and TLS.
    let admission: RespAdmission?
    let commandBytesMaximum: Int
    let queryBytesMaximum: Int
    @exclusivity(unchecked) var largeInput: RespLargeInput

    @exclusivity(unchecked) var parser: RespParser
    @exclusivity(unchecked) var encoder: KeyValueEncoder
    let table: RespCommandTable
    let hasShards: Bool
    let ownRanges: RespOwnRanges?
    /// Whether moves take the replies of sessions along. It stays so.
    var carriesSessions: Bool {
        hasSeenCarrying = hasSeenCarrying || configuration.node?.storeVersion() ?? 0 >= KeyValueShard.queuesVersion
        return hasSeenCarrying
    }
    private var hasSeenCarrying: Bool = false
    let usage: UsageCounter?
    var scripts = RespScripts()
    @exclusivity(unchecked) var clock = RespClock()
    /// Commands taken from sockets that ``RespShared/commands`` does not count yet.
    @exclusivity(unchecked) var commands: UInt64 = 0
    let emptyBuffer = ByteBuffer()

    private let wakeUp = RespWakeUp()
    @exclusivity(unchecked) private var client: (any RespClient)!
    /// Local reads have their own client, made with the first of them. In a shared one they would wait behind linearizable reads.
    @exclusivity(unchecked) private var localReads: (any RespClient)?
    @exclusivity(unchecked) private var isCountPlanned = false
    @exclusivity(unchecked) private var hasWaitingReads = false
    let provider: any RespClientProvider
    private(set) var isClosed = false
    private var next: RespLoop?
    /// The loop that has this one's port now, if it still runs.
    var successor: RespLoop? { next.flatMap { $0.successor ?? ($0.isClosed ? nil : $0) } }
    /// When the last page of a SCAN was asked for.
    var scannedAt: NIODeadline?
    /// By how many copies are waited for.
    private var copies: [Int: RespCopies] = [:]

    @exclusivity(unchecked) private(set) var connections: [RespConnection?] = []
    private var freeIndices: [Int] = []
    /// Connections that take no more commands, and whose last replies may still be on their way.
    private var closing: [ObjectIdentifier: any Channel] = [:]
    var closingCount: Int { closing.count }
    @exclusivity(unchecked) private var touched: [RespConnection] = []
    @exclusivity(unchecked) private var waiting = RespQueue()
    private var shedder: LoadShedder
    private var isReviewPlanned: Bool = false
    /// As of the last review.
    private var isShedding: Bool = false
    let replyRoom: RespReplyRoom
    let forecast: KeyValueForecast

    package init(
        _ eventLoop: any EventLoop, _ provider: any RespClientProvider, _ configuration: RespConfiguration,
        _ shared: RespShared, _ logger: Logger
    ) {
        self.eventLoop = eventLoop
        self.provider = provider
        self.configuration = configuration
        self.shared = shared
        self.logger = logger
        shedder = LoadShedder(configuration.overload)
        hasShards = configuration.node != nil
        (replyRoom, forecast) = (RespReplyRoom(configuration), KeyValueForecast(configuration.figures))
        table = RespCommandTable(hasShards: hasShards)
        (ownRanges, usage) = (configuration.node?.ranges, configuration.node?.host.usage)
        refusals = RefusalLog("RESP") { logger.warning("\($0)") }
        admission = RespAdmission(configuration, eventLoop, refusals)
        commandBytesMaximum = provider.commandBytesMaximum
        queryBytesMaximum = min(provider.queryBytesMaximum, commandBytesMaximum)
        largeInput = RespLargeInput(
            bytesMaximum: configuration.largeInputBytesMaximum, freeBytes: 2 * configuration.readBytes)
        // Numbers are encoded in more bytes than they have in the protocol. The few commands that pass the limit by them are refused later.
        parser = RespParser(commandBytesMaximum: commandBytesMaximum - 16, batchBytes: queryBytesMaximum)
        encoder = KeyValueEncoder(bytesMaximum: commandBytesMaximum + 64)
        let onOutcomes = wakeUp.handler(on: eventLoop) { [weak self] in self?.drain() }
        client = provider.makeClient(copies: 0, onOutcomes: onOutcomes)
        admission?.access.onReload { [weak self] in
            guard let self else { return }
            admission?.execute { for connection in self.openConnections { connection.endIfUserChanged() } }
        }
    }

    // MARK: Connections

    /// Gives a new channel its handlers.
    package func accept(_ channel: any Channel, id: UInt64) throws {
        let pipeline = channel.pipeline.syncOperations
        if let node = configuration.node { try pipeline.addHandler(RespProbe.Answerer(node)) }
        let denial = RespDenial(of: channel.remoteAddress, configuration, refusals)
        guard let admission else {
            if let denial { return try pipeline.addHandler(denial) }
            return try pipeline.addHandler(takePlace() ? makeConnection(id: id) : RespRefusal())
        }
        let limiter = RespGuard(admission)
        try pipeline.addHandler(limiter)
        if let context = admission.access.serverTLS { try pipeline.addHandler(NIOSSLServerHandler(context: context)) }
        if let denial { return try pipeline.addHandler(denial) }
        let connection = makeConnection(id: id)
        connection.awaitAdmission(limiter, peer: channel.remoteAddress)
        try pipeline.addHandler(connection)
    }

    /// Gives each connection to another loop on the same thread, between two commands.
    package func pass(to next: RespLoop) {
        guard (admission == nil) == (next.admission == nil) else { return }
        self.next = next
        next.scripts.add(scripts)
        next.scannedAt = scannedAt
        for connection in openConnections {
            connection.ending.pass()
            connection.resume()
        }
    }
    func adopt(in context: ChannelHandlerContext, after former: RespConnection) -> RespConnection {
        let connection = makeConnection(id: shared.accepted.add(1, ordering: .relaxed).newValue)
        if former.login.hasPlace { shared.connections.add(1, ordering: .relaxed) }
        // This fails only once the former one has left the pipeline.
        try? context.pipeline.syncOperations.addHandler(connection, position: .after(former))
        return connection
    }
    /// Counts a connection toward `connectionsMaximum`. Returns false if no place is free.
    func takePlace() -> Bool {
        if shared.connections.add(1, ordering: .relaxed).newValue <= configuration.connectionsMaximum { return true }
        shared.connections.subtract(1, ordering: .relaxed)
        return false
    }

    /// A connection in the table.
    private func makeConnection(id: UInt64) -> RespConnection {
        let index = freeIndices.popLast() ?? connections.count
        if index == connections.count { connections.append(nil) }
        let connection = RespConnection(self, index: index, id: id)
        connections[index] = connection
        return connection
    }

    /// Forgets a closed connection as soon as nothing is on its way that carries its index.
    func remove(_ connection: RespConnection) {
        if connection.login.hasPlace { shared.connections.subtract(1, ordering: .relaxed) }
        forget(connection)
    }

    func countAsClosing(_ channel: any Channel) {
        let key = ObjectIdentifier(channel)
        closing[key] = channel
        channel.closeFuture.assumeIsolated().whenComplete { _ in self.closing[key] = nil }
    }

    private func forget(_ connection: RespConnection) {
        guard connection.isClosed, connection.outstanding == 0, connections[connection.index] === connection else {
            return
        }
        connections[connection.index] = nil
        freeIndices.append(connection.index)
    }

    /// No more wake-ups, and nobody waits for copies from now on: the event loop is about to end. On its thread.
    package func close() {
        isClosed = true
        wakeUp.close()
        admission?.close()
        for (_, waits) in copies { waits.close() }
        // The event loop of a node goes on for the other nodes.
        guard hasShards else { return }
        for connection in openConnections { connection.endNow() }
        for channel in Array(closing.values) { channel.close(promise: nil) }
    }

    // MARK: To the replica

    /// Returns why the command was not taken.
    func submit(_ command: UnsafeRawBufferPointer, _ envelope: Envelope? = nil, tag: UInt64) -> CommandOutcome.Refusal?
    {
        planCount()
        // Those who wait for room came before.
        if waiting.mustWait { return .overloaded }
        guard let envelope else { return client.submit(command, tag: tag) }
        return client.submit(command, envelope, tag: tag)
    }
    /// Whether a command that comes now has to wait for its turn, whatever room the replica has.
    var hasEarlierWaiters: Bool { waiting.mustWait }
    /// Submits the command in the encoder as a read. It passes connections that wait with commands, but not those that wait with reads.
    func read(_ mode: ReadMode, tag: UInt64) -> CommandOutcome.Refusal? {
        planCount()
        if waiting.isEmpty { hasWaitingReads = false }
        if hasWaitingReads, waiting.mustWait { return .overloaded }
        let refusal =
            mode == .local
            ? localClient().read(encoder.command, mode: mode, tag: tag)
            : client.read(encoder.command, mode: mode, tag: tag)
        if case .overloaded = refusal { hasWaitingReads = true }
        return refusal
    }
    private func localClient() -> any RespClient {
        if let localReads { return localReads }
        let new = provider.makeClient(
            copies: 0, onOutcomes: wakeUp.handler(on: eventLoop) { [weak self] in self?.drain() })
        localReads = new
        return new
    }
    /// The shared counter is written once, after everything that can be read now has been.
    private func planCount() {
        guard !isCountPlanned else { return }
        isCountPlanned = true
        eventLoop.execute {
            self.isCountPlanned = false
            self.countCommands()
        }
    }

    /// Where those wait who want so many copies.
    func waits(copies count: Int) -> RespCopies {
        if let waits = copies[count] { return waits }
        let waits = RespCopies(eventLoop, provider, copies: count)
        copies[count] = waits
        return waits
    }

    func countCommands() {
        shared.commands.add(commands, ordering: .relaxed)
        commands = 0
    }

    /// The connection goes on when the replica has room again and those who came before have had their turn: after the next completions, or
    /// in a millisecond when none of this loop's commands is on its way.
    func waitForSink(_ connection: RespConnection) {
        waiting.add(connection)
        planRetry()
        planReview()
    }
    private func planReview() {
        guard !waiting.isEmpty || isShedding, !isClosed, !exchange(&isReviewPlanned, with: true) else { return }
        eventLoop.scheduleTask(in: .milliseconds(20)) {
            self.isReviewPlanned = false
            self.shed()
            self.planReview()
        }
    }
    /// Refuses the pipelines that have waited too long. During an overload, a client that sends no more has probably left, so it is refused at once.
    private func shed() {
        let now: UInt64 = eventLoop.now.uptimeNanoseconds
        let candidates: [RespConnection] = waiting.all.filter { $0.waitingSince != nil }
        let overdue: Set<Int> = Set(shedder.review(waitingSince: candidates.compactMap(\.waitingSince), now: now))
        isShedding = shedder.isShedding(now: now)
        guard isShedding else { return }
        let refused: [RespConnection] = candidates.indices
            .filter { overdue.contains($0) || candidates[$0].ending.isInputClosed }.map { candidates[$0] }
        for connection in refused { connection.isWaitingForSink = false }
        waiting.removeAll { !$0.isWaitingForSink }
        for connection in refused { connection.refusePipeline() }
    }
    private func planRetry() {
        guard !waiting.isEmpty, !waiting.isRetryPlanned else { return }
        waiting.isRetryPlanned = true
        eventLoop.scheduleTask(in: .milliseconds(1)) {
            self.waiting.isRetryPlanned = false
            self.retry()
        }
    }
    private func retry() {
        waiting.isBeingServed = true
        while let connection = waiting.first {
            let before = connection.submitted
            connection.isWaitingForSink = false
            connection.resume()
            guard connection.isWaitingForSink else {
                waiting.removeFirst()
                continue
            }
            // There is no room again. Who got some of it goes to the end. In an overload, that would make every pipeline late.
            if connection.submitted != before, !isShedding { waiting.moveFirstToEnd() }
            break
        }
        waiting.isBeingServed = false
        planRetry()
    }

    // MARK: From the replica

    /// The transaction over several shards that a connection has waited for is over.
    func endSpread(
        ofConnection index: Int, _ result: Result<[UInt8], KeyValueSpread.Refusal>, _ share: RespLargeInput.Share
    ) {
        var share = share
        largeInput.set(&share, toBytes: 0)
        guard let connection = connections[index] else {
            preconditionFailure("a transaction has ended for a connection that is gone")
        }
        switch result {
        case .success(let reply):
            // Only an array carries values.
            if reply.first == UInt8(ascii: "*") { replyRoom.note(foreignBytes: reply.count) }
            reply.withUnsafeBytes { connection.complete(connection.submitted &- 1, .executed($0)) }
        case .failure(let refusal):
            // A shard that is down must not keep the room for long replies taken.
            replyRoom.note(foreignBytes: 0)
            connection.completeNext(.refused(.overloaded), error: refusal.text)
        }
        connection.isPaused = false
        goOn(with: connection)
    }

    /// The connection has got an outcome that has not come from the replica's client.
    func goOn(with connection: RespConnection) {
        if connection.isClosed { forget(connection) } else if !isClosed { connection.resume() }
        if !isClosed { replyRoom.serve() }
    }

    private func drain() {
        var isTickDue = false
        func take(_ tag: UInt64, _ outcome: CommandOutcome) {
            guard tag != Self.clockTag else {
                isTickDue = ticked(outcome.reply)
                return
            }
            guard let connection = connections[Int(tag >> 32)] else {
                preconditionFailure("a completion came for a connection that is gone")
            }
            connection.complete(UInt32(truncatingIfNeeded: tag), outcome)
            if !connection.isTouched {
                connection.isTouched = true
                touched.append(connection)
            }
        }
        localReads?.collect(take)
        client.collect(take)
        // Only now, since nothing may be submitted while outcomes are collected.
        if isTickDue { tick() }
        for connection in touched {
            connection.isTouched = false
            if connection.isClosed { forget(connection) } else { connection.resume() }
        }
        touched.removeAll(keepingCapacity: true)
        if !waiting.isEmpty { retry() }
        replyRoom.serve()
    }

    var openConnections: [RespConnection] { connections.compactMap { $0?.isClosed == false ? $0 : nil } }
}
