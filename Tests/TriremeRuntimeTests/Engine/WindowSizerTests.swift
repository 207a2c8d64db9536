// The search for the window, against clusters whose throughput is a function of their windows.
import Testing
import TriremeRuntime

/// Origins at full load. Each gets a share of the throughput by its window.
private struct Cluster {
    var sizers = [WindowSizer](repeating: WindowSizer(whole: 16), count: 3)
    /// Origins beyond this number keep the whole window, as those of an earlier release do.
    var searching = 3
    var isFull = true
    /// Bytes in 10 ms, by the mean window.
    var rate: (Double) -> Double
    var noise = 0.0
    var latency: UInt64 = 5_000_000
    private var time: UInt64 = 1_800_000_000_000_000 + 1_300_000
    private var random: UInt64
    private var luck = 1.0

    init(seed: UInt64 = 1, rate: @escaping (Double) -> Double) { (random, self.rate) = (seed, rate) }

    var windows: [Int] { sizers.indices.map { $0 < searching ? sizers[$0].window : 16 } }

    /// Returns the throughput, divided by that of whole windows.
    @discardableResult mutating func run(seconds: Int) -> Double {
        var total = 0.0
        for step in 0..<100 * seconds {
            time += 10_000
            if step % 10 == 0 {
                random = random &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
                luck = 1 + noise * (Double(random >> 40) / Double(1 << 23) - 1)
            }
            // The first batch of a phase switches the windows.
            for origin in sizers.indices { sizers[origin].noteExecuted(bytes: 0, ownLatency: nil, orderTime: time) }
            let windows = windows.map(Double.init)
            let sum = windows.reduce(0, +)
            total += rate(sum / 3) / rate(16)
            for origin in sizers.indices {
                if isFull { sizers[origin].noteFull() }
                for lane in sizers.indices {
                    let bytes = Int(luck * rate(sum / 3) * windows[lane] / sum)
                    sizers[origin].noteExecuted(
                        bytes: bytes, ownLatency: lane == origin ? latency : nil, orderTime: time)
                }
            }
        }
        return total / Double(100 * seconds)
    }
}

private func saturating(at knee: Double) -> (Double) -> Double { { 1e6 * min($0, knee) } }

@Suite struct WindowSizerTests {
    @Test(arguments: [(2.0, 4), (6, 7), (16, 16)])
    func allOriginsSettleJustAboveWhatTheBottleneckNeeds(knee: Double, found: Int) {
        var cluster = Cluster(rate: saturating(at: knee))
        cluster.run(seconds: 6)
        #expect(cluster.windows == [found, found, found])
        #expect(cluster.run(seconds: 10) == 1)
    }

    @Test(arguments: 1...5 as ClosedRange<UInt64>) func aDiskThatGainsFromLargeWritesKeepsItsThroughput(seed: UInt64) {
        var cluster = Cluster(seed: seed) { 1e7 * $0 / ($0 + 2) }
        cluster.noise = 0.25
        #expect(cluster.run(seconds: 300) >= 0.97)
    }

    /// Each batch takes the same time, so the throughput follows the window.
    @Test(arguments: [2, 20, 40, 49, 60, 90, 100, 150] as [UInt64])
    func aDistantClusterKeepsItsThroughput(latencyMilliseconds latency: UInt64) {
        var sizer = WindowSizer(whole: 16)
        var (inFlight, executed) = ([UInt64](), UInt64(0))
        let times = 1_000_000..<1_060_000 as Range<UInt64>
        for now in times {
            while let sealedAt = inFlight.first, sealedAt + latency <= now {
                sizer.noteExecuted(bytes: 60_000, ownLatency: latency * 1_000_000, orderTime: sealedAt * 1_000)
                inFlight.removeFirst()
                executed += 1
            }
            while inFlight.count < sizer.window { inFlight.append(now) }
            sizer.noteFull()
        }
        #expect(Double(executed * latency) >= 0.97 * 16 * Double(times.count))
    }

    /// The disk takes so many bytes in each 100 ms. A larger window only spends them sooner.
    @Test(arguments: [0, 20, 45, 80] as [UInt64]) func aThrottledDiskGetsASmallWindow(offsetMilliseconds: UInt64) {
        var sizer = WindowSizer(whole: 16)
        var budget = 0
        for now in 1_201_000..<1_209_000 as Range<UInt64> {
            if now % 100 == offsetMilliseconds { budget = 50_000 }
            let bytes = min(budget, 1_000 * sizer.window / (sizer.window + 2))
            budget -= bytes
            if bytes > 0 { sizer.noteExecuted(bytes: bytes, ownLatency: 10_000_000, orderTime: now * 1_000) }
            sizer.noteFull()
        }
        #expect(sizer.window == 4)
    }

    @Test func anOriginDoesNotGiveItsShareToOnesThatKeepTheirWindows() {
        var cluster = Cluster(rate: saturating(at: 2))
        cluster.searching = 1
        cluster.run(seconds: 8)
        #expect(cluster.windows[0] >= 11)
    }

    @Test func theWindowIsWholeAgainWhenItHoldsNobodyUp() {
        var cluster = Cluster(rate: saturating(at: 2))
        cluster.run(seconds: 6)
        cluster.isFull = false
        cluster.run(seconds: 1)
        #expect(cluster.windows == [16, 16, 16])
    }

    @Test func slowBatchesLeaveTheSizeThatWasFound() {
        var cluster = Cluster(rate: saturating(at: 2))
        cluster.run(seconds: 6)
        cluster.latency = 80_000_000
        cluster.run(seconds: 2)
        #expect(cluster.windows == [4, 4, 4])
    }

    @Test func aFallingRateBeginsAnotherSearch() {
        var cluster = Cluster(rate: saturating(at: 2))
        cluster.run(seconds: 6)
        cluster.rate = { 1e5 * $0 }
        cluster.run(seconds: 6)
        #expect(cluster.windows == [16, 16, 16])
    }

    @Test func aGainThatOnlyALargerWindowShowsIsFoundWithinHalfAMinute() {
        var cluster = Cluster(rate: saturating(at: 4))
        cluster.run(seconds: 6)
        #expect(cluster.windows == [4, 4, 4])
        cluster.rate = saturating(at: 16)
        cluster.run(seconds: 30)
        #expect(cluster.windows == [16, 16, 16])
    }
}
