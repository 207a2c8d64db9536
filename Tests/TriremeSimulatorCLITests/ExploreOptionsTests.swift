import Testing
import TriremeSimulatorCLI

@Suite struct ExploreOptionsTests {
    private func refusal(_ arguments: String...) -> String {
        do {
            _ = try SimulatorMain.parseAsRoot(arguments)
            return ""
        } catch {
            return SimulatorMain.message(for: error)
        }
    }

    /// A form that names its members says how many replicas are explored.
    @Test func formsAreExplored() {
        #expect(refusal("explore", "--grid", "2x2", "--ordering", "mixed") == "")
        #expect(refusal("explore", "--groups", "2x1") == "")
        #expect(refusal("explore", "--grid", "2x3").contains("6 replicas; 1 to 5 can be explored"))
        #expect(refusal("explore", "--grid", "2x2", "--replicas", "3").contains("4 members"))
        #expect(refusal("explore", "--ordering", "adaptive").contains("classic, fast, mixed, due, rotating or all"))
        #expect(refusal("explore", "--replay", "batch@0", "--after", "batch@0").contains("leave --after out"))
    }
}
