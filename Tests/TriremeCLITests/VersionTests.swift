// The version that the command prints is the one that the changelog describes.
import Foundation
import Testing
import TriremeConfiguration

@Suite struct VersionTests {
    @Test func theChangelogBeginsWithThisVersion() throws {
        let path = URL(fileURLWithPath: #filePath + "/../../../CHANGELOG.md").standardized
        let heading = try String(contentsOf: path, encoding: .utf8).split(separator: "\n").first { $0.hasPrefix("## ") }
        #expect(heading == "## \(TriremeVersion.text)" || heading == "## Unreleased (\(TriremeVersion.text))")
        #expect(TriremeVersion.text.wholeMatch(of: /\d+\.\d+\.\d+/) != nil)
    }
}
