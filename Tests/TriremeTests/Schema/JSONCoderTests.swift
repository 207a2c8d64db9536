// JSON becomes the bytes that the typed encoder writes, and those bytes become that JSON again.
import Foundation
import Testing
import Trireme

private struct Shop: ReplicatedService {
    struct Line: Equatable, Evolving {
        var count: UInt8, memo: String?
        static var edits: [TypeEdit] { [.added("memo")] }
    }
    /// Not Foundation's.
    enum Own {
        struct Decimal: Equatable { var digits: Int64, scale: Int8, isExact: Bool }
    }
    enum Command: Equatable {
        case own(Own.Decimal)
        case limits([Int: Int])
        case close
        case number(UInt64)
        case wide(Int128, UInt128)
        case measure(Float, Double)
        case price(Decimal)
        case label(Character, bytes: [UInt8], id: UUID)
        case order(lines: [Line], byShelf: [Int: Bool], late: Duration?)
    }
    var isOpen: Bool = true
    mutating func execute(_ command: Command, in context: inout Context) -> Command { command }
}

@Suite struct JSONCoderTests {
    private let coder: JSONCoder
    private let wire: Wire<Shop.Command>
    init() throws { (coder, wire) = (JSONCoder(try ServiceSchema(Shop.self)), try Wire()) }

    private func encode(_ json: String) throws -> [UInt8] { try coder.encode(Array(json.utf8), as: .command) }
    private func decode(_ bytes: [UInt8], isTagged: Bool = false) throws -> String {
        try bytes.withUnsafeBytes { try coder.decode($0, as: .reply, isTagged: isTagged) }.line
    }

    @Test func bothWaysAgreeWithTheTypedEncoder() throws {
        let id = try #require(UUID(uuidString: "00112233-4455-6677-8899-AABBCCDDEEFF"))
        let lines = [Shop.Line(count: 1, memo: nil), Shop.Line(count: 255, memo: "é\n")]
        let samples: [(String, Shop.Command)] = [
            (#""close""#, .close), (#"{"close": null}"#, .close),
            (#"{"own": [-5, 2, false]}"#, .own(.init(digits: -5, scale: 2, isExact: false))),
            // A Double would round these.
            (#"{"number": 18446744073709551615}"#, .number(.max)),
            (#"{"number": 1798765432109876543}"#, .number(1_798_765_432_109_876_543)),
            (#"{"wide": [\#(Int128.min), "\#(UInt128.max)"]}"#, .wide(.min, .max)),
            (#"{"measure": [0.1, "-inf"]}"#, .measure(0.1, -.infinity)),
            (#"{"price": -12.340}"#, .price(try #require(Decimal(string: "-12.34")))),
            (#"{"price": "1E+3"}"#, .price(1_000)), (#"{"price": "-0.00"}"#, .price(0)),
            (#"{"label": ["x", "00fF", "\#(id)"]}"#, .label("x", bytes: [0, 255], id: id)),
            (#"{"label": {"0": "x", "bytes": [7], "id": "\#(id)"}}"#, .label("x", bytes: [7], id: id)),
            (
                #"{"order": {"lines": [{"count": 1}, {"count": 255, "memo": "é\n"}], "byShelf": {"-3": true}}}"#,
                .order(lines: lines, byShelf: [-3: true], late: nil)
            ),
            (
                #"{"order": [[], [[4, false]], 1000000000000000]}"#,
                .order(lines: [], byShelf: [4: false], late: .milliseconds(1))
            ),
        ]
        for (json, command) in samples {
            let bytes = wire.encode(command)
            #expect(try encode(json) == bytes, "\(json)")
            #expect(try encode(decode(bytes)) == bytes, "\(json)")
        }
    }

    @Test(arguments: [
        ("", "is no JSON: it is empty"), ("{'close': 1}", "is no JSON: line 1, column 2"),
        (#""open""#, #"Command has no case "open"; its cases are "#),
        (#"{"close": {}, "number": 1}"#, "Command is an object; a case's name"),
        (#"{"number": -1}"#, "Command.number is -1; a whole number from 0 to 18446744073709551615"),
        (#"{"number": 18446744073709551616}"#, "a whole number"), (#"{"number": 1.5}"#, "is 1.5; a whole number"),
        (#"{"measure": [1e39, 0]}"#, "Command.measure.0 is 1e39; a number that a Float holds"),
        (#""limits""#, "an object with this case's payload"),
        (#"{"limits": [[1, 2], [1, 3]]}"#, "Command.limits.key repeats 1"),
        (#"{"measure": [0, "0x10"]}"#, "a number that a Double holds"),
        (#"{"price": "1e-200"}"#, "a decimal number"), (#"{"price": "1e200"}"#, "a decimal number"),
        (#"{"label": ["xy", "", ""]}"#, "a text of one character"), (#"{"label": ["x", "abc", ""]}"#, "hexadecimal"),
        (#"{"order": {"lines": []}}"#, "Command.order lacks the field byShelf"),
        (#"{"order": [[{"count": 256}], {}, null]}"#, "Command.order.lines[0].count is 256"),
        (#"{"order": [[{"count": 1, "meno": ""}], {}, null]}"#, #"has no field "meno"; its fields are count, memo"#),
    ])
    func aValueThatDoesNotFitIsNamed(json: String, words: String) {
        let error = #expect(throws: TriremeError.self) { try encode(json) }
        #expect(error?.code == .invalidArgument && error?.message.contains(words) == true, "\(error?.message ?? "")")
    }

    @Test func tagsNameWhatJSONHasNoTypeFor() throws {
        #expect(
            try decode(wire.encode(.number(.max)), isTagged: true)
                == #"{"number": {"$integer": "18446744073709551615"}}"#)
        #expect(try decode(wire.encode(.price(5)), isTagged: true) == #"{"price": {"$decimal": "5"}}"#)
    }

    @Test func aTaggedTextIsNotTakenForBytes() throws {
        func label(_ bytes: String) throws -> [UInt8] {
            try coder.encode(
                Array(#"{"label": ["x", \#(bytes), "\#(String(repeating: "0", count: 32))"]}"#.utf8), as: .command,
                isTagged: true)
        }
        #expect(try label(#"{"$bytes": "cafe"}"#) == label("[202, 254]"))
        #expect(throws: TriremeError.self) { try label(#""cafe""#) }
    }

    @Test func bytesOfAnotherCaseAreRefused() {
        #expect(#expect(throws: TriremeError.self) { try decode([1, 2, 3, 4]) }?.code == .unsupportedVersion)
    }
}
