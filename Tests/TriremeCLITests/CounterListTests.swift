// The list of counters, and the page of the manual that is made from it.
import Foundation
import Testing
import TriremeReports
import TriremeRuntime

@Suite struct CounterListTests {
    private static let page = URL(fileURLWithPath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        .appendingPathComponent("docs/reference/counters.md")

    private static var text: String {
        """
        # Counters

        What `trireme status DIR` shows below its first lines, and a collector reads with `--json`. All count from the start of the replica. This page is made from the list
        in `Sources/Engine/TriremeReports/Counters`; `trireme status --explain` prints the same. [Monitor](../operating/monitor.md#counters-to-watch) says which to watch.

        | counter | meaning |
        | --- | --- |

        """ + CounterRow.explanations.map { "| `\($0.name)` | \($0.sentence) |\n" }.joined()
    }

    /// TRIREME_REWRITE_COUNTERS=1 writes the page.
    @Test func theManualHasEveryCounter() throws {
        if ProcessInfo.processInfo.environment["TRIREME_REWRITE_COUNTERS"] != nil {
            try Self.text.write(to: Self.page, atomically: true, encoding: .utf8)
        }
        let found = try String(contentsOf: Self.page, encoding: .utf8)
        #expect(
            found == Self.text,
            "TRIREME_REWRITE_COUNTERS=1 make quick FILTER=CounterListTests writes docs/reference/counters.md anew")
    }

    @Test func everyCounterHasAName() {
        let names = CounterRow.explanations.map(\.name)
        #expect(Set(names).count == names.count)
        #expect(CounterRow.explanations.allSatisfy { $0.sentence.hasSuffix(".") })
    }
}
