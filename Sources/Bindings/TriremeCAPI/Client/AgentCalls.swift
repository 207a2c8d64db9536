// The functions of trireme_agent.h.
import CCallbackGate
import CTriremeAPI
import Synchronization
import Trireme
import TriremeRuntime

/// What a trireme_agent is.
private final class AgentHandle {
    /// Set when `exit` frees the agent. Its `user` may be gone from then on, so it gets no further call.
    final class Mute { let isOn: Atomic<Bool> = Atomic(false) }

    let agent: Agent
    let mute: Mute
    init(_ agent: Agent, _ mute: Mute) { (self.agent, self.mute) = (agent, mute) }
}

@_cdecl("trireme_start_agent")
public func startAgent(
    _ replica: UnsafeRawPointer?, _ options: UnsafeRawPointer?,
    _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let result = try required(result, "agent")
        result.pointee = nil
        let (replica, options) = (
            try ReplicaHandle.at(replica).replica, try trireme_agent_options(from: options, "options")
        )
        try check(flags: options.flags, known: TRIREME_WATCH, of: "the options")
        guard options.flags != 0 || options.descriptor <= 0 else {
            throw .argument("descriptor is \(options.descriptor), and the flags lack TRIREME_WATCH: set that flag")
        }
        let work = try required(options.work, "work")
        let attachment = trireme_attach_options(
            size: 0, outstanding: options.outstanding, extra_copies: options.extra_copies, reserved: options.reserved)
        let end = try AttachedEnd(to: replica, attachment, isOfAgent: true)
        let (handle, mute, port) = (ClientHandle(end), AgentHandle.Mute(), end.port)
        let agent = try Agent(at: replica.host, port: port, watching: options.flags == 0 ? nil : options.descriptor) {
            turn in
            // During `exit`, waiting at the gate would keep the replica from its end.
            if turn.isLast, mute.isOn.load(ordering: .sequentiallyConsistent) || trm_callback_is_shut() { return }
            var shown = trireme_turn(turn, isRefusing: port.refusal != nil)
            Callback.run {
                guard !mute.isOn.load(ordering: .sequentiallyConsistent) else { return }
                work(options.user, OpaquePointer(Unmanaged.passUnretained(handle).toOpaque()), &shown)
            }
            (turn.dueAt, turn.wantsRoom) = (shown.call_at_ns, shown.wants_room != 0)
            (turn.watchesDescriptor, turn.wantsEnd) = (shown.watches_descriptor != 0, shown.stops != 0)
        }
        result.pointee = Unmanaged.passRetained(AgentHandle(agent, mute)).toOpaque()
    }
}

extension trireme_turn {
    fileprivate init(_ turn: AgentTurn, isRefusing: Bool) {
        func word(_ isSet: Bool) -> UInt32 { isSet ? 1 : 0 }
        self.init(
            size: UInt32(MemoryLayout<Self>.size), is_readable: word(turn.isReadable), has_room: word(turn.isOffer),
            is_last: word(turn.isLast),
            now_ns: turn.now, call_at_ns: turn.dueAt, wants_room: word(turn.wantsRoom),
            watches_descriptor: word(turn.watchesDescriptor),
            stops: word(turn.wantsEnd), is_refusing: word(isRefusing))
    }
}

@_cdecl("trireme_wake_agent")
public func wakeAgent(_ pointer: UnsafeRawPointer?, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        Unmanaged<AgentHandle>.fromOpaque(try required(pointer, "agent")).takeUnretainedValue().agent.wake()
    }
}

@_cdecl("trireme_agent_free")
public func freeAgent(_ pointer: UnsafeRawPointer?) {
    guard let pointer else { return }
    let handle = Unmanaged<AgentHandle>.fromOpaque(pointer).takeRetainedValue()
    let isMuted = trm_callback_is_held_here()
    if isMuted { handle.mute.isOn.store(true, ordering: .sequentiallyConsistent) }
    // The hold may have ended before the store, and a call may run.
    let isOver = isMuted && trm_callback_is_held_here()
    let waits = !isOver && (try? Callback.prepareToWait()) != nil
    handle.agent.stop { waits && !trm_callback_is_shut() }
}
