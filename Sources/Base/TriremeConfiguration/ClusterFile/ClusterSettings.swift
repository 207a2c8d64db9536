// The settings of a cluster's file by name. ClusterSchema has seen that each is of its kind, and that those that must be there are.

struct ClusterSettings {
    private let values: [String: Setting]
    /// Before each name.
    private let scope: String

    init(_ settings: [(path: [String], value: Setting)]) {
        values = Dictionary(uniqueKeysWithValues: settings.map { ($0.path.joined(separator: "."), $0.value) })
        scope = ""
    }
    private init(_ values: [String: Setting], scope: String) {
        self.values = values
        self.scope = scope
    }
    func scoped(to name: String) -> ClusterSettings { ClusterSettings(values, scope: scope + name + ".") }

    func string(_ name: String) -> String? { if case .string(let text) = values[scope + name] { text } else { nil } }
    func int(_ name: String) -> Int? { if case .int(let number) = values[scope + name] { number } else { nil } }
    func bool(_ name: String) -> Bool? { if case .bool(let bool) = values[scope + name] { bool } else { nil } }
    func strings(_ name: String) -> [String] {
        var list: [String] = []
        while let next = string("\(name).\(list.count)") { list.append(next) }
        return list
    }
    func integers(_ name: String) -> [Int]? {
        if case .integers(let numbers) = values[scope + name] { numbers } else { nil }
    }

    /// A file's path. A relative one starts in `folder`, which is empty or ends with a slash.
    func path(_ name: String, in folder: String) -> String? {
        string(name).map { $0.isEmpty || $0.hasPrefix("/") ? $0 : folder + $0 }
    }

    /// One of a few words.
    func choice<Choice: RawRepresentable<String> & CaseIterable>(
        _ name: String, default value: Choice
    ) throws(TriremeError) -> Choice {
        guard let found = string(name) else { return value }
        if let choice = Choice(rawValue: found) { return choice }
        let words = Choice.allCases.map { "\"\($0.rawValue)\"" }
        throw TriremeError(
            .invalidConfiguration,
            "\(scope)\(name) is \"\(found)\"; it must be \(words.dropLast().joined(separator: ", ")) or \(words.last!)")
    }
    func port(_ name: String) throws(TriremeError) -> UInt16? {
        guard let number = int(name) else { return nil }
        guard let port = UInt16(exactly: number), port > 0 else {
            throw TriremeError(
                .invalidConfiguration, "\(scope)\(name) is \(number); a port from 1 to 65535 is needed")
        }
        return port
    }
}
