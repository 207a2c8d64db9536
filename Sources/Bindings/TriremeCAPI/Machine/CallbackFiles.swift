// The callbacks of a trireme_machine whose state is on disk, and the call with which any callback ends its replica.
import CTriremeAPI
import Trireme

/// trireme.h tells the embedder that `save_files` runs beside the other callbacks.
final class CallbackFiles: StateFiles, @unchecked Sendable {
    private let callbacks: trireme_machine
    private let state: UnsafeMutableRawPointer

    init?(_ callbacks: trireme_machine, state: UnsafeMutableRawPointer) {
        guard callbacks.open_files != nil else { return nil }
        (self.callbacks, self.state) = (callbacks, state)
    }

    func open(work: String, saved: String?) throws {
        let result = Callback.run {
            if let saved { callbacks.open_files(state, work, saved) } else { callbacks.open_files(state, work, nil) }
        }
        try Callback.check(result, of: "open_files")
    }
    func save(to folder: String) throws {
        try Callback.check(Callback.run { callbacks.save_files(state, folder) }, of: "save_files")
    }
}

/// `trireme_fail`.
@_cdecl("trireme_fail")
public func failFromCallback(_ isDamage: Int32, _ why: UnsafePointer<CChar>?) -> Int32 {
    reporting(to: nil) { () throws(TriremeError) in
        guard failReplica(because: text(why) ?? "it gave no reason", isDamage: isDamage != 0) else {
            throw .argument("no replica has called this thread")
        }
    }
}
