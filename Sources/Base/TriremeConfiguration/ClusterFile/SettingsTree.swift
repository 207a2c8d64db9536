// A JSON file as flat settings: "log.segments", "members.0.address". Arrays of objects get their place as a component.

/// Any JSON value.
package enum SettingsTree {
    case none
    case bool(Bool)
    case int(Int)
    case double(Double)
    /// A number as it is written. Only ``init(exactJSON:)`` gives it, and no other number.
    case literal(String)
    case string(String)
    case array([SettingsTree])
    case object([String: SettingsTree])

    /// Reads a text as people save it.
    package init(json: String) throws(TriremeError) {
        guard json.contains(where: { !$0.isWhitespace }) else { throw TriremeError(.invalidArgument, "it is empty") }
        self = try SettingsParser.parse(SettingsEncoding.utf8(Array(json.utf8)))
    }

    /// Reads a file's contents as people save them.
    package init(file bytes: [UInt8]) throws(TriremeError) {
        let text = SettingsEncoding.utf8(bytes)
        guard text.contains(where: { $0 > 32 }) else { throw TriremeError(.invalidArgument, "it is empty") }
        self = try SettingsParser.parse(text)
    }

    package static func line(ofName name: String, inFile bytes: [UInt8]) -> Int? {
        SettingsParser.line(ofName: name, in: SettingsEncoding.utf8(bytes))
    }

    /// Keeps all digits of each number.
    package init(exactJSON bytes: [UInt8]) throws(TriremeError) {
        guard bytes.contains(where: { $0 > 32 }) else { throw TriremeError(.invalidArgument, "it is empty") }
        self = try SettingsParser.parse(SettingsEncoding.utf8(bytes), keepsLiterals: true)
    }

    /// The settings of this tree. A `null` counts as absent. A name with points, as the documentation writes it, is a path, too.
    func flattened(_ path: [String] = []) -> [(path: [String], value: Setting)] {
        switch self {
        case .none: []
        case .bool(let bool): [(path, .bool(bool))]
        case .int(let int): [(path, .int(int))]
        case .double(let double): [(path, .double(double))]
        case .string(let string), .literal(let string): [(path, .string(string))]
        case .object(let members):
            members.sorted { $0.key < $1.key }.flatMap {
                $0.value.flattened(
                    path + $0.key.split(separator: ".", omittingEmptySubsequences: false).map(String.init))
            }
        case .array(let items):
            if let numbers = integers {
                [(path, .integers(numbers))]
            } else {
                items.enumerated().flatMap { $0.element.flattened(path + ["\($0.offset)"]) }
            }
        }
    }

    /// Whether it is one setting as it stands: nothing, or a list of whole numbers.
    var isFlatSetting: Bool {
        switch self {
        case .none: true
        case .array: integers != nil
        default: false
        }
    }

    private var integers: [Int]? {
        guard case .array(let items) = self else { return nil }
        let numbers = items.compactMap { if case .int(let number) = $0 { number } else { nil } }
        return numbers.count == items.count ? numbers : nil
    }
}

/// One setting's value, and its kind in words.
enum Setting: CustomStringConvertible {
    case bool(Bool)
    case int(Int)
    case double(Double)
    case string(String)
    case integers([Int])

    var description: String {
        switch self {
        case .bool(let bool): "\(bool)"
        case .int(let int): "\(int)"
        case .double(let double): "\(double)"
        case .string(let string): "\"\(string)\""
        case .integers(let numbers): "\(numbers)"
        }
    }
}
