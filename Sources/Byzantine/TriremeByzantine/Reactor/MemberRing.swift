// The io_uring that a member's links and its disk share, and the way to wake its thread. The reactor's thread.
import CTrireme
import Glibc

final class MemberRing {
    private static let bellToken: UInt64 = 0x03 << 56

    let ring: OpaquePointer
    private let bellFile: UInt32
    private var completions: [trm_completion] = Array(repeating: trm_completion(), count: 256)

    /// - Parameters:
    ///   - files: how many places the links and the disk need in its table of files.
    ///   - bell: an eventfd.
    init(files: UInt32, io: UInt32, bell: Int32, warn: (String) -> Void) throws(TriremeError) {
        _ = trm_raise_locked_memory_limit()
        var (options, message, made) = (
            trm_ring_default_options(512), [CChar](repeating: 0, count: 512), OpaquePointer?.none
        )
        options.io = io
        let result = trm_ring_create(&made, &options, &message, message.count)
        let sentence = String(decoding: message.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
        guard result == 0, let made else { throw TriremeError(.unsupportedMachine, sentence) }
        if !sentence.isEmpty { warn(sentence) }
        (ring, bellFile) = (made, files)
        guard trm_ring_register_files(ring, [Int32](repeating: -1, count: Int(files) + 1), files + 1) == 0,
            trm_ring_update_file(ring, bellFile, bell) == 0
        else {
            throw TriremeError(.unsupportedMachine, "\(files + 1) files cannot be registered for I/O; raise ulimit -n")
        }
        watchBell()
    }
    deinit { trm_ring_destroy(ring) }

    private func watchBell() { _ = trm_ring_poll_multishot(ring, bellFile, UInt32(POLLIN), Self.bellToken) }

    /// Submits, waits for so long at most, and hands out what the kernel has finished.
    func wait(nanoseconds: UInt64, complete: (trm_completion) -> Void) throws(TriremeError) {
        let result = trm_ring_submit_and_wait(ring, nanoseconds > 0 ? 1 : 0, Int64(clamping: nanoseconds))
        guard result >= 0 || result == -EAGAIN || result == -EBUSY else {
            throw TriremeError(
                .unsupportedMachine,
                "the kernel refused I/O (\(String(cString: strerror(-result)))): start the member again")
        }
        var count = completions.count
        while count == completions.count {
            count = Int(trm_ring_completions(ring, &completions, UInt32(count)))
            for completion in completions[..<count] {
                if completion.token != Self.bellToken { complete(completion) } else if !completion.more { watchBell() }
            }
        }
    }
}
