// Replicas without engines: the test seals their batches, orders them, and has the workers take steps.
import Testing
import Trireme
import TriremeCore
import TriremeExecution
import TriremeRuntime

extension Envelope {
    init(_ session: UInt64 = 0, _ number: UInt64 = 0, oldest: UInt64 = 0, deadline: UInt64 = 0, isControl: Bool = false)
    {
        self.init()
        (self.session, self.number, oldestUnanswered) = (session, number, oldest)
        (self.deadline, self.isControl) = (deadline, isControl)
    }
}
extension SessionControl {
    var bytes: [UInt8] { withBytes { Array($0) } }
}
extension SessionLimits {
    static let ample = SessionLimits(sessions: 100, replyBytes: 1_000, keptBytes: 1 << 20)
}

/// A command's outcome, as its client has it.
enum Heard: Equatable {
    case reply([UInt8], OrderPosition)
    case refused(CommandOutcome.Refusal)
    case unknown(CommandOutcome.Uncertainty)

    static let dropped = Heard.unknown(.faulty(.dropped))
    static func ruledOut(_ fault: ReplyFault) -> Heard { .refused(.ruledOut(fault)) }
    var reply: [UInt8]? { if case .reply(let bytes, _) = self { bytes } else { nil } }
    var session: UInt64? {
        reply.flatMap { $0.count == 8 ? $0.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) } : nil }
    }
}

/// A client of a gateway.
final class HandClient {
    private var base: PortClient

    init(_ gateway: ClientGateway) {
        base = PortClient(port: gateway.makePort(capacity: 4_096)!, capacity: 4_096)
        gateway.turnEnded()
    }
    deinit { base.leave() }

    /// Returns why the command was not taken.
    func offer(_ command: [UInt8], _ envelope: Envelope? = nil) -> CommandOutcome.Refusal? {
        command.withUnsafeBytes { bytes in
            envelope.map { base.submit(bytes, $0, tag: 0) } ?? base.submit(bytes, tag: 0)
        }
    }
    func send(_ command: [UInt8], _ envelope: Envelope? = nil, sourceLocation: SourceLocation = #_sourceLocation) {
        #expect(offer(command, envelope) == nil, sourceLocation: sourceLocation)
    }
    /// Submits commands of one length in one call, and returns how many were taken.
    func offer(all commands: [[UInt8]], _ envelope: Envelope?) -> Int {
        Array(commands.joined()).withUnsafeBytes { bytes in
            guard let envelope else { return base.submit(bytes, each: commands[0].count, tag: 0).taken }
            return base.submit(bytes, each: commands[0].count, envelope, tag: 0).taken
        }
    }
    func outcomes() -> [Heard] {
        var all: [Heard] = []
        _ = base.poll(limit: .max) { _, outcome, position in
            switch outcome {
            case .executed(let reply): all.append(.reply(Array(reply), position))
            case .refused(let refusal): all.append(.refused(refusal))
            case .unknown(let uncertainty): all.append(.unknown(uncertainty))
            }
        }
        return all
    }
}

/// A sealed batch with a copy of its payload.
final class HandBatch {
    var descriptor: BatchDescriptor
    let payload: UnsafeMutableRawBufferPointer

    init(_ bytes: [UInt8], count: Int, stride: Int = 0, form: BatchForm, lane: Int = 9, generation: UInt32 = 1) {
        payload = .allocate(byteCount: bytes.count, alignment: 8)
        payload.copyBytes(from: bytes)
        descriptor = BatchDescriptor(
            lane: ReplicaID(lane), generation: Generation(epoch: 0, counter: generation), sequence: 1,
            payloadBytes: UInt32(bytes.count), payloadChecksum: 0, count: UInt32(count),
            stride: form.field(stride: stride), digest: 0)
    }
    deinit { payload.deallocate() }

