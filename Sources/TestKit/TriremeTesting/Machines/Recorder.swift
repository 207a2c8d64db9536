// Copies the replies and events that a state machine writes, so that the kit can compare them.
import Trireme

/// What a state machine has done for some commands, timers and ended sessions.
struct Effects: Equatable {
    struct Command: Equatable {
        /// Its index in its slot.
        var index: UInt32
        var bytes: [UInt8]
        /// `nil` where nobody wanted it.
        var reply: [UInt8]?
    }
    struct Event: Equatable {
        var cause: EventWriter.Cause
        var partition: Int
        var bytes: [UInt8]
    }
    /// Both in the agreed order.
    var commands: [Command] = []
    var events: [Event] = []

    func events(of command: Command) -> [[UInt8]] { events.filter { $0.cause.index == command.index }.map(\.bytes) }
}

final class Recorder {
    private var effects = Effects()

    /// Returns what was recorded since the last call.
    func take() -> Effects {
        var effects = exchange(&effects, with: Effects())
        effects.commands.sort { $0.index < $1.index }
        // The sort is stable.
        effects.events.sort { ($0.cause, $0.partition) < ($1.cause, $1.partition) }
        return effects
    }

    /// Records what `apply` writes for a batch.
    func record(
        _ batch: borrowing CommandBatch, partition: Int, replies: inout ReplyWriter,
        _ apply: (borrowing CommandBatch, inout ReplyWriter) -> Void
    ) {
        let (start, firstEvent) = (replies.byteCount, Self.end(of: replies.events))
        apply(batch, &replies)
        copy(replies.events, from: firstEvent, partition: partition)
        let isWanted = replies.isWanted
        replies.withBytes { bytes in
            var written = Replies(UnsafeRawBufferPointer(rebasing: bytes[start...]))
            var (commands, number) = (batch.commands, 0)
            while number < batch.count, let command = commands.next() {
                effects.commands.append(
                    Effects.Command(
                        index: batch.context(of: number).position.index, bytes: command.withUnsafeBytes { Array($0) },
                        reply: isWanted ? Array(written.next()) : nil))
                number += 1
            }
        }
    }
    /// Records what a timer or the end of a session emits.
    func record(partition: Int, events: inout EventWriter, _ call: (inout EventWriter) -> Void) {
        let first = Self.end(of: events)
        call(&events)
        copy(events, from: first, partition: partition)
    }

    private static func end(of events: borrowing EventWriter) -> Int {
        var offset = 0
        while events.event(at: &offset) != nil {}
        return offset
    }
    private func copy(_ events: borrowing EventWriter, from start: Int, partition: Int) {
        var offset = start
        while let event = events.event(at: &offset) {
            effects.events.append(Effects.Event(cause: event.cause, partition: partition, bytes: Array(event.bytes)))
        }
    }
}
