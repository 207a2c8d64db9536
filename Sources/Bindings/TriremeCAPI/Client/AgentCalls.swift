// The functions of trireme_agent.h.
import CTriremeAPI
import Trireme
import TriremeRuntime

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
        let handle = ClientHandle(end)
        let agent = try Agent(at: replica.host, port: end.port, watching: options.flags == 0 ? nil : options.descriptor)
        { turn in
            var shown = trireme_turn(turn)
            Callback.run { work(options.user, OpaquePointer(Unmanaged.passUnretained(handle).toOpaque()), &shown) }
            (turn.dueAt, turn.wantsRoom) = (shown.call_at_ns, shown.wants_room != 0)
            (turn.watchesDescriptor, turn.wantsEnd) = (shown.watches_descriptor != 0, shown.stops != 0)
        }
        result.pointee = Unmanaged.passRetained(agent).toOpaque()
    }
}

extension trireme_turn {
    fileprivate init(_ turn: AgentTurn) {
        func word(_ isSet: Bool) -> UInt32 { isSet ? 1 : 0 }
        self.init(
            size: UInt32(MemoryLayout<Self>.size), is_readable: word(turn.isReadable), has_room: word(turn.isOffer),
            is_last: word(turn.isLast),
            now_ns: turn.now, call_at_ns: turn.dueAt, wants_room: word(turn.wantsRoom),
            watches_descriptor: word(turn.watchesDescriptor),
            stops: word(turn.wantsEnd), reserved: 0)
    }
}

@_cdecl("trireme_wake_agent")
public func wakeAgent(_ pointer: UnsafeRawPointer?, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        Unmanaged<Agent>.fromOpaque(try required(pointer, "agent")).takeUnretainedValue().wake()
    }
}

@_cdecl("trireme_agent_free")
public func freeAgent(_ pointer: UnsafeRawPointer?) {
    guard let pointer else { return }
    Unmanaged<Agent>.fromOpaque(pointer).takeRetainedValue().stop(
        waitsForAbandoned: true, waits: (try? Callback.prepareToWait()) != nil)
}
