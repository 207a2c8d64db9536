// The commands of --payload and --commands.
import Testing
import Trireme
import TriremeBench

@Suite struct PayloadTests {
    /// The commands of so many full batches.
    private func commands(_ payload: BenchPayload, lane: Int = 0, batches: Int, room: Int = 61_312) -> [[UInt8]] {
        let source = payload.source(.counter, lane: lane, lanes: 3, commandBytes: 64)
        var all: [[UInt8]] = []
        var memory = [UInt8](repeating: 0, count: room)
        for _ in 0..<batches {
            let (count, stride) = (source.count(fitting: room), source.stride)
            let bytes = memory.withUnsafeMutableBytes { source.fill($0.baseAddress!, count: count) }
            var offset = 0
            for _ in 0..<count {
                let (start, length) = stride > 0 ? (offset, stride) : (offset + 4, Int(memory[offset]))
                all.append(Array(memory[start..<start + length]))
                offset += stride > 0 ? stride : CommandLayout.footprint(length)
            }
            #expect(offset == bytes)
        }
        return all
    }
    private func word(_ command: [UInt8], _ offset: Int) -> UInt64 {
        command.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: offset, as: UInt64.self) }
    }
    private func parse(_ bytes: some Sequence<UInt8>, as path: String = "a.txt") throws -> CommandPool {
        try CommandFile(path: path, batchBytes: 4_096).parse(Array(bytes))
    }

    @Test func idsAndTimesOfOrdersRiseBeyondThePool() {
        let orders = commands(.orders, batches: 20)
        let rise = zip(orders, orders.dropFirst()).allSatisfy {
            word($0, 0) + 1 == word($1, 0) && word($0, 8) < word($1, 8)
        }
        #expect(rise)
        #expect((2_000...3_000).contains(Set(orders.map { word($0, 16) }).count))
    }

    @Test func randomCommandsDoNotRepeatWithinAMebibyte() {
        let words = commands(.random, batches: 17).map { word($0, 40) }
        #expect(Set(words).count == words.count)
    }

    @Test(arguments: [["a", "bcdefg", "hi"], ["abc", "def", "ghi"]])
    func aFileIsSentInACycle(lines: [String]) throws {
        let pool = try parse(lines.joined(separator: "\n").utf8)
        let sent = commands(.file(pool, name: ""), lane: 1, batches: 3, room: 48)
        #expect(sent.count >= 15)
        #expect(sent == sent.indices.map { Array(lines[($0 + 1) % 3].utf8) })
    }

    @Test func filesWorkAsEditorsSaveThem() throws {
        let clean = try parse("né\nb c\n".utf8)
        for text in ["né\nb c", "\u{FEFF}né\r\nb c\r\n", "né\rb c\r", "\nné\n \t\nb c\n\n"] {
            #expect(try parse(text.utf8) == clean)
        }
        #expect(try parse("\u{FEFF}né\r\nb c".utf16.flatMap { [UInt8($0 & 255), UInt8($0 >> 8)] }) == clean)
        #expect(try parse("6e C3a9\r\n622063".utf8, as: "A.HEX") == clean)
    }

    @Test(arguments: [
        ("a.txt", " \n", "no commands"), ("a.txt", "abcd\r\nb\0", "zero byte in line 2"),
        ("a.txt", String(repeating: "x", count: 3_965), "3965 bytes in line 1"),
        ("a.hex", "00\n0x11", "line 2, column 2"), ("a.hex", "123", "3 hexadecimal digits"),
    ])
    func aRefusalNamesThePlace(path: String, text: String, expected: String) {
        let error = #expect(throws: (any Error).self) { try parse(text.utf8, as: path) }
        #expect("\(String(describing: error))".contains(expected))
    }
}
