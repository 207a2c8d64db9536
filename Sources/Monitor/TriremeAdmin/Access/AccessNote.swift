// What `trireme status` says of users and TLS. A replica of `trireme serve` keeps it beside its counters.
import Trireme

package struct AccessNote: ProcessNote {
    package static var fileName: String { "access" }
    package let processID: Int32
    let summary: String
    let warnings: [String]

    /// - Parameter words: what each member has told, as ``word(needsUsers:tls:)`` makes it.
    package init(processID: Int32, words: [Int: String], silent: [Int], warnings: [String]) {
        let groups = Dictionary(grouping: words.keys.sorted()) { words[$0] ?? "" }.sorted { $0.value[0] < $1.value[0] }
        var parts = groups.map { word, ids in
            let has = word.split(separator: "+")
            let tls = has.contains("certificates") ? "on, with client certificates" : has.contains("tls") ? "on" : "off"
            return
                "users \(has.contains("users") ? "on" : "off") and TLS \(tls) at \(Configuration.list("member", ids))"
        }
        if !silent.isEmpty { parts.append("not known of \(Configuration.list("member", silent))") }
        let difference =
            "the members differ in users or TLS, and a client gets in wherever that is easiest: give all the same settings"
        (self.processID, summary, self.warnings) = (
            processID, parts.joined(separator: "; "), warnings + (groups.count > 1 ? [difference] : [])
        )
    }

    package func write(in directory: String) -> Bool { Self.file(in: directory).write(encoded) }

    package static func word(needsUsers: Bool, tls: Configuration.TLS?) -> String {
        let tls = tls.map { $0.clientAuthority == nil ? "tls" : "certificates" }
        return (needsUsers ? "users+" : "open+") + (tls ?? "plain")
    }

}
