// A replica's counters for swift-metrics: whichever backend the service has chosen gets them.
import CoreMetrics
import Trireme

extension Replica {
    /// Hands everything that the replica counts to the metrics backend of this process, until the task is cancelled or the replica ends. The replica
    /// lives as long as this goes on.
    ///
    /// ```swift
    /// let reporting = Task { await replica.reportMetrics() }
    /// ```
    ///
    /// The names are those of `trireme serve` at `/metrics`, such as `trireme_executed_commands_total`. Latencies come as counters with the
    /// dimension `le`, as Prometheus has histograms.
    ///
    /// - Parameters:
    ///   - interval: time between two reports.
    ///   - dimensions: for all of them, such as `[("replica", "0")]`.
    ///   - factory: takes them; the default is the one that the process was bootstrapped with.
    public func reportMetrics(
        every interval: Duration = .seconds(10), dimensions: [(String, String)] = [],
        to factory: any MetricsFactory = MetricsSystem.factory
    ) async {
        await Self.report(every: interval, dimensions, to: factory, while: { !hasEnded }, metrics: { metrics })
    }

    /// Hands over what all shards of a host count, with the dimension `shard`, until the task is cancelled.
    ///
    /// ```swift
    /// let reporting = Task { await Replica.reportMetrics { host.replicas } }
    /// ```
    ///
    /// The other parameters are those of ``reportMetrics(every:dimensions:to:)``.
    ///
    /// - Parameter shards: the replicas by shard. It is called for each report, so a shard that is restarted is found again.
    public static func reportMetrics(
        every interval: Duration = .seconds(10), dimensions: [(String, String)] = [],
        to factory: any MetricsFactory = MetricsSystem.factory, ofShards shards: @Sendable () -> [Int: Replica]
    ) async {
        await report(
            every: interval, dimensions, to: factory, while: { true },
            metrics: { MetricFamily.merged(shards().map { ($0.key, $0.value.metrics) }) })
    }

    private static func report(
        every interval: Duration, _ dimensions: [(String, String)], to factory: any MetricsFactory,
        while goesOn: () -> Bool, metrics: () -> [MetricFamily]
    ) async {
        var counters: [String: (handler: any FloatingPointCounterHandler, told: Double)] = [:]
        var gauges: [String: any RecorderHandler] = [:]
        func report() {
            for family in metrics() {
                for sample in family.samples where sample.value.isFinite {
                    let labels = dimensions + sample.labels.map { ($0.name, $0.value) }
                    let name = family.name + sample.suffix
                    let key = name + labels.map { "\u{0}\($0.0)\u{0}\($0.1)" }.joined()
                    if family.kind == .gauge {
                        let gauge =
                            gauges[key] ?? factory.makeRecorder(label: name, dimensions: labels, aggregate: false)
                        gauges[key] = gauge
                        gauge.record(sample.value)
                    } else {
                        var counter =
                            counters[key] ?? (factory.makeFloatingPointCounter(label: name, dimensions: labels), 0)
                        if sample.value > counter.told { counter.handler.increment(by: sample.value - counter.told) }
                        counter.told = sample.value
                        counters[key] = counter
                    }
                }
            }
        }
        while goesOn() {
            report()
            do { try await Task.sleep(for: interval) } catch { break }
        }
        // What has happened since the last report.
        report()
        for (_, counter) in counters { factory.destroyFloatingPointCounter(counter.handler) }
        for (_, gauge) in gauges { factory.destroyRecorder(gauge) }
    }
}
