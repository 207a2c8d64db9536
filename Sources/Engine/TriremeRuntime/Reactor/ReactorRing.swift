// What a reactor's thread owns whichever shards it runs: the ring, the memory that the ring knows, and the way to be woken.
import CTrireme
import Glibc

/// The memory of the buffers. It goes with the last of those who use it: a client may be filling a buffer when the replica ends.
final class Region: Sendable {
    nonisolated(unsafe) private var region: trm_region
    init(_ region: trm_region) { self.region = region }
    deinit { trm_region_unmap(&region) }
    var bytes: Int { region.bytes }
    var base: UnsafeMutableRawPointer { region.base! }
}

struct ReactorRing: ~Copyable {
    /// The top byte of the waker's token.
    private static var wakerClass: UInt64 { 0x03 }
    private static var completionsAtOnce: Int { 256 }

    let ring: OpaquePointer
    let region: Region
    private let waker: Waker
    private let wakerFile: UInt32
    private let completions = UnsafeMutablePointer<trm_completion>.allocate(capacity: completionsAtOnce)

    private init(ring: OpaquePointer, region: Region, waker: Waker, wakerFile: UInt32) {
        self.ring = ring
        self.region = region
        self.waker = waker
        self.wakerFile = wakerFile
    }
    deinit {
        trm_ring_destroy(ring)
        completions.deallocate()
    }

    /// - Parameters:
    ///   - bytes: of all buffers.
    ///   - files: places in the ring's table of files, from 0 on, that the shards may fill.
    static func make(
        bytes: Int, files: UInt32, waker: Waker, _ options: ReactorOptions, observer: any ReactorObserver
    ) throws(RuntimeError) -> ReactorRing {
        if let refusal = ContainerLimits.here.refusal(bufferBytes: bytes, shards: options.shard?.onHost ?? 1) {
            throw RuntimeError(.machine, refusal)
        }
        _ = trm_raise_locked_memory_limit()
        var message = [CChar](repeating: 0, count: 512)
        var ring: OpaquePointer?
        // Rings count as locked memory, and 64 have to fit into the usual 8 MiB. The kernel keeps completions that find no room.
        let isShard = options.shard != nil
        var ringOptions = trm_ring_default_options(isShard ? 256 : 1_024)
        ringOptions.cq_entries = isShard ? 1_024 : 8_192
        ringOptions.io = options.io
        guard trm_ring_create(&ring, &ringOptions, &message, message.count) == 0, let ring else {
            throw RuntimeError(.machine, Self.text(message))
        }
        if message[0] != 0 { observer.note(.uringRefused(reason: Self.text(message))) }
        var region = trm_region()
        var regionOptions = trm_region_options(
            node: Int32(options.placement.node ?? -1), huge_table: false, shared: false)
        let mapped =
            isShard
            ? trm_region_reserve(bytes, regionOptions.node, &region) : trm_region_map(bytes, &regionOptions, &region)
        guard mapped == 0 else {
            trm_ring_destroy(ring)
            throw RuntimeError(
                .machine,
                "\(bytes >> 20) MiB of buffers could not be mapped (errno \(-mapped)); lower windowBatches"
            )
        }
        let ground = ReactorRing(ring: ring, region: Region(region), waker: waker, wakerFile: files)
        // A shard takes pages as it needs them, and registered ones would all be pinned.
        if !isShard,
            trm_ring_register_region(ring, ground.region.base, ground.region.bytes, &message, message.count) != 0
        {
            // It only costs speed; said once.
            options.tell(.warning(Self.text(message)))
        }
        let empty = [Int32](repeating: -1, count: Int(files) + 1 + Agents.places)
        let registered = trm_ring_register_files(ring, empty, UInt32(empty.count))
        guard registered == 0 else {
            throw RuntimeError(
                .machine, "\(empty.count) files cannot be registered for I/O (errno \(-registered)); raise ulimit -n")
        }
        guard trm_ring_update_file(ring, files, waker.descriptor) == 0 else {
            throw RuntimeError(.machine, "the kernel refused to watch the wake-up eventfd; start the replica again")
        }
        return ground
    }
    static func text(_ message: [CChar]) -> String {
        String(decoding: message.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    var agentDescriptors: AgentDescriptors { AgentDescriptors(ring: ring, firstFile: wakerFile + 1) }

    /// From here on a wake-up ends the thread's sleep.
    func watchWaker() { _ = trm_ring_poll_multishot(ring, wakerFile, UInt32(POLLIN), Self.wakerClass << 56) }

    /// Hands the shard what the kernel has finished. Returns how much that was, and whether any of it needs a turn.
    func takeCompletions<Device: ReactorDevice & ~Copyable>(for shard: inout Shard<Device>) -> (
        count: Int, needTurn: Bool
    ) {
        var total = 0
        var needTurn = false
        var count = Self.completionsAtOnce
        while count == Self.completionsAtOnce {
            count = Int(trm_ring_completions(ring, completions, UInt32(Self.completionsAtOnce)))
            for i in 0..<count {
                let completion = completions[i]
                if completion.token >> 56 == AgentDescriptors.tokenClass {
                    shard.engine.agents.noteWaitEnded(
                        token: completion.token, isCancelled: completion.result == -ECANCELED)
                    needTurn = true
                    continue
                }
                guard completion.token >> 56 == Self.wakerClass else {
                    if shard.complete(completion) { needTurn = true }
                    continue
                }
                needTurn = true
                // Nobody reads the eventfd: each signal ends a wait, whatever its count is.
                if !completion.more { watchWaker() }
            }
            total += count
        }
        return (total, needTurn)
    }

    /// Submits, and waits for one completion for so long at most; with `nil` it does not wait.
    func enter(waitingNanoseconds nanoseconds: UInt64? = nil) throws(RuntimeError) {
        let result = trm_ring_submit_and_wait(ring, nanoseconds == nil ? 0 : 1, Int64(nanoseconds ?? 0))
        // The kernel may want memory for a moment (EAGAIN) or its completions taken first (EBUSY); nothing else passes by itself.
        guard result < 0, result != -EAGAIN, result != -EBUSY else { return }
        throw RuntimeError(
            .machine, "the kernel refused I/O (\(String(cString: strerror(-result)))); the replica ends, start it again"
        )
    }
}
