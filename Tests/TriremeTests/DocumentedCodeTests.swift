// The code in the manual is code that compiles. Files that a block names are built by Tests/Embedding/run; every other block stands in one of
// these sources, whatever its indentation there.
import Foundation
import Testing

@Suite struct DocumentedCodeTests {
    private static let root = URL(fileURLWithPath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
    private static func text(_ path: String) throws -> String {
        try String(contentsOf: root.appendingPathComponent(path), encoding: .utf8)
    }

    /// The blocks of a page that say they are Swift.
    private static func blocks(_ page: String) throws -> [String] {
        try text(page).components(separatedBy: "```swift\n").dropFirst().map { $0.components(separatedBy: "```")[0] }
    }

    @Test(arguments: [
        ("README.md", "EmbeddingExamples"), ("docs/start.md", "EmbeddingExamples"),
        ("docs/coding/services.md", "EmbeddingExamples SessionExamples"),
        ("docs/coding/replica.md", "EmbeddingExamples"),
        ("docs/coding/program.md", "../../Examples/Ledger/Sources/ledger/Program"),
        ("docs/coding/changes.md", "EmbeddingExamples Schema/ChangeExamples"),
        ("docs/coding/new-versions.md", "EmbeddingExamples Schema/ChangeExamples"),
        ("docs/coding/clients.md", "EmbeddingExamples Remote/RemoteExamples"),
        ("docs/coding/raw-layer.md", "RawLayerExamples ReadingExamples SessionExamples"),
        ("docs/coding/agents.md", "AgentTests"),
        ("docs/coding/reads.md", "ReadingExamples"), ("docs/coding/sessions.md", "SessionExamples"),
        ("docs/coding/events.md", "Feeds/FeedExamples"),
        ("docs/coding/sharding.md", "Shards/ShardExamples Shards/DirectoryExamples Remote/RemoteExamples"),
        ("docs/coding/sites.md", "Shards/ShardExamples"),
        ("docs/coding/transactions.md", "Transactions/TransactionExamples"),
        ("docs/coding/moves.md", "Moves/MoveExamples"),
        ("docs/coding/partitions.md", "EmbeddingExamples"),
        ("docs/coding/remote-clients.md", "Remote/RemoteExamples"),
        ("docs/coding/payment.md", "WalkthroughExamples"),
        ("docs/coding/three-releases.md", "WalkthroughExamples Schema/ChangeExamples"),
    ])
    func everyBlockIsCompiled(page: String, files: String) throws {
        var source: [String] = try Self.blocks("docs/start.md").filter { $0.hasPrefix("// Sources/") }
        for file in files.split(separator: " ") {
            source += try Self.text("Tests/TriremeTests/\(file).swift").components(separatedBy: "\n")
        }
        let compiled = [0, 4, 8, 12].map { indentation in
            source.map {
                $0.hasPrefix(String(repeating: " ", count: indentation)) ? String($0.dropFirst(indentation)) : $0
            }
            .joined(separator: "\n")
        }
        let blocks = try Self.blocks(page)
        #expect(!blocks.isEmpty)
        for block in blocks where !block.hasPrefix("// swift-tools-version") && !block.hasPrefix("// Sources/") {
            #expect(compiled.contains { $0.contains(block) }, "no source has this:\n\(block)")
        }
    }

    @Test func theTestKitsPageShowsItsTests() throws {
        let tests = try Self.text("Tests/TriremeTestingTests/ServiceKitTests.swift")
        let source =
            try Self.text("Tests/TriremeTestingTests/Bank.swift")
            + Self.text("Tests/TriremeTestingTests/ChangeKitTests.swift")
            + tests.replacingOccurrences(of: "\n    ", with: "\n")
        for block in try Self.blocks("docs/coding/test-kit.md") {
            #expect(source.contains(block), "no source has this:\n\(block)")
        }
    }

    @Test func theManualShowsTheExamplesStateMachine() throws {
        #expect(try Self.blocks("docs/start.md").contains(Self.text("Examples/Ledger/Sources/ledger/Ledger.swift")))
    }
}
