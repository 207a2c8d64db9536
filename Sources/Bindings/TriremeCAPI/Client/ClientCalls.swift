// The functions of trireme.h that attached and remote clients share.
import CTriremeAPI
import Trireme

/// The body of a function that takes requests and says how many.
@inline(__always)
func taking(
    _ pointer: UnsafeRawPointer?, _ result: UnsafeMutablePointer<Int>?, _ error: ErrorPointer,
    _ body: (any ClientEnd, _ taken: inout Int) throws(TriremeError) -> Void
) -> Int32 {
    var taken = 0
    defer { result?.pointee = taken }
    return reporting(to: error) { () throws(TriremeError) in
        let (end, sendsAtPoll) = (try ClientHandle.open(at: pointer), try ClientHandle.at(pointer).sendsAtPoll)
        defer { if !sendsAtPoll { end.flush() } }
        try body(end, &taken)
    }
}

@_cdecl("trireme_submit")
public func submitCommands(
    _ pointer: UnsafeRawPointer?, _ commands: UnsafeRawPointer?, _ count: Int, _ taken: UnsafeMutablePointer<Int>?,
    _ error: ErrorPointer
) -> Int32 {
    taking(pointer, taken, error) { (end, taken) throws(TriremeError) in
        try end.submit(SizedArray(commands, count: count, "commands"), taken: &taken)
    }
}

@_cdecl("trireme_submit_packed")
public func submitPackedCommands(
    _ pointer: UnsafeRawPointer?, _ first: UnsafeRawPointer?, _ count: Int, _ taken: UnsafeMutablePointer<Int>?,
    _ error: ErrorPointer
) -> Int32 {
    taking(pointer, taken, error) { (end, taken) throws(TriremeError) in
        let first = try trireme_command(from: first, "first")
        try check(count: count, of: "commands")
        let all = try bytes(first.data, first.length, times: count, of: "a command")
        guard count == 0 || first.length > 0 else {
            throw .argument("the length of packed commands is 0; give empty commands to trireme_submit")
        }
        var deadlines = Deadlines()
        let deadline = try deadlines.of(first)
        while taken < count {
            let rest = UnsafeRawBufferPointer(rebasing: all[(taken * first.length)...])
            taken += try end.submit(rest, like: first, skipped: taken, deadline: deadline)
        }
    }
}

@_cdecl("trireme_read")
public func submitReads(
    _ pointer: UnsafeRawPointer?, _ queries: UnsafeRawPointer?, _ count: Int, _ taken: UnsafeMutablePointer<Int>?,
    _ error: ErrorPointer
) -> Int32 {
    taking(pointer, taken, error) { (end, taken) throws(TriremeError) in
        try end.read(SizedArray(queries, count: count, "queries"), taken: &taken)
    }
}

@_cdecl("trireme_subscribe")
public func subscribe(_ pointer: UnsafeRawPointer?, _ subscription: UnsafeRawPointer?, _ error: ErrorPointer) -> Int32 {
    taking(pointer, nil, error) { (end, _) throws(TriremeError) in
        try end.subscribe(Subscription(trireme_subscription(from: subscription, "subscription")))
    }
}

@_cdecl("trireme_unsubscribe")
public func unsubscribe(_ pointer: UnsafeRawPointer?, _ tag: UInt64, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in try ClientHandle.at(pointer).unsubscribe(tag: tag) }
}

@_cdecl("trireme_abandon_read")
public func abandonRead(_ pointer: UnsafeRawPointer?, _ tag: UInt64, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in try ClientHandle.at(pointer).end.abandonRead(tag: tag) }
}

@_cdecl("trireme_poll")
public func pollClient(
    _ pointer: UnsafeRawPointer?, _ completions: UnsafeMutableRawPointer?, _ capacity: Int, _ timeout: Int32,
    _ count: UnsafeMutablePointer<Int>?, _ error: ErrorPointer
) -> Int32 {
    count?.pointee = 0
    return reporting(to: error) { () throws(TriremeError) in
        let (handle, count) = (try ClientHandle.at(pointer), try required(count, "count"))
        guard capacity != 0 else { throw .argument("the capacity is 0; room for one completion or more is needed") }
        count.pointee = handle.poll(
            into: try SizedArray(completions, count: capacity, "completions"),
            timeout: try handle.admit(milliseconds: timeout))
    }
}

@_cdecl("trireme_descriptor")
public func getDescriptor(_ pointer: UnsafeRawPointer?, _ result: UnsafeMutablePointer<Int32>?, _ error: ErrorPointer)
    -> Int32
{
    reporting(to: error) { () throws(TriremeError) in
        try required(result, "descriptor").pointee = ClientHandle.at(pointer).end.descriptor
    }
}

@_cdecl("trireme_wake")
public func wakeClient(_ pointer: UnsafeRawPointer?, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in try ClientHandle.at(pointer).end.wake() }
}

@_cdecl("trireme_get_client_status")
public func getClientStatus(_ pointer: UnsafeRawPointer?, _ target: UnsafeMutableRawPointer?, _ error: ErrorPointer)
    -> Int32
{
    reporting(to: error) { () throws(TriremeError) in
        let handle = try ClientHandle.at(pointer)
        try trireme_client_status(
            size: 0, reserved: 0, outstanding: UInt64(handle.outstanding), session: handle.end.session
        )
        .store(in: target, "status")
    }
}

@_cdecl("trireme_wait_connected")
public func waitUntilConnected(_ pointer: UnsafeRawPointer?, _ timeout: Int32, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try ClientHandle.open(at: pointer).waitUntilConnected(timeout: duration(milliseconds: timeout))
    }
}

@_cdecl("trireme_close")
public func closeClient(_ pointer: UnsafeRawPointer?, _ timeout: Int32, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let handle = try ClientHandle.at(pointer)
        handle.close(timeout: try handle.admit(milliseconds: timeout))
    }
}

@_cdecl("trireme_client_free")
public func freeClient(_ pointer: UnsafeRawPointer?) {
    guard let pointer, ((try? ClientHandle.at(pointer))?.end as? AttachedEnd)?.isOfAgent != true else { return }
    Unmanaged<ClientHandle>.fromOpaque(pointer).release()
}
