// Finds the smallest window that keeps the cluster's throughput (PROTOCOL §3.5). Pure: its only clock is the order's time.

/// At full load, batches beyond some number only wait in queues. That number depends on the disks and links, so this measures it. A *trial*
/// alternates between the whole window and a smaller one, and compares the bytes that the cluster executes.
///
/// The slots' timestamps divide time into phases. So all origins switch together, count the same bytes, and choose the same size.
public struct WindowSizer {
    private static var phaseMicroseconds: UInt64 { 100_000 }
    /// Trials begin and end with a round of so many phases. The first half of a round has the whole window, and the second the smaller one.
    private static var phasesPerRound: UInt64 { 2 * phasesPerHalf }
    private static var phasesPerHalf: UInt64 { 5 }
    /// A trial that is still in doubt after so many pairs of phases goes by its mean.
    private static var pairsMaximum: Double { 16 }
    /// The search begins again at multiples of so many phases.
    private static var phasesPerSearch: UInt64 { 300 }
    /// The share of the whole window's throughput that a smaller one has to keep.
    private static var keptShare: Double { 0.97 }
    /// The own lane's rate may change by this factor. Beyond it the load has changed, or another origin has taken this one's share.
    private static var ownRateFactor: Double { 1.3 }
    /// A change of the window shows in the timestamps one latency later. With a longer mean latency, the phases would blur.
    private static var latencyNanosecondsMaximum: UInt64 { 50_000_000 }
    /// Only larger windows are tried.
    private static var leastSize: Int { 3 }

    private struct Trial {
        let size: Int
        var pairs: Double = 0
        /// The sum and the sum of squares of what the smaller window has executed beyond the share that it has to keep.
        var surplus: (sum: Double, squares: Double) = (0, 0)
        /// Of the phases in the first half of this round.
        var wholeBytes: InlineArray<5, Double> = InlineArray(repeating: 0)
        var ownBytes: (whole: Double, smaller: Double) = (0, 0)

        /// Whether the smaller window is enough; `nil` while that is in doubt.
        var verdict: Bool? {
            let mean = surplus.sum / pairs
            let error = (max(0, surplus.squares - mean * surplus.sum) / (pairs - 1) / pairs).squareRoot()
            guard mean >= -error, ownBytes.smaller * WindowSizer.ownRateFactor >= ownBytes.whole else { return false }
            return mean >= 2 * error ? true : pairs >= WindowSizer.pairsMaximum ? mean >= 0 : nil
        }
    }

    private let whole: Int
    /// The smallest window that was enough, and the largest one that was not.
    private var size: Int
    private var tooSmall: Int = leastSize
    private var trial: Trial?
    /// The own lane's bytes in a round with the whole window, when ``size`` was chosen.
    private var expectedOwnBytes: Double = 0

    private var phase: UInt64 = 0
    private var bytes: (all: Int, own: Int) = (0, 0)
    private var ownBytesOfRound: Double = 0
    private var latencies: (sum: UInt64, count: UInt64) = (0, 0)
    private var wasFull: Bool = false
    /// Phases in a row in which the window held this origin up, and in which its batches were quick enough for a trial.
    private var fullPhases: Int = 0
    private var quickPhases: Int = 0

    /// Own batches that may be in flight now.
    public private(set) var window: Int

    /// - Parameter whole: the largest window.
    public init(whole: Int) { (self.whole, size, window) = (whole, whole, whole) }

    /// A well filled batch has closed the window.
    public mutating func noteFull() { wasFull = true }

    /// A batch of any lane was executed.
    ///
    /// - Parameters:
    ///   - ownLatency: of an own batch, the nanoseconds since it was sealed.
    ///   - orderTime: the time of its slot, in microseconds.
    @inline(__always)
    public mutating func noteExecuted(bytes count: Int, ownLatency: UInt64?, orderTime: UInt64) {
        if case let next = orderTime / Self.phaseMicroseconds, next != phase { begin(phase: next) }
        bytes.all &+= count
        guard let ownLatency else { return }
        bytes.own &+= count
        latencies = (latencies.sum &+ ownLatency, latencies.count &+ 1)
    }

    @inline(never)
    private mutating func begin(phase next: UInt64) {
        let isQuick = latencies.sum < latencies.count * Self.latencyNanosecondsMaximum
        fullPhases = wasFull && next == phase + 1 ? fullPhases + 1 : 0
        quickPhases = isQuick ? quickPhases + 1 : 0
        if !isQuick { trial = nil }
        if fullPhases == 0 { forget() } else { countPhase() }
        (phase, bytes, latencies, wasFull) = (next, (0, 0), (0, 0), false)
        if phase % Self.phasesPerRound == 0 {
            if fullPhases > 1 { endRound() }
            ownBytesOfRound = 0
        }
        window = trial.map { isInFirstHalf ? whole : $0.size } ?? size
    }

    private var isInFirstHalf: Bool { phase % Self.phasesPerRound < Self.phasesPerHalf }

    /// The next burst shall find the whole window.
    private mutating func forget() { (size, tooSmall, trial) = (whole, Self.leastSize, nil) }

    private mutating func countPhase() {
        let (all, own) = (Double(bytes.all), Double(bytes.own))
        ownBytesOfRound += own
        // The first phase of a half still shows the other window: in its batches in flight, and in what a throttled disk has left.
        let place = Int(phase % Self.phasesPerHalf)
        guard var counted = trial, place > 0 else { return }
        if isInFirstHalf {
            counted.wholeBytes[place] = all
            counted.ownBytes.whole += own
        } else {
            let surplus = all - Self.keptShare * counted.wholeBytes[place]
            counted.surplus = (counted.surplus.sum + surplus, counted.surplus.squares + surplus * surplus)
            counted.ownBytes.smaller += own
            counted.pairs += 1
        }
        trial = counted
    }

    private mutating func endRound() {
        if phase % Self.phasesPerSearch == 0 {
            forget()
        } else if let ended = trial {
            guard let isEnough = ended.verdict else { return }
            if isEnough {
                size = ended.size
                expectedOwnBytes = ended.ownBytes.whole / ended.pairs * Double(Self.phasesPerRound)
            } else {
                tooSmall = ended.size
            }
        } else if size < whole,
            max(ownBytesOfRound, expectedOwnBytes) > Self.ownRateFactor * min(ownBytesOfRound, expectedOwnBytes)
        {
            forget()
        }
        // Each trial halves the ratio of the two sizes. Once one has failed, the next may cost throughput too, so it needs more to gain.
        let goesOn = 2 * size > (tooSmall == Self.leastSize ? 3 : 6) * tooSmall && quickPhases > 1
        trial = goesOn ? Trial(size: Int(Double(size * tooSmall).squareRoot().rounded())) : nil
    }
}
