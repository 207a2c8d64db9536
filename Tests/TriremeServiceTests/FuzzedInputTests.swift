// What `make fuzz` once found: each input is taken, and nothing ends.
import Foundation
import Testing
import TriremeCore

@Suite struct FuzzedInputTests {
    @Test(arguments: FuzzedDecoder.allCases) func whatWasFoundIsTaken(decoder: FuzzedDecoder) throws {
        let inputs = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
            .appending(path: "Fuzz/Inputs/\(decoder.rawValue)")
        let files = (try? FileManager.default.contentsOfDirectory(at: inputs, includingPropertiesForKeys: nil)) ?? []
        for input in try decoder.examples + files.map({ try Array(Data(contentsOf: $0)) }) { decoder.take(input) }
    }

    @Test func randomReceiptsLoseNoBuffer() {
        var random = CoreRandom(seed: 1)
        for _ in 0..<100 { FuzzedDecoder.receipts.take((0..<600).map { _ in UInt8(random.below(256)) }) }
    }
}
