// The services that a bench can load, by name.
import TriremeBench

#if Programs
    import TriremeBenchSuite
#endif

package enum BenchServices {
    private static func all(_ labour: Labour) -> [BenchService] {
        #if Programs
            [.counting(labour), .keyValue]
        #else
            [.counting(labour)]
        #endif
    }

    package static func named(_ name: String, _ labour: Labour = Labour()) -> BenchService? {
        all(labour).first { $0.name == name }
    }
    static let names: String = "counter, kv"
}
