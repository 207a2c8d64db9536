// WAIT's way into the replica: a command that changes nothing, whose reply comes once so many members hold everything that this
// replica was given before it.
import NIOCore
import TriremeKeyValue
import TriremeRuntime

/// The waits of one event loop for one number of copies; one client of the replica, made with the first of them.
///
/// One such command is under way at a time; who comes meanwhile shares the next. So what waits for a member that is down is
/// bounded by the connections, however often their time passes and they ask again.
final class RespCopies: @unchecked Sendable {
    private struct Waiter {
        let connection: RespConnection
        let number: UInt32
    }
    private let eventLoop: any EventLoop
    private let wakeUp = RespWakeUp()
    @exclusivity(unchecked) private var client: (any RespClient)!
    private var encoder: KeyValueEncoder
    private var isUnderWay = false
    private var isClosed: Bool = false
    /// Who waits for the one that is under way, and for the next, by their connections' numbers.
    @exclusivity(unchecked) private var present: [UInt64: Waiter] = [:]
    @exclusivity(unchecked) private var next: [UInt64: Waiter] = [:]

    init(_ eventLoop: any EventLoop, _ provider: any RespClientProvider, copies: Int) {
        self.eventLoop = eventLoop
        encoder = KeyValueEncoder(bytesMaximum: KeyValueEncoder.bytes(count: 0, bytes: 0))
        encoder.begin(.count, count: 0)
        let onOutcomes = wakeUp.handler(on: eventLoop) { [weak self] in self?.drain() }
        client = provider.makeClient(copies: copies, onOutcomes: onOutcomes)
    }

    /// The connection hears of it later, never during this call.
    func add(_ connection: RespConnection, number: UInt32) {
        let waiter = Waiter(connection: connection, number: number)
        guard !isUnderWay else {
            next[connection.id] = waiter
            return
        }
        present[connection.id] = waiter
        submit()
    }
    func remove(_ connection: RespConnection) {
        present[connection.id] = nil
        next[connection.id] = nil
    }
    func close() {
        isClosed = true
        wakeUp.close()
    }

    private func submit() {
        guard !isClosed else { return }
        isUnderWay = true
        guard let refusal = client.submit(encoder.command, tag: 0) else { return }
        switch refusal {
        // WAIT has a time of its own.
        case .overloaded, .diskFull, .stalled: eventLoop.scheduleTask(in: .milliseconds(1)) { self.submit() }
        default: eventLoop.execute { self.end(.refused(refusal)) }
        }
    }
    private func drain() {
        // Kept for later, since nothing may be submitted while outcomes are collected. Nobody reads the reply's bytes.
        var arrived: CommandOutcome?
        client.collect { _, outcome in arrived = outcome }
        guard let arrived else { return }
        switch arrived {
        case .refused(.diskFull), .refused(.stalled): submit()
        default: end(arrived)
        }
    }

    private func end(_ outcome: CommandOutcome) {
        let waiters = present.values
        present = next
        next = [:]
        isUnderWay = false
        if !present.isEmpty { submit() }
        for waiter in waiters { waiter.connection.completeWait(waiter.number, outcome) }
    }
}
