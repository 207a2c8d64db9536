// A report read back. Members come in the order of their names.
import FoundationEssentials
import TriremeConfiguration

extension JSON: Decodable {
    private struct Name: CodingKey {
        var stringValue: String
        var intValue: Int? { nil }
        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    package init(from decoder: any Decoder) throws {
        if let container = try? decoder.container(keyedBy: Name.self) {
            self = .object(
                try container.allKeys.sorted { $0.stringValue < $1.stringValue }.map {
                    Member(name: $0.stringValue, value: try container.decode(JSON.self, forKey: $0))
                })
            return
        }
        if var container = try? decoder.unkeyedContainer() {
            var items: [JSON] = []
            while !container.isAtEnd { items.append(try container.decode(JSON.self)) }
            self = .array(items)
            return
        }
        let value = try decoder.singleValueContainer()
        if value.decodeNil() {
            self = .null
        } else if let bool = try? value.decode(Bool.self) {
            self = .bool(bool)
        } else if let integer = try? value.decode(Int.self) {
            self = .integer(integer)
        } else if let number = try? value.decode(Double.self) {
            self = .number(number)
        } else {
            self = .string(try value.decode(String.self))
        }
    }

    /// A member of an object, or a place in a list; `null` where there is none.
    package subscript(name: String) -> JSON {
        switch self {
        case .object(let members): members.first { $0.name == name }?.value ?? .null
        case .array(let items): Int(name).flatMap { items.indices.contains($0) ? items[$0] : nil } ?? .null
        default: .null
        }
    }
    /// The same by several names with points between.
    package subscript(at path: String) -> JSON { path.split(separator: ".").reduce(self) { $0[String($1)] } }
    package var double: Double? {
        switch self {
        case .integer(let integer): Double(integer)
        case .number(let number): number
        default: nil
        }
    }
    /// All plain values, each with the names on the way to it.
    package var leaves: [(path: String, value: JSON)] { leaves("") }
    private func leaves(_ path: String) -> [(path: String, value: JSON)] {
        let inner = path.isEmpty ? "" : path + "."
        return switch self {
        case .object(let members): members.flatMap { $0.value.leaves(inner + $0.name) }
        case .array(let items): items.enumerated().flatMap { $0.element.leaves(inner + "\($0.offset)") }
        default: [(path, self)]
        }
    }
}
