// A typed service's own figures, for /status and the live page.
import Trireme
import TriremeSchema

extension ServiceFigures {
    var json: JSON {
        let commands: [JSON] = cases.sorted { $0.key < $1.key }.map { name, counted in
            .members([
                "case": .string(name), "executed": .unsigned(counted.executed), "refused": .unsigned(counted.refused),
                "nanoseconds": .unsigned(counted.nanoseconds),
            ])
        }
        // JSON has no infinity and no NaN.
        let published: [JSON] = gauges.sorted { $0.key < $1.key }.map {
            .members(["name": .string($0.key), "value": $0.value.isFinite ? .number($0.value) : .null])
        }
        return .members([
            "gauges": .array(published), "pendingTimers": .integer(pendingTimers), "commands": .array(commands),
        ])
    }
}
