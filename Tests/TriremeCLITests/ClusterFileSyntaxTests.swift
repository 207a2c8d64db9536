// The cluster file's text: what people really save is read, and what cannot be read is refused with its place and its cause.
import Foundation
import Testing
import Trireme

@Suite struct ClusterFileSyntaxTests {
    private static let plain = """
        {
          "clusterID": "5f0d2c1ab3e4495f8877665544332211",
          "interface": "eth1",
          "mtu": 1500,
          "members": [{"id": 0, "address": "10.0.0.1"}, {"id": 1, "address": "10.0.0.2"}, {"id": 2, "address": "10.0.0.3"}]
        }
        """
    private func refusal(_ bytes: Data) -> String {
        do {
            _ = try ClusterFile.parse(bytes)
            return "accepted"
        } catch {
            return error.message
        }
    }
    /// The plain file with one piece replaced.
    private func refusal(_ piece: String, _ replacement: String) -> String {
        refusal(Data(Self.plain.replacingOccurrences(of: piece, with: replacement).utf8))
    }

    @Test func aKeyGivenTwiceIsRefused() {
        #expect(
            refusal("\"mtu\": 1500", "\"interface\": \"eth2\"")
                == "line 4, column 3: \"interface\" stands here for the second time, first in line 3: take one of them out"
        )
        #expect(refusal("\"id\": 1", "\"id\": 1, \"\\u0069d\": 1").contains("\"id\" stands here for the second time"))
        #expect(
            refusal("\"mtu\": 1500", "\"log\": {\"segments\": 8}, \"log.segments\": 9").hasPrefix(
                "log.segments is set twice"))
    }

    @Test func aNameWithPointsIsThePathThatItLooksLike() throws {
        let text = Self.plain.replacingOccurrences(
            of: "\"mtu\": 1500", with: "\"log.segments\": 9, \"group\": {\"port\": 9000}")
        let configuration = try ClusterFile.parse(Data(text.utf8))
        #expect(configuration.segments == 9 && configuration.group.port == 9_000)
    }

    @Test func aSlipHasItsPlaceAndItsCause() {
        let cases: [(piece: String, replacement: String, place: String, cause: String)] = [
            ("\"eth1\",", "\"eth1\"", "line 3, column 22", "a comma is missing"),
            ("1500,", "1500;", "line 4, column 14", "; (U+003B) is not expected here; a comma"),
            ("\"mtu\":", "\"mtu\" =", "line 4, column 9", "a colon"),
            ("\"mtu\":", "mtu:", "line 4, column 3", "mtu needs double quotes"),
            ("\"mtu\":", "'mtu':", "line 4, column 3", "' (U+0027) is not expected here"),
            (
                "\"mtu\":", "“mtu”:", "line 4, column 3",
                "“ (U+201C) is not expected here; the name of a setting in double quotes"
            ),
            ("\"eth1\"", "\"eth1”", "line 3, column 16", "no closing double quote (U+0022)"),
            ("\"eth1\"", "eth1", "line 3, column 16", "a text needs double quotes: \"eth1\""),
            ("1500", "01500", "line 4, column 10", "01500 is not a JSON number"),
            ("1500", "+1500", "line 4, column 10", "+1500 is not a JSON number"),
            ("1500", "True", "line 4, column 10", "small letters: true"),
            ("1500,", "1500, # of the path", "line 4, column 16", "# (U+0023)"),
            ("1500,", "1500, /* of the path", "line 4, column 16", "no end"),
            ("\"mtu\"", "\u{a0}\"mtu\"", "line 4, column 3", "U+00A0"),
            ("\"10.0.0.3\"}]", "\"10.0.0.3\"}", "line 6, column 1", "} cannot close what began in line 5, column 14"),
            ("}]\n}", "}]\n", "line 1, column 1", "a closing } is missing"),
            ("}]\n}", "}]\n}}", "line 6, column 2", "nothing may follow"),
            ("{\n", "```json\n{\n", "line 1, column 1", "` (U+0060)"),
            ("eth1", "eth\\1", "line 3, column 20", "a backslash"),
            ("eth1", "\\ud800", "line 3, column 17", "a backslash"),
        ]
        for (piece, replacement, place, cause) in cases {
            let sentence = refusal(piece, replacement)
            #expect(sentence.hasPrefix("\(place): ") && sentence.contains(cause), "\(replacement): \(sentence)")
        }
        for empty in ["", " \n", "// nothing yet"] { #expect(refusal(Data(empty.utf8)).hasPrefix("the file is empty")) }
        #expect(refusal(Data(count: 100)).contains("zero bytes"))
        #expect(refusal(Data(Self.plain.utf8.map { $0 == UInt8(ascii: "h") ? 0xE9 : $0 })).contains("not UTF-8"))
    }

    @Test func whatEditorsSaveIsReadLikeThePlainFile() throws {
        let expected = try ClusterFile.parse(Data(Self.plain.utf8))
        let commented = Self.plain
            .replacingOccurrences(of: "{\n", with: "// The cluster /* of the east.\n{\n")
            .replacingOccurrences(of: "1500", with: "1.5e3 /* what the // tunnel\n carries */")
            .replacingOccurrences(of: "}]\n", with: "},],\n")
        var files = [commented, Self.plain.replacingOccurrences(of: "\n", with: "\r\n")].map { Data($0.utf8) }
        files.append(Data([0xEF, 0xBB, 0xBF]) + Data(Self.plain.utf8))
        for encoding in [String.Encoding.utf16LittleEndian, .utf16BigEndian] {
            #expect(refusal(try #require(Self.plain.data(using: encoding))).contains("save it as UTF-8"))
            files.append(try #require(("\u{feff}" + Self.plain).data(using: encoding)))
        }
        for (number, file) in files.enumerated() { #expect(try ClusterFile.parse(file) == expected, "file \(number)") }
    }

    @Test func whatIsTooLargeOrTooDeepIsRefused() throws {
        let nested = String(repeating: "[", count: 100_000)
        #expect(refusal(Data("{\"quorums\": \(nested)".utf8)).contains("nested more than 100 deep"))
        #expect(throws: TriremeError.self) { try ClusterFile.load("/dev/zero") }
    }

    /// A terminal obeys escape sequences, whoever wrote them.
    @Test func aRefusalShowsControlCharactersAsText() throws {
        let path = NSTemporaryDirectory() + "trireme-\(UUID().uuidString)\u{1b}.json"
        defer { try? FileManager.default.removeItem(atPath: path) }
        try Data(Self.plain.replacingOccurrences(of: "eth1", with: "\\u001b[31m eth1 eth1 eth1").utf8)
            .write(to: URL(fileURLWithPath: path))
        do {
            _ = try ClusterFile.load(path)
            Issue.record("accepted")
        } catch {
            #expect(
                !error.message.contains("\u{1b}")
                    && error.message.contains("interface is \"\\u{1B}[31m eth1 eth1 eth1\""))
        }
    }
}