    /// The same batch in a lane whose clients nobody answers.
    func moved(toLane lane: Int = 9, generation: UInt32 = 1) -> HandBatch {
        HandBatch(
            Array(payload), count: Int(descriptor.count), stride: descriptor.commandStride, form: descriptor.form!,
            lane: lane, generation: generation)
    }
}

final class HandReplica {
    /// 0 partitions: a state machine without a router.
    typealias Shape = (partitions: Int, threads: Int)
    let lane: Int
    let shape: Shape
    let pool: BufferPool
    let gateway: ClientGateway
    let client: HandClient
    let notes: [Scribe.Notes]
    private let timersPerCall: Int
    /// With these the replica has the cluster version of feeds, and its state machine emits events. They count from the next restart on.
    var feeds: FeedSettings?
    /// Another cluster version.
    var level: UInt8? { didSet { level.map { host.use(level: $0) } } }
    private(set) var host: StateMachineHost!
    /// The monotonic clock, in nanoseconds.
    var now: UInt64 = 1_000_000

    init(
        lane: Int, _ shape: Shape, buffers: Int = 64, retained: Int = 0, timersPerCall: Int = .max,
        feeds: FeedSettings? = nil
    ) {
        self.feeds = feeds
        (self.lane, self.shape, self.timersPerCall) = (lane, shape, timersPerCall)
        pool = BufferPool(batchBytes: 4_096, own: buffers, receive: 4, reserve: 4)
        gateway = ClientGateway(pool: pool, windowBatches: 8, retainedBuffers: retained, wake: {})
        gateway.tell(.known(1), now: now)
        client = HandClient(gateway)
        notes = (0..<max(1, shape.partitions)).map { _ in Scribe.Notes() }
        restart()
    }
    /// Goes on with an empty state.
    func restart() {
        let scribe = { (place: Int) in
            Scribe(
                notes: self.notes[place], timersPerCall: self.timersPerCall,
                partition: self.feeds.map { _ in UInt8(place) })
        }
        var settings = ExecutionSettings(
            ExecutionChoice(
                shape.threads == 0 ? .fused : .partitions, partitions: notes.count, processors: shape.threads))
        settings.isDriven = true
        if let feeds { settings.feeds = feeds }
        let state = shape.partitions == 0 ? StateMachines(scribe(0)) : StateMachines(partitions: notes.count, scribe)
        host = StateMachineHost(state, sink: gateway, execution: settings)
        host.use(level: level ?? (feeds == nil ? Versions.envelopeLevel : Versions.feedLevel))
    }

    func seal() -> HandBatch? {
        guard let sealed = gateway.poll(now: now, mustSeal: true, pool: pool) else { return nil }
        defer { _ = pool.drop(sealed.buffer, .filling) }
        let bytes = Array(UnsafeRawBufferPointer(start: pool.payload(sealed.buffer), count: sealed.payloadBytes))
        return HandBatch(bytes, count: sealed.count, stride: sealed.stride, form: sealed.form, lane: lane)
    }
    func sealAll() -> [HandBatch] { Array(AnyIterator(seal)) }

    /// Workers execute the batch only once they are told to, or have no room for the next.
    func execute(_ batch: HandBatch, slot: UInt64, time: UInt64, isOwn: Bool) {
        #expect(batch.descriptor.isConsistent)
        while !host.hasRoom { step() }
        _ =
            batch.descriptor.isEmpty
            ? host.executeEmpty(batch.descriptor, slot: slot, timestamp: time)
            : host.execute(
                batch.descriptor, payload: batch.payload.baseAddress!, slot: slot, timestamp: time, isOwn: isOwn)
    }
    func step(_ worker: Int? = nil) {
        for each in 0..<shape.threads where worker ?? each == each { host.step(worker: each) }
        _ = host.takeExecuted()
    }
    func settle() {
        while host.underWay > 0 { step() }
        gateway.turnEnded()
    }

