// The loops around a service's functions, and what they need beside its state. The thread that executes the partition.
import TriremeStateMachine
import TriremeWire

/// What Trireme keeps for one partition of a service. It is public because the loops are compiled into the service's module.
@_documentation(visibility: internal)
public final class ServiceRuntime<Service: ReplicatedService> {
    @usableFromInline let wires: ServiceWires<Service>
    /// Part of the replicated state.
    @usableFromInline @exclusivity(unchecked) var timers = Timers()
    /// Holds one reply or event between its encoding and its copy.
    @usableFromInline @exclusivity(unchecked) var buffer = WireBuffer()

    init(_ wires: ServiceWires<Service>) { self.wires = wires }

    /// What became of a command.
    @usableFromInline enum Outcome {
        case executed(Service.Reply)
        case refused
        /// It has changed the state, and gave no reply.
        case unanswered
    }

    /// Calls `body` for each command that decodes and whose version is in force. A refused command gets an empty reply.
    @inlinable @inline(__always)
    func execute(
        _ batch: borrowing CommandBatch, replies: inout ReplyWriter,
        _ body: (Service.Command, inout ServiceContext<Service>) -> Outcome
    ) {
        let (wires, now, version) = (wires, batch.timestamp, batch.version)
        withUnsafeMutablePointer(to: &replies) { replies in
            var commands = batch.commands
            for index in 0..<batch.count {
                guard let bytes = commands.next() else { return }
                guard let command = bytes.withUnsafeBytes({ wires.command.value(from: $0) }),
                    Service.version(of: command) <= version
                else {
                    replies.pointee.finish()
                    continue
                }
                let origin = batch.context(of: index)
                var context = ServiceContext(
                    position: origin.position, now: now, session: origin.session, version: version, runtime: self,
                    events: ReplyWriter.events(of: replies), cause: .command(origin.position.index))
                switch body(command, &context) {
                case .executed(let reply): write(reply, by: wires.reply, to: &replies.pointee)
                case .refused: replies.pointee.finish()
                case .unanswered: replies.pointee.finishAsMissing()
                }
            }
        }
    }

    /// The same for queries. `body` refuses one with `nil`.
    @inlinable @inline(__always)
    func answer(
        _ queries: borrowing CommandBatch, replies: inout ReplyWriter, _ body: (Service.Query) -> Service.Answer?
    ) {
        let wires = wires
        var all = queries.commands
        while let bytes = all.next() {
            if let query = bytes.withUnsafeBytes({ wires.query.value(from: $0) }), let answer = body(query) {
                write(answer, by: wires.answer, to: &replies)
            } else {
                replies.finish()
            }
        }
    }

    @inlinable @inline(__always)
    func write<Value>(_ value: Value, by wire: Wire<Value>, to replies: inout ReplyWriter) {
        guard replies.isWanted else { return }
        wire.withBytes(of: value, using: &buffer) { bytes in
            // A value that nests too deep has no bytes, which would say that its command was refused.
            if bytes.isEmpty { replies.finishAsMissing() } else { replies.write(bytes) }
        }
    }

    /// Gives `body` the context of a timer, or of a session's end.
    ///
    /// - Parameter number: the timer's or the session's, which gives each its own random numbers.
    func between(
        _ moment: Moment, number: UInt64, session: UInt64?, events: inout EventWriter,
        _ body: (inout ServiceContext<Service>) -> Void
    ) {
        let cause = events.cause
        withUnsafeMutablePointer(to: &events) { events in
            var context = ServiceContext(
                position: OrderPosition(slot: moment.slot, index: moment.index), now: moment.timestamp,
                session: session, version: moment.version, runtime: self, events: events, cause: cause)
            context.random = AgreedRandom(time: moment.timestamp, number: number, isSession: session != nil)
            body(&context)
        }
    }
}
