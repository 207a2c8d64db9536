// The connections of one admin server, and the bounds on their number.
import NIOCore
import Synchronization
import Trireme

/// Unknown callers have places of their own, so they never take an operator's. Administrators have some that no other user gets.
package final class AdminConnections: Sendable {
    /// A collector and some browsers need one each.
    package static let admittedMaximum: Int = 64
    private static let reservedPlaces: Int = 16

    private struct State {
        /// Each with the caller of its last request.
        var admitted: [ObjectIdentifier: (channel: any Channel, caller: AdminCaller)] = [:]
        var unknown: UnknownCallers<any Channel>
        var takesMore: Bool = true
    }
    private let gate: AdminGate
    private let state: Mutex<State>

    init(_ policy: AdmissionPolicy, gate: AdminGate) {
        self.gate = gate
        state = Mutex(State(unknown: policy.makeWaitingList()))
    }

    /// Returns whether there is room.
    func enter(_ channel: any Channel) -> Bool {
        let id = ObjectIdentifier(channel)
        channel.closeFuture.whenComplete { _ in
            self.state.withLock { state in
                state.admitted[id] = nil
                state.unknown.remove(id)
            }
        }
        guard !gate.isOpen else { return admit(channel, as: AdminCaller()) }
        let peer = channel.remoteAddress?.ipAddress
        let loser = state.withLock { $0.takesMore ? $0.unknown.add(channel, id: id, from: peer) : channel }
        guard let loser else { return true }
        guard loser !== channel else { return false }
        gate.refusals.note(.crowded, from: loser.remoteAddress?.ipAddress)
        loser.abort()
        return true
    }

    /// Returns whether the connection has a place among those that have passed the gate. Where none is free, users that a reload has
    /// removed or changed lose theirs.
    func admit(_ channel: any Channel, as caller: AdminCaller) -> Bool {
        let id = ObjectIdentifier(channel)
        let places = Self.admittedMaximum + (caller.mayAdminister ? Self.reservedPlaces : 0)
        return state.withLock { state in
            if state.admitted[id] == nil {
                if state.admitted.count >= places {
                    for (id, old) in state.admitted where !gate.isCurrent(old.caller) {
                        state.admitted[id] = nil
                        old.channel.abort()
                    }
                }
                guard state.takesMore, state.admitted.count < places else { return false }
                state.unknown.remove(id)
            }
            state.admitted[id] = (channel, caller)
            return true
        }
    }

    /// Returns those that are open.
    func refuseMore() -> [any Channel] {
        state.withLock { state in
            state.takesMore = false
            return state.admitted.values.map { $0.channel } + state.unknown.connections
        }
    }
}
