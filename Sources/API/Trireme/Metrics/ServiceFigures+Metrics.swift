// A typed service's own figures as collectors want them.
import TriremeSchema

extension ServiceFigures {
    /// A name of the service's stands only in a label, where any text is valid.
    var metrics: [MetricFamily] {
        func byCase(_ name: String, _ help: String, _ value: (Case) -> Double) -> MetricFamily {
            MetricFamily(
                name: name, help: help, kind: .counter,
                samples: cases.sorted { $0.key < $1.key }.map {
                    .init(labels: [.init("case", $0.key)], value: value($0.value))
                })
        }
        let all: [MetricFamily] = [
            MetricFamily(
                name: "trireme_service_gauge", help: "What the service publishes of its state.", kind: .gauge,
                samples: gauges.sorted { $0.key < $1.key }.map {
                    .init(labels: [.init("name", $0.key)], value: $0.value)
                }),
            MetricFamily(
                name: "trireme_service_pending_timers",
                help: "Timers that the service has set, and that have not fired.",
                kind: .gauge, samples: [.init(value: Double(pendingTimers))]),
            byCase("trireme_service_commands_total", "Commands that the service has executed, by their case.") {
                Double($0.executed)
            },
            byCase("trireme_service_refusals_total", "Commands that were ordered and not executed, by their case.") {
                Double($0.refused)
            },
            byCase("trireme_service_execution_seconds_total", "Time in the service's execute, by case. It is sampled.")
            {
                Double($0.nanoseconds) / 1e9
            },
        ]
        return all.filter { !$0.samples.isEmpty }
    }
}
