// A replica's answers to `trireme backup`, while that takes all shards at one moment. Requests come one at a time.
import TriremeControl
import TriremeRuntime

struct MomentRequests {
    /// These steps only follow a request that the log has.
    static let steps: Set<String> = ["moment-ready", "moment-pause", "moment-confirm", "moment-end"]

    private var errands: Tickets<MomentErrand> = Tickets()

    /// Returns `nil` for a request that is not one of these.
    ///
    /// - Parameter askForSnapshot: returns the snapshot's ticket.
    mutating func answer(_ words: [String], at host: ReplicaHost, askForSnapshot: () throws -> String) throws -> String?
    {
        if words == ["moment"] { return errands.add(try host.beginMoment()) }
        guard words.count == 2 else { return nil }
        switch words[0] {
        case "moment-ready": return try errands.find(words[1]).isReady ? "yes" : "no"
        case "moment-pause": return try errands.find(words[1]).pause().map(String.init) ?? "no"
        // Writes wait for the snapshot, so it needs no round trip of its own.
        case "moment-confirm": return try errands.find(words[1]).confirm() ? askForSnapshot() : "no"
        case "moment-end":
            errands.remove(words[1])?.end()
            return "yes"
        default: return nil
        }
    }
}

extension ReplicaHost {
    package func beginMoment() throws(TriremeError) -> MomentErrand {
        try checkBackupSource(allowsOutvoted: false)
        let errand = MomentErrand()
        reactor.begin(errand)
        return errand
    }
}
