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
        ("README.md", "EmbeddingExamples"), ("docs/EMBEDDING.md", "EmbeddingExamples"),
        ("docs/RAW_LAYER.md", "RawLayerExamples"), ("docs/READS.md", "ReadingExamples"),
        ("docs/SESSIONS.md", "SessionExamples"), ("docs/TIMERS.md", "SessionExamples"),
        ("docs/EVENTS.md", "Feeds/FeedExamples"), ("docs/CLIENTS.md", "Remote/RemoteExamples"),
        ("docs/MOVING_RANGES.md", "Moves/MoveExamples"), ("docs/SHARDS.md", "Shards/ShardExamples"),
        ("docs/TRANSACTIONS.md", "Transactions/TransactionExamples"),
    ])
    func everyBlockIsCompiled(page: String, file: String) throws {
        let source = try Self.text("Tests/TriremeTests/\(file).swift").components(separatedBy: "\n")
        let compiled = [0, 4, 8].map { indentation in
            source.map {
                $0.hasPrefix(String(repeating: " ", count: indentation)) ? String($0.dropFirst(indentation)) : $0
            }
            .joined(separator: "\n")
        }
        let blocks = try Self.blocks(page)
        #expect(blocks.count >= 2)
        for block in blocks where !block.hasPrefix("// swift-tools-version") && !block.hasPrefix("// Sources/") {
            #expect(compiled.contains { $0.contains(block) }, "no source has this:\n\(block)")
        }
    }

    @Test func theTestKitsPageShowsItsTests() throws {
        let tests = try Self.text("Tests/TriremeTestingTests/ServiceKitTests.swift")
        let source =
            try Self.text("Tests/TriremeTestingTests/Bank.swift") + tests.replacingOccurrences(of: "\n    ", with: "\n")
        for block in try Self.blocks("docs/TEST_KIT.md") {
            #expect(source.contains(block), "no source has this:\n\(block)")
        }
    }

    @Test func theManualShowsTheExamplesStateMachine() throws {
        #expect(try Self.blocks("docs/EMBEDDING.md").contains(Self.text("Examples/Ledger/Sources/ledger/Ledger.swift")))
    }
}
