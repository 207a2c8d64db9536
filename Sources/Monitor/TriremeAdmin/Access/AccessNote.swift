// What `trireme status` says of users and TLS. A replica of `trireme serve` keeps it beside its counters.
import FoundationEssentials
import Trireme

package struct AccessNote: Codable, Equatable, Sendable {
    /// Tells a note from that of an earlier process.
    private let processID: Int32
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

    init?(in directory: String, of processID: Int32) {
        guard let bytes = try? Self.file(in: directory).read(),
            let note = try? JSONDecoder().decode(Self.self, from: Data(bytes)),
            note.processID == processID
        else { return nil }
        self = note
    }

    package static func word(needsUsers: Bool, tls: Configuration.TLS?) -> String {
        let tls = tls.map { $0.clientAuthority == nil ? "tls" : "certificates" }
        return (needsUsers ? "users+" : "open+") + (tls ?? "plain")
    }

    package func write(in directory: String) -> Bool {
        (try? JSONEncoder().encode(self)).map { Self.file(in: directory).write(Array($0)) } ?? false
    }

    private static func file(in directory: String) -> SmallFile { SmallFile(path: directory + "/access") }
}
