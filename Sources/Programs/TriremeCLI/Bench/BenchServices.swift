// The services that a bench can load, by name.
import TriremeBench

enum BenchServices {
    private static func all(_ labour: Labour) -> [BenchService] { [.counting(labour), .keyValue] }

    static func named(_ name: String, _ labour: Labour = Labour()) -> BenchService? {
        all(labour).first { $0.name == name }
    }
    static var names: String { all(Labour()).map(\.name).joined(separator: ", ") }
}
