// Where one thread notes the call into the state machine that it is in. A note costs six stores and no system call.
import CTrireme
import Glibc
import TriremeCore

/// One thread writes it. The watching thread reads it, and so does the next process after a crash.
public struct CallRecord {
    /// Two cache lines, so that threads share none.
    static let bytes = 128
    private enum Word {
        /// The number of calls so far, above a byte with the present call's kind or 0.
        static let state = 0
        static let slot = 1
        static let lane = 2
        static let generation = 3
        static let sequence = 4
        /// How long the present call is stuck. The watching thread writes it.
        static let stuck = 5
        /// The descriptor, plus 1, of the file that has a copy of the present call.
        static let copy = 6
    }
    private let words: UnsafeMutablePointer<UInt64>
    private let offset: Int
    /// The descriptor, plus 1, of a file that gets a copy of each note; 0: none does.
    private let copyTarget: UnsafePointer<UInt64>

    init(at offset: Int, in page: UnsafeMutableRawPointer, copyTarget: UnsafePointer<UInt64>) {
        words = (page + offset).assumingMemoryBound(to: UInt64.self)
        self.offset = offset
        self.copyTarget = copyTarget
    }

    @inline(__always)
    public func enter(_ call: MachineCall) {
        trm_store_relaxed_u64(words + Word.slot, call.slot)
        trm_store_relaxed_u64(words + Word.lane, call.lane)
        trm_store_relaxed_u64(words + Word.generation, call.generation.rawValue)
        trm_store_relaxed_u64(words + Word.sequence, call.sequence)
        trm_store_release_u64(words + Word.state, (words[Word.state] &+ 0x100) | call.kind.rawValue)
        let target = trm_load_relaxed_u64(copyTarget)
        guard target != 0 else { return }
        words[Word.copy] = target
        copy(to: target)
    }
    @inline(__always)
    public func leave() {
        trm_store_release_u64(words + Word.state, words[Word.state] & ~0xFF)
        if words[Word.copy] != 0 { copy(to: exchange(&words[Word.copy], with: 0)) }
    }
    public func during<Value>(_ kind: MachineCall.Kind, _ body: () throws -> Value) rethrows -> Value {
        enter(MachineCall(kind))
        defer { leave() }
        return try body()
    }
    /// The present call answers this remote read.
    @inline(__always)
    public func note(read address: UnsafeRawPointer?, count: Int) {
        trm_store_relaxed_u64(words + Word.lane, UInt64(count))
        trm_store_relaxed_u64(words + Word.sequence, UInt64(UInt(bitPattern: address)))
    }
    /// A part of `call` has another cause than the batch's commands.
    @inline(never)
    public func during(_ kind: MachineCall.Kind, within call: MachineCall, _ body: () -> Void) {
        var part = call
        part.kind = kind
        leave()
        enter(part)
        body()
        leave()
        enter(call)
    }
    /// A failure only loses the note.
    @inline(never)
    private func copy(to target: UInt64) { _ = pwrite(Int32(target - 1), words, Word.stuck * 8, offset) }

    /// The present call, with a number that no other call of this thread has.
    var present: (number: UInt64, call: MachineCall)? {
        let state = trm_load_acquire_u64(words + Word.state)
        guard let kind = MachineCall.Kind(rawValue: state & 0xFF) else { return nil }
        var call = MachineCall(kind)
        call.slot = trm_load_relaxed_u64(words + Word.slot)
        call.lane = trm_load_relaxed_u64(words + Word.lane)
        call.generation = Generation(rawValue: trm_load_relaxed_u64(words + Word.generation))
        call.sequence = trm_load_relaxed_u64(words + Word.sequence)
        return (state, call)
    }
    var stuckNanoseconds: UInt64 {
        get { trm_load_relaxed_u64(words + Word.stuck) }
        nonmutating set { trm_store_relaxed_u64(words + Word.stuck, newValue) }
    }
}
