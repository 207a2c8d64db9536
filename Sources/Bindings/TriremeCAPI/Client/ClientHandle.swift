// What a trireme_client is. One dynamic call for each call from C, and none for each command.
import CTriremeAPI
import Trireme

/// What an attached and a remote client both do. A method that takes requests counts them in `taken`, also when it throws.
protocol ClientEnd: AnyObject {
    func waitUntilConnected(timeout: Duration?) throws(TriremeError)
    func submit(_ commands: SizedArray<trireme_command>, taken: inout Int) throws(TriremeError)
    /// Takes at least one of the commands that follow the first `skipped` ones. Returns how many.
    func submit(_ rest: UnsafeRawBufferPointer, like first: trireme_command, skipped: Int, deadline: Deadline?)
        throws(TriremeError) -> Int
    func read(_ queries: SizedArray<trireme_query>, taken: inout Int) throws(TriremeError)
    func subscribe(_ subscription: Subscription) throws(TriremeError)
    func unsubscribe(tag: UInt64)
    func abandonRead(tag: UInt64)
    /// Sends what the calls before have buffered.
    func flush()
    /// - Parameter timeout: `nil` for no limit.
    func poll(into completions: inout Completions, timeout: Duration?)
    /// Returns everything that was not polled yet.
    func close(timeout: Duration?) -> [KeptCompletion]
    /// Any thread.
    func wake()
    var descriptor: Int32 { get throws(TriremeError) }
    var outstanding: Int { get }
    /// Whether its polls wait for a replica in this process.
    var waitsLocally: Bool { get }
    var session: trireme_session { get }
}

final class ClientHandle {
    let end: any ClientEnd
    @exclusivity(unchecked) var sendsAtPoll: Bool = false
    @exclusivity(unchecked) private var completions: Completions = Completions()
    /// Once the client is closed: what is left to be polled.
    @exclusivity(unchecked) private var remains: ArraySlice<KeptCompletion>?

    init(_ end: any ClientEnd) { self.end = end }

    static func make(
        in result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?, _ end: () throws(TriremeError) -> any ClientEnd
    ) throws(TriremeError) {
        let result = try required(result, "client")
        result.pointee = nil
        result.pointee = Unmanaged.passRetained(ClientHandle(try end())).toOpaque()
    }
    @inline(__always)
    static func at(_ pointer: UnsafeRawPointer?) throws(TriremeError) -> ClientHandle {
        Unmanaged.fromOpaque(try required(pointer, "client")).takeUnretainedValue()
    }
    /// The end of a client that takes requests.
    @inline(__always)
    static func open(at pointer: UnsafeRawPointer?) throws(TriremeError) -> any ClientEnd {
        let handle = try at(pointer)
        guard handle.remains == nil else {
            throw TriremeError(.stopped, "the client is closed, and takes no requests: make another one")
        }
        return handle.end
    }

    var outstanding: Int { remains?.count { $0.completion.kind != TRIREME_ENTRY } ?? end.outstanding }

    func poll(into array: SizedArray<trireme_completion>, timeout: Duration?) -> Int {
        if sendsAtPoll, remains == nil { end.flush() }
        completions.begin(array)
        if remains != nil {
            while completions.room > 0, let kept = remains?.popFirst() { completions.append(kept) }
        }
        // A closed end only resets its descriptor.
        if completions.room > 0 { end.poll(into: &completions, timeout: remains == nil ? timeout : .zero) }
        return completions.count
    }
    /// Returns the timeout of a poll or a close.
    func admit(milliseconds timeout: Int32) throws(TriremeError) -> Duration? {
        if end.waitsLocally, timeout != 0 || !Callback.isRunning { try Callback.prepareToWait() }
        return duration(milliseconds: timeout)
    }

    func unsubscribe(tag: UInt64) {
        guard remains == nil else { return }
        end.unsubscribe(tag: tag)
        end.flush()
    }
    func close(timeout: Duration?) {
        guard remains == nil else { return }
        remains = end.close(timeout: timeout)[...]
        end.wake()
    }
}
