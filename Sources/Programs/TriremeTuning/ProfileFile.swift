// Profiles as JSON files: those of Tuning/profiles, and an operator's own.
import TriremeConfiguration

extension Profile {
    /// The profile of that name, or the one in that file. A text with a slash or with `.json` at its end is a file.
    package static func find(_ text: String) throws(TuningError) -> Profile {
        if text.contains("/") || text.hasSuffix(".json") { return try load(text) }
        guard let profile = Profiles.named(text) else {
            throw TuningError(
                "the profile \"\(text)\" is not known; there are \(Profiles.names), or give the path of a JSON file with one"
            )
        }
        return profile
    }

    /// Reads a file.
    /// - Throws: one sentence that begins with the file's path.
    package static func load(_ path: String) throws(TuningError) -> Profile {
        let (limit, remedy) = (1 << 20, "give the path of a profile, or one of \(Profiles.names)")
        guard let bytes = try? SmallFile(path: path).read(limit: limit) else {
            throw TuningError("\(path) cannot be read: \(remedy)")
        }
        guard bytes.count <= limit else { throw TuningError("\(path) has more than 1 MiB: \(remedy)") }
        do {
            return try Profile(ProfileObject(SettingsTree(file: bytes), file: bytes, prefix: ""))
        } catch {
            throw TuningError("\(path): \(error)")
        }
    }

    private init(_ top: ProfileObject) throws(TuningError) {
        try top.allowOnly(["name", "purpose", "tuned", "placement", "settings"])
        let settings = try top.object("settings")
        try settings.allowOnly(Catalogue.settings.map(\.name))
        var wanted: [String: Wanted] = [:]
        for name in settings.names {
            wanted[name] = try settings.value(name, "\">= NUMBER\", or values with | between them, are needed") {
                Wanted($0)
            }
        }
        self.init(
            name: try top.text("name"), purpose: try top.text("purpose"),
            tuned: top.has("tuned") ? try top.text("tuned") : nil,
            placement: try Self.placement(top.object("placement")), settings: wanted)
    }

    private static func placement(_ file: ProfileObject) throws(TuningError) -> Placement {
        try file.allowOnly(["cpu", "memory", "idle", "spinMicroseconds", "busyPollMicroseconds", "execution"])
        let cpu: Placement.Processor = try file.value("cpu", "any, own or a CPU's number is needed") { text in
            ["any": .any, "own": .own][text] ?? UInt32(text).map { .number(Int($0)) }
        }
        var placement = Placement(
            cpu, isOnNode: try file.value("memory", "any or own is needed") { ["any": false, "own": true][$0] },
            idle: try file.value("idle", "block, adaptive or spin is needed", Placement.Idle.init),
            spinMicroseconds: try file.number("spinMicroseconds", in: 1...1_000_000) ?? 50,
            busyPollMicroseconds: try file.number("busyPollMicroseconds", in: 0...10_000))
        if file.has("execution") {
            let execution: Configuration.Execution = try file.value(
                "execution", "automatic, fused, split or partitions is needed"
            ) { .init(rawValue: $0) }
            placement.execution = execution
        }
        return placement
    }
}

/// One object of a profile's file. Its refusals name the line.
private struct ProfileObject {
    private let values: [String: SettingsTree]
    private let file: [UInt8]
    private let prefix: String

    init(_ tree: SettingsTree, file: [UInt8], prefix: String) throws(TuningError) {
        guard case .object(let values) = tree else {
            throw TuningError("the file holds no JSON object; one as in \(TuningFiles.folder)/profiles is needed")
        }
        self.values = values.filter { if case .none = $0.value { false } else { true } }
        (self.file, self.prefix) = (file, prefix)
    }

    var names: [String] { values.keys.sorted() }
    func has(_ name: String) -> Bool { values[name] != nil }

    func allowOnly(_ known: [String]) throws(TuningError) {
        guard let other = names.first(where: { !known.contains($0) }) else { return }
        throw refusal(at: other, "\"\(other)\" is not known; there are \(known.joined(separator: ", "))")
    }

    func object(_ name: String) throws(TuningError) -> ProfileObject {
        guard let tree = values[name], case .object = tree else { throw misfit(name, "an object is needed") }
        return try ProfileObject(tree, file: file, prefix: name + ".")
    }

    func text(_ name: String) throws(TuningError) -> String {
        guard case .string(let text) = values[name] else { throw misfit(name, "a string is needed") }
        return text
    }

    func number(_ name: String, in range: ClosedRange<Int>) throws(TuningError) -> Int? {
        guard has(name) else { return nil }
        guard case .int(let number) = values[name] else { throw misfit(name, "a whole number is needed") }
        guard range.contains(number) else {
            throw refusal(
                at: name, "\(prefix)\(name) is \(number); \(range.lowerBound) to \(range.upperBound) are possible")
        }
        return number
    }

    /// A number counts as its text.
    func value<Value>(_ name: String, _ needed: String, _ read: (String) -> Value?) throws(TuningError) -> Value {
        let found = if case .int(let number) = values[name] { "\(number)" } else { try text(name) }
        guard let value = read(found) else { throw refusal(at: name, "\(prefix)\(name) is \"\(found)\"; \(needed)") }
        return value
    }

    private func misfit(_ name: String, _ needed: String) -> TuningError {
        has(name)
            ? refusal(at: name, "\(prefix)\(name) has the wrong kind of value; \(needed)")
            : TuningError("\(prefix)\(name) is missing; see \(TuningFiles.folder)/profiles for whole ones")
    }
    private func refusal(at name: String, _ sentence: String) -> TuningError {
        TuningError((SettingsTree.line(ofName: name, inFile: file).map { "line \($0): " } ?? "") + sentence)
    }
}
