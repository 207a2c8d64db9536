// Where a test calls `checkDeterminism`, and how a second process gets to the same place.
import Synchronization

struct CallSite {
    private static let calls = Mutex<[String: Int]>([:])
    private static let failed = Mutex<Set<String>>([])

    let function: String
    /// As `#fileID` gives it.
    let file: String
    let line: Int
    /// Of a test in another language, which `function` alone names.
    var givenArguments: [String]?

    var name: String { givenArguments == nil ? "\(file):\(line) in \(function)" : function }
    /// Counts a call from here, and returns its number from 1 on.
    func count() -> Int { Self.count(name) }
    static func count(_ name: String) -> Int {
        calls.withLock {
            $0[name, default: 0] += 1
            return $0[name, default: 0]
        }
    }
    func noteFailure() { Self.failed.withLock { _ = $0.insert(name) } }
    /// The names of those where a call has thrown in this process.
    static var failedSites: [String] { failed.withLock { Array($0) } }

    static var isSwiftTesting: Bool {
        CommandLine.arguments.contains("--testing-library=swift-testing")
            || zip(CommandLine.arguments, CommandLine.arguments.dropFirst()).contains {
                $0 == ("--testing-library", "swift-testing")
            }
    }
    /// The cases of a parameterized test run in any order, so the number of a call means nothing there.
    var mayHaveCases: Bool { Self.isSwiftTesting && !function.hasSuffix("()") }

    /// The arguments with which this executable runs only the calling test. Any other executable runs as it was started.
    var arguments: [String] {
        guard Self.isSwiftTesting else { return givenArguments ?? CommandLine.arguments }
        // A test's identifier ends in "/function(labels:)/File.swift:line:column".
        let filter = "[./]`?" + Self.pattern(function) + "/" + Self.pattern(file.split(separator: "/").last ?? "") + ":"
        return [CommandLine.arguments[0], "--testing-library", "swift-testing", "--no-parallel", "--filter", filter]
    }
    /// A regular expression for this text, with or without the backticks of a raw identifier.
    private static func pattern(_ text: some StringProtocol) -> String {
        text.filter { $0 != "`" }.map { $0.isLetter || $0.isNumber ? String($0) : $0 == "(" ? "`?." : "." }.joined()
    }
}
