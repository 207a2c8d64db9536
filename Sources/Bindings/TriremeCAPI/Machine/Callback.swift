// What the embedder's code may do while a replica waits for it. Any thread.
import CCallbackGate
import Glibc
import Trireme

enum Callback {
    static var isRunning: Bool { trm_callback_is_running_here() }

    @inline(__always) static func run<Value, Failure>(_ body: () throws(Failure) -> Value) throws(Failure) -> Value {
        trm_callback_enter()
        defer { trm_callback_leave() }
        return try body()
    }

    static func check(_ result: Int32, of callback: String) throws(TriremeError) {
        guard result == 0 else { throw TriremeError(.stateMachine, "the callback \(callback) has returned \(result)") }
    }

    /// Call it before anything that may wait for a replica.
    static func prepareToWait() throws(TriremeError) {
        guard !isRunning else {
            throw .argument(
                "this call may wait for a replica, which waits for the callback that made it: make it on another thread"
            )
        }
        trm_callback_resume()
    }

    /// Frees a replica or a host. During `exit`, waiting for its end would run callbacks whose statics are destroyed, so it is left behind.
    static func free(end: () -> Void, leaveBehind: () -> Void) {
        guard !trm_callback_try_shut() else { return leaveBehind() }
        if (try? prepareToWait()) != nil {
            end()
            return trm_callback_note_end()
        }
        // The caller would free its `user` next, and the callback's state would go while it is in use.
        let sentence =
            "trireme: a replica or a host was freed in a callback, which still uses its state: free it on another thread\n"
        _ = write(STDERR_FILENO, sentence, sentence.utf8.count)
        abort()
    }
}

/// `trireme_is_in_callback`.
@_cdecl("trireme_is_in_callback")
public func isInCallback() -> Int32 { Callback.isRunning ? 1 : 0 }
