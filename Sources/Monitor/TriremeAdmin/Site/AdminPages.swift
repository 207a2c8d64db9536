// What the sites of a replica and of a host have in common.
import Trireme
import TriremeText

package protocol AdminPages: Sendable {
    var gate: AdminGate { get }
    /// `nil` where there is no such page.
    func answer(_ request: AdminRequest) async -> AdminAnswer?
    func listens(at address: HostPort)
    /// Called once a second.
    func sample()
}

extension AdminAnswer {
    static func html(_ body: [UInt8]) -> AdminAnswer { AdminAnswer(type: "text/html; charset=utf-8", body: body) }
    static func script(_ body: [UInt8]) -> AdminAnswer {
        AdminAnswer(type: "text/javascript; charset=utf-8", body: PackageResources.common_js + body)
    }
    static func metrics(_ families: [MetricFamily]) -> AdminAnswer {
        AdminAnswer(type: "text/plain; version=0.0.4; charset=utf-8", body: Array(MetricFamily.text(families).utf8))
    }
    /// What a replica's page loads.
    static func asset(_ path: String) -> AdminAnswer? {
        switch path {
        case "/page.css":
            AdminAnswer(type: "text/css; charset=utf-8", body: Array(HTMLStyle.text.utf8) + PackageResources.page_css)
        case "/page.js": .script(PackageResources.page_js)
        default: nil
        }
    }
}

extension AdminGate {
    var metrics: [MetricFamily] {
        [
            MetricFamily(
                name: "trireme_access_files_refused", help: "Files of users or TLS that the last reload has refused.",
                kind: .gauge,
                samples: [.init(value: Double(troubles.refusedFiles))]),
            MetricFamily(
                name: "trireme_certificate_problems",
                help: "Reasons for which clients refuse this replica's certificate, now or within 14 days.",
                kind: .gauge,
                samples: [.init(value: Double(troubles.certificate))]),
            MetricFamily(
                name: "trireme_certificate_remaining_seconds",
                help: "Until this replica's TLS certificate expires; infinite without TLS.", kind: .gauge,
                samples: [.init(value: certificateSecondsLeft.map { Double($0) } ?? .infinity)]),
        ]
    }
}

extension RecentLogLines {
    var json: JSON {
        .array(
            lines.map {
                .members(["seconds": .integer($0.seconds), "isWarning": .bool($0.isWarning), "text": .string($0.text)])
            })
    }
}
