// A host's answers to `trireme host`, `trireme shard add` and `trireme shard remove`. Requests come one at a time.
import TriremeControl

struct ChangeControl: Sendable {
    /// The requests that need no administrator.
    static let questions: [Substring] = ["hosts", "changes", "plan-change", "change-progress"]

    let steward: Steward
    let isLocalCluster: Bool

    /// `nil` for a request that is not one of these. Tabs part the lines of an answer.
    func answer(_ words: [Substring]) throws -> String? {
        switch words.first {
        case "hosts":
            let lines = Self.lines(try blocking { try await steward.newestStatus() })
            return (lines + [blocking { await RegisterDuty(steward.base).health() }].compactMap(\.self)).joined(
                separator: "\t")
        case "changes":
            return try blocking { try await steward.runningChanges() }.flatMap {
                [$0.name, $0.cancellation.words, $0.summary]
            }.joined(separator: "\t")
        case "recover-directory": return "\(try blocking { try await steward.recover() })"
        case "registers":
            let allowsStale = words.last == "stale"
            let contents = try blocking {
                try await RegisterDuty(steward.base).contentsForBackup(allowsStale: allowsStale)
            }
            return Self.word(contents)
        case "pause-registers", "resume-registers":
            let (duty, pauses) = (RegisterDuty(steward.base), words[0] == "pause-registers")
            let reading = try blocking { try await pauses ? duty.pauseAndRead() : duty.readAndResume() }
            return "\(Self.word(reading.contents)) \(reading.stamp.map(String.init) ?? "-")"
        case "delete-register" where words.count == 2:
            let name = String(decoding: words[1].split(separator: ",").compactMap { UInt8($0) }, as: UTF8.self)
            let outcome: Register.Outcome = try blocking {
                try await steward.base.registers.call(name, timeout: .seconds(5)) { $0 == nil ? .keep : .delete }
            }
            if outcome.isApplied { steward.logger.notice("registers: the operator has deleted \"\(name.printable)\"") }
            return outcome.isApplied ? "yes" : "no"
        case "plan-change", "begin-change":
            let (change, isDryRun) = (try ClusterChange(words: words.dropFirst()), words[0] == "plan-change")
            let plan = try blocking { try await steward.begin(change, isDryRun: isDryRun) }
            return (["\(plan.id)", isLocalCluster ? "local" : "-"] + plan.steps).joined(separator: "\t")
        case "change-progress" where words.count > 2:
            let (change, id) = (try ClusterChange(words: words.dropFirst(2)), Int(words[1]) ?? -1)
            return try blocking { try await steward.progress(of: change, id: id) } ?? "done"
        default: return nil
        }
    }

    private static func word(_ contents: RegisterContents?) -> String {
        guard let bytes = contents?.bytes else { return "none" }
        let digits = Array("0123456789abcdef".utf8)
        return String(decoding: bytes.flatMap { [digits[Int($0 >> 4)], digits[Int($0 & 15)]] }, as: UTF8.self)
    }

    private static func lines(_ status: ClusterStatus) -> [String] {
        status.hosts.map { host in
            let state = !host.hasStarted ? "has not started" : host.isAlive ? "runs" : "does not answer"
            let drained = host.isDrained ? host.shards.isEmpty ? ", and is drained" : ", and is being drained" : ""
            return
                "host \(host.id) at \(host.address) \(state), with \(Configuration.list("shard", host.shards))\(drained)"
        } + status.summary.prefix(1) + status.changes
    }
}

extension ClusterChange {
    /// Its form in a request, which the host's log shows.
    package var words: String {
        func word(_ value: (some CustomStringConvertible)?) -> String { value?.description ?? "-" }
        return switch kind {
        case .addHost(let address, let id, let site): "add-host \(address) \(word(id)) \(word(site))"
        case .addShard(let hosts, let id, let site):
            "add-shard \(word(hosts?.map(String.init).joined(separator: ","))) \(word(id)) \(word(site))"
        case .removeShard(let id): "remove-shard \(id)"
        case .keepShard(let id): "keep-shard \(id)"
        case .drainHost(let id, let leaves): "\(leaves ? "remove" : "drain")-host \(id)"
        case .keepHost(let id): "keep-host \(id)"
        case .giveUpShards(let ids): "give-up-shards " + ids.map(String.init).joined(separator: " ")
        case .cancelMove(let name): "cancel-move \(name)"
        }
    }

    package init(words: ArraySlice<Substring>) throws {
        let values = words.dropFirst().map { $0 == "-" ? nil : String($0) }
        let last = values.count == 3 ? (id: values[1].flatMap(Int.init), site: values[2]) : nil
        switch (words.first, values.count == 1 ? values[0].flatMap(Int.init) : nil, last) {
        case ("add-host", _, let last?): self = .addHost(at: values[0] ?? "-", id: last.id, site: last.site)
        case ("add-shard", _, let last?):
            self = .addShard(
                on: values[0].map { $0.split(separator: ",").map { Int($0) ?? -1 } }, id: last.id, site: last.site)
        case ("remove-shard", let id?, _): self = .removeShard(id)
        case ("keep-shard", let id?, _): self = .keepShard(id)
        case ("drain-host", let id?, _): self = .drainHost(id)
        case ("remove-host", let id?, _): self = .removeHost(id)
        case ("keep-host", let id?, _): self = .keepHost(id)
        case ("give-up-shards", _, _): self = .giveUpShards(values.map { $0.flatMap(Int.init) ?? -1 })
        case ("cancel-move", _, _) where values.count == 1: self.init(.cancelMove(name: values[0] ?? ""))
        default: throw ControlError("this change is not understood: use the program that the host runs")
        }
    }
}
