// What `trireme status` and the metrics say of the key-value store and its clients.
import Glibc
import Trireme
import TriremeText

package struct StoreNote: ProcessNote {
    package static var fileName: String { "store" }
    package let processID: Int32
    package var keys: Int = 0
    package var bytes: Int = 0
    /// 0 for none.
    package var limitBytes: Int = 0
    /// Of the fullest partition, since each has an equal part of the limit.
    package var fullPercent: Int = 0
    package var connections: Int = 0
    package var connectionsMaximum: Int = 0
    package var warnings: [String] = []

    package init(processID: Int32) { self.processID = processID }

    /// It changes every second, so it is overwritten in place: that needs neither a flush of the log's disk nor room on it.
    package func write(in directory: String) -> Bool {
        let file = open(Self.file(in: directory).path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o644)
        guard file >= 0 else { return false }
        defer { close(file) }
        let page = Array((encoded + repeatElement(UInt8(ascii: " "), count: 4_096)).prefix(4_096))
        return Glibc.write(file, page, page.count) == page.count
    }

    var summary: String {
        let limit = limitBytes == 0 ? "with no limit" : "of \(Self.mebibytes(limitBytes))"
        return
            "the store has \(Format.grouped(keys)) \(keys == 1 ? "key" : "keys") in \(Self.mebibytes(bytes)) \(limit); "
            + "\(Format.grouped(connections)) of \(Format.grouped(connectionsMaximum)) RESP connections are open"
    }
    package static func mebibytes(_ bytes: Int) -> String { Format.fixed(Double(bytes) / 1_048_576, 1) + " MiB" }

    private var figures: [(name: String, metric: String, value: Int, help: String)] {
        [
            ("storeKeys", "trireme_store_keys", keys, "Keys in the key-value store."),
            ("storeBytes", "trireme_store_bytes", bytes, "Bytes that the keys and values count towards the limit."),
            ("storeLimitBytes", "trireme_store_limit_bytes", limitBytes, "The limit in force; 0 for none."),
            (
                "storeFullPercent", "trireme_store_full_percent", fullPercent,
                "How much of its limit the fullest partition uses."
            ),
            ("respConnections", "trireme_resp_connections", connections, "Open RESP connections."),
            (
                "respConnectionsLimit", "trireme_resp_connections_limit", connectionsMaximum,
                "RESP connections that may be open."
            ),
        ]
    }
    var json: [JSON.Member] { figures.map { JSON.Member(name: $0.name, value: .integer($0.value)) } }
    var metrics: [MetricFamily] {
        figures.map {
            MetricFamily(name: $0.metric, help: $0.help, kind: .gauge, samples: [.init(value: Double($0.value))])
        }
    }
}
