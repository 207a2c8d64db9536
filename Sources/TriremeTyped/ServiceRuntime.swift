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

    /// Calls `body` for each command that decodes and whose version is in force. The others get an empty reply, and so do those for which
    /// `body` returns `nil`. No encoded reply is empty.
    @inlinable @inline(__always)
    func execute(
        _ batch: borrowing CommandBatch, replies: inout ReplyWriter,
        _ body: (Service.Command, inout ServiceContext<Service>) -> Service.Reply?
    ) {
        let (wires, now, version) = (wires, batch.timestamp, batch.version)
        withUnsafeMutablePointer(to: &replies) { replies in
            var commands = batch.commands
            for index in 0..<batch.count {
                guard let bytes = commands.next() else { return }
                defer { replies.pointee.finish() }
                guard let command = bytes.withUnsafeBytes({ wires.command.value(from: $0) }),
                    Service.version(of: command) <= version
                else { continue }
                let origin = batch.context(of: index)
                var context = ServiceContext(
                    position: origin.position, now: now, session: origin.session, version: version, runtime: self,
                    events: ReplyWriter.events(of: replies), cause: .command(origin.position.index))
                guard let reply = body(command, &context), replies.pointee.isWanted else { continue }
                replies.pointee.append(encoded(reply, by: wires.reply))
            }
        }
    }

    /// The same for queries.
    @inlinable @inline(__always)
    func answer(
        _ queries: borrowing CommandBatch, replies: inout ReplyWriter, _ body: (Service.Query) -> Service.Answer?
    ) {
        let wires = wires
        queries.forEach(replies: &replies) { bytes, reply in
            guard let query = bytes.withUnsafeBytes({ wires.query.value(from: $0) }), let answer = body(query) else {
                return
            }
            reply.append(encoded(answer, by: wires.answer))
        }
    }

    /// A value that nests too deep has no bytes, which would say that its command was refused. It gets one that no such type decodes.
    @inlinable @inline(__always)
    func encoded<Value>(_ value: Value, by wire: Wire<Value>) -> UnsafeRawBufferPointer {
        wire.encode(value, into: &buffer)
        if buffer.bytes.isEmpty { encodeNonsense() }
        return buffer.bytes
    }
    @usableFromInline func encodeNonsense() { try? Wire<UInt8>().encode(.max, into: &buffer) }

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
