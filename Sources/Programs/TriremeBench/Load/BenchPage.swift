// What the measuring process and one replica process say to each other: one page of shared memory, each word with one writer.
import CTrireme
import Glibc
import TriremeTerminal

/// What the measuring process wants of the replicas.
package enum BenchPhase: UInt64, Sendable {
    case wait = 0
    /// Commands flow, nothing is measured yet.
    case warmUp = 1
    case measure = 2
    /// No new commands; those under way are finished.
    case drain = 3
    case stop = 4
}

/// The page. The process that measures makes it and maps it too.
package final class BenchPage: @unchecked Sendable {
    private let words: UnsafeMutablePointer<UInt64>
    private static let histogramWord = 64
    private static let readHistogramWord = histogramWord + LatencyBuckets.count
    package static let wordCount = readHistogramWord + LatencyBuckets.count
    private static let bytes = wordCount * 8

    // What a copy on another machine needs to know: who writes which words, and which are moments of the monotonic clock.
    package static let controlWords = 0..<16
    package static let replicaWords = 16..<wordCount
    package static let startWord = 1
    package static let progressWord = 24

    /// - Parameter path: best in /dev/shm: pages of a file on a disk are written back now and then, and whoever touches one just
    ///   then waits for the disk.
    package init(path: String) throws(CLIError) {
        var error: Int32 = 0
        guard let page = trm_shared_page_map(path, Self.bytes, true, &error) else {
            throw CLIError("the page \(path) cannot be mapped (\(String(cString: strerror(-error))))")
        }
        words = page.assumingMemoryBound(to: UInt64.self)
    }
    /// A page in memory alone; whoever has the descriptor can map it.
    package init(memoryFile: inout Int32) throws(CLIError) {
        guard let memory = trm_memory_file(Self.bytes, &memoryFile) else {
            throw CLIError("there is no memory for a page (\(String(cString: strerror(-memoryFile))))")
        }
        words = memory.assumingMemoryBound(to: UInt64.self)
    }
    deinit { trm_shared_page_unmap(words, Self.bytes) }

    package subscript(word word: Int) -> UInt64 {
        get { trm_load_acquire_u64(words + word) }
        set { trm_store_release_u64(words + word, newValue) }
    }

    // MARK: Written by the process that measures

    package var phase: BenchPhase {
        get { BenchPhase(rawValue: self[word: 0]) ?? .stop }
        set { self[word: 0] = newValue.rawValue }
    }
    /// When the load begins, on the monotonic clock; the same in all pages.
    package var startNanoseconds: UInt64 {
        get { self[word: Self.startWord] }
        set { self[word: Self.startWord] = newValue }
    }

    /// Commands a second of this lane in an open loop; 0: as many as possible. Read when ``load`` changes.
    package var commandsPerSecond: Double {
        get { Double(bitPattern: self[word: 2]) }
        set { self[word: 2] = newValue.bitPattern }
    }
    /// Number of the load that runs; a new one begins with the phase ``BenchPhase/warmUp`` after it has changed.
    /// Its word comes after those that describe the load, because a remote host applies changes in the order of the words.
    package var load: UInt64 {
        get { self[word: 7] }
        set { self[word: 7] = newValue }
    }

    /// This replica alone is to end, as after SIGTERM.
    var leaves: Bool {
        get { self[word: 4] != 0 }
        set { self[word: 4] = newValue ? 1 : 0 }
    }
    /// How many times as long its disk takes; 0: as long as it does.
    var diskSlowdown: UInt64 {
        get { self[word: 5] }
        set { self[word: 5] = newValue }
    }

    /// The share of the load's operations that are reads. Read when ``load`` changes.
    package var readPercent: UInt64 {
        get { self[word: 6] }
        set { self[word: 6] = newValue }
    }
    /// As ``commandsPerSecond``, for reads.
    package var readsPerSecond: Double {
        get { Double(bitPattern: self[word: 3]) }
        set { self[word: 3] = newValue.bitPattern }
    }

    /// When command number `number` of a lane is meant to be sent in an open loop.
    @inline(__always) package func intended(_ number: UInt64, every interval: Double, offset: Double) -> UInt64 {
        startNanoseconds &+ UInt64((Double(number) + offset) * interval)
    }

    // MARK: Written by the replica, a cache line further on

    package var isReady: Bool {
        get { self[word: 16] != 0 }
        set { self[word: 16] = newValue ? 1 : 0 }
    }
    /// Own commands that were answered, since the start.
    package var answered: UInt64 {
        get { self[word: 17] }
        set { self[word: 17] = newValue }
    }
    /// The load whose commands have all been answered, plus one; 0 at first.
    package var drained: UInt64 {
        get { self[word: 18] }
        set { self[word: 18] = newValue }
    }
    /// Nothing of its own is under way any more.
    package var isDrained: Bool { drained == load &+ 1 }
    /// Own reads that were answered, since the start.
    package var readsAnswered: UInt64 {
        get { self[word: 19] }
        set { self[word: 19] = newValue }
    }
    /// Commands and reads together.
    var operationsAnswered: UInt64 { answered &+ readsAnswered }
    /// A read got an answer that its service does not give for a key that exists.
    package var hasWrongAnswer: Bool {
        get { self[word: 20] != 0 }
        set { self[word: 20] = newValue ? 1 : 0 }
    }
    /// Commands of a load over TCP that got an error, or no reply.
    package var failed: UInt64 {
        get { self[word: 21] }
        set { self[word: 21] = newValue }
    }
    /// When a batch, of whatever lane, was last executed here.
    package var progressNanoseconds: UInt64 {
        get { self[word: Self.progressWord] }
        set { self[word: Self.progressWord] = newValue }
    }
    /// Longest time between two such moments since the measurement began.
    package var longestGapNanoseconds: UInt64 {
        get { self[word: 25] }
        set { self[word: 25] = newValue }
    }

    /// Heap allocations of the replica's process so far; `UInt64.max`: they are not counted.
    package var allocations: UInt64 {
        get { self[word: 32] }
        set { self[word: 32] = newValue }
    }

    /// For clients that see no replica: replies are their progress.
    package func noteReplies(_ count: UInt64, at now: UInt64) {
        longestGapNanoseconds =
            phase == .measure && progressNanoseconds > 0 ? max(longestGapNanoseconds, now - progressNanoseconds) : 0
        (answered, progressNanoseconds) = (answered + count, now)
    }

    /// Stands for the pages of several threads: it divides the load among them, and adds up what they have counted.
    package func exchange(with parts: [BenchPage]) {
        let (phase, load) = (phase, load)
        for part in parts {
            (part.commandsPerSecond, part.startNanoseconds) = (
                commandsPerSecond / Double(parts.count), startNanoseconds
            )
            part.load = load
            part.phase = phase
        }
        let leastDrained = parts.map(\.drained).min() ?? 0
        for word in Self.histogramWord..<Self.readHistogramWord {
            self[word: word] = parts.reduce(0) { $0 + $1[word: word] }
        }
        (answered, failed) = (parts.reduce(0) { $0 + $1.answered }, parts.reduce(0) { $0 + $1.failed })
        progressNanoseconds = parts.map(\.progressNanoseconds).min() ?? 0
        longestGapNanoseconds = parts.map(\.longestGapNanoseconds).max() ?? 0
        (drained, isReady) = (leastDrained, parts.allSatisfy(\.isReady))
    }

    package var latencies: LatencyRecorder { LatencyRecorder(words + Self.histogramWord) }
    package var latencyCounts: LatencyCounts { LatencyCounts(reading: words + Self.histogramWord) }
    package var readLatencies: LatencyRecorder { LatencyRecorder(words + Self.readHistogramWord) }
    package var readLatencyCounts: LatencyCounts { LatencyCounts(reading: words + Self.readHistogramWord) }
}