    /// The bytes of the snapshot that has begun.
    func finishSnapshot() throws -> [UInt8] {
        var (all, memory) = ([UInt8](), [UInt8](repeating: 0, count: 333))
        while true {
            step()
            let (count, isFinished) = try memory.withUnsafeMutableBytes { try host.continueSnapshot(into: $0) }
            all += memory[..<count]
            if isFinished { break }
        }
        host.endSnapshot()
        settle()
        return all
    }
    func snapshot() throws -> [UInt8] {
        try host.beginSnapshot()
        return try finishSnapshot()
    }
    func restore(_ bytes: [UInt8], pieceBytes: Int = 101, slot: UInt64 = 0) throws {
        try host.beginRestore(slot: slot)
        for start in stride(from: 0, to: bytes.count, by: pieceBytes) {
            let end = min(start + pieceBytes, bytes.count)
            try bytes[start..<end].withUnsafeBytes { try host.restore($0, isLast: end == bytes.count) }
        }
    }
    /// The part of a snapshot that comes before all partitions.
    static func section(of snapshot: [UInt8]) -> [UInt8] {
        Array(snapshot.prefix(8 + snapshot.withUnsafeBytes { $0.loadUnaligned(as: Int.self) }))
    }
}

final class HandCluster {
    let replicas: [HandReplica]
    var slot: UInt64 = 0
    var time: UInt64 = 1_000
    private(set) var log: [(batch: HandBatch, slot: UInt64, time: UInt64)] = []

    init(_ shapes: [HandReplica.Shape] = [(0, 0), (3, 2)], timersPerCall: Int = .max, feeds: FeedSettings? = nil) {
        replicas = shapes.enumerated().map { HandReplica(lane: $0, $1, timersPerCall: timersPerCall, feeds: feeds) }
    }
    subscript(lane: Int) -> HandReplica { replicas[lane] }
    /// What the first replica's first partition has seen.
    var events: [Scribe.Event] { replicas[0].notes[0].events }
    /// The keys of the commands among that.
    var keys: [UInt8] { events.compactMap { if case .command(let key, _, _, _) = $0 { key } else { nil } } }
    var moment: Moment { Moment(timestamp: time, slot: slot) }

    /// Decides the next slot.
    func order(_ batches: [HandBatch]) {
        slot += 1
        for batch in batches {
            log.append((batch, slot, time))
            for replica in replicas {
                replica.execute(batch, slot: slot, time: time, isOwn: batch.descriptor.lane.index == replica.lane)
            }
        }
    }
    func settle() { for replica in replicas { replica.settle() } }
    /// Orders an empty batch at this time.
    func tick(at time: UInt64) {
        self.time = time
        order([HandBatch([], count: 0, form: .plain)])
        settle()
    }
    /// Orders all that a replica's clients have submitted in one slot, and returns the outcomes of its first client.
    @discardableResult func run(_ lane: Int = 0) -> [Heard] {
        order(replicas[lane].sealAll())
        settle()
        return replicas[lane].client.outcomes()
    }
    /// One command in a slot of its own.
    @discardableResult func ask(_ command: [UInt8], _ envelope: Envelope? = nil, at lane: Int = 0) -> Heard? {
        replicas[lane].client.send(command, envelope)
        return run(lane).first
    }
    @discardableResult func ask(_ control: SessionControl, _ session: UInt64 = 0, oldest: UInt64 = 0) -> Heard? {
        ask(control.bytes, Envelope(session, oldest, oldest: oldest, isControl: true))
    }
    func open(idle: UInt64 = 1_000_000, _ limits: SessionLimits = .ample) throws -> UInt64 {
        try #require(ask(.open(idleMicroseconds: idle, limits))?.session)
    }
    /// Every replica starts again from its own snapshot.
    func restartAll() throws {
        for replica in replicas {
            let bytes = try replica.snapshot()
            replica.restart()
            try replica.restore(bytes, slot: slot)
        }
    }
}
