// Added, renamed and retired fields and cases, with real types.
import Foundation
import Testing
import TriremeWire

struct EvolutionTests {
    private enum First: Equatable {
        struct Party: Equatable { var id: UInt8 }
        case book(account: UInt8, cents: UInt8)
        case transfer(Party, Party)
        case batch([String: Party])
        case ping
    }
    private enum Second: Equatable, Evolving {
        struct Note: Equatable, Evolving {
            var text: String
            var mood: UInt8?
            static var edits: [TypeEdit] { [.added("mood")] }
        }
        struct Party: Equatable, Evolving {
            var id: UInt8
            var note: Note?
            static var edits: [TypeEdit] { [.added("note")] }
        }
        case check(delay: UInt8?)
        case batch([String: Party])
        case transfer(Party, Party)
        case book(owner: UInt8, memo: String?, cents: UInt8)
        static var edits: [TypeEdit] {
            [
                .added("book.memo"), .renamed("book.owner", from: "account"), .renamed("check", from: "ping"),
                .added("check.delay"),
            ]
        }
    }
    private let noted = Second.Party(id: 2, note: .init(text: "n", mood: 3))

    private func difference<Own, Other>(_: Own.Type, from _: Other.Type) throws -> TypeDifference {
        TypeDifference(of: try Wire<Own>().typeLayout, from: try Wire<Other>().typeLayout, name: "Command")
    }

    @Test func aValueWithoutAdditionsKeepsItsBytes() throws {
        let pairs: [(First, Second)] = [
            (.book(account: 7, cents: 9), .book(owner: 7, memo: nil, cents: 9)), (.ping, .check(delay: nil)),
            (.batch(["a": .init(id: 1), "b": .init(id: 2)]), .batch(["a": .init(id: 1), "b": .init(id: 2)])),
        ]
        for (old, new) in pairs {
            #expect(try encoded(old) == encoded(new))
            #expect(try Wire<Second>().value(fromUnaligned: encoded(old)) == new)
        }
    }

    /// Logs keep these bytes.
    @Test func anAddedFieldFollowsTheValue() throws {
        let bytes = try encoded(Second.book(owner: 7, memo: "hi", cents: 9))
        #expect(
            bytes == (try encoded(First.book(account: 7, cents: 9))) + hex("05000000 4425e79f 06000000 02000000 6869"))
    }

    @Test func anOlderTypeRefusesAdditionsOrPassesOverThem() throws {
        let pairs: [(Second, First)] = [
            (.book(owner: 7, memo: "", cents: 9), .book(account: 7, cents: 9)), (.check(delay: 0), .ping),
            (.transfer(.init(id: 1), noted), .transfer(.init(id: 1), .init(id: 2))),
            (
                .batch(["b": noted, "a": .init(id: 1), "c": noted]),
                .batch(["a": .init(id: 1), "b": .init(id: 2), "c": .init(id: 2)])
            ),
        ]
        for (new, old) in pairs {
            let bytes = try encoded(new)
            #expect(try Wire<Second>().value(fromUnaligned: bytes) == new && Wire<Second>().decode(bytes) == new)
            #expect(try Wire<First>().value(fromUnaligned: bytes) == nil)
            #expect(try Wire<First>().decodeKnownFields(of: bytes) == old)
        }
    }

    @Test func changedBytesAreRefusedOrAreTheOnlyBytesOfTheirValue() throws {
        var random = Seeded(state: 1)
        let wire = try Wire<Second>()
        let values: [Second] = [.transfer(noted, noted), .book(owner: 1, memo: "é", cents: 2), .check(delay: 1)]
        var accepted = 0
        for _ in 0..<6_000 {
            let bytes = random.mutate(wire.encode(values[random.below(values.count)]))
            guard let value = wire.value(fromUnaligned: bytes) else { continue }
            accepted += 1
            try #require(wire.encode(value) == bytes)
        }
        #expect(accepted > 100)
    }

    @Test func anEmptyTypeMayGainAField() throws {
        struct Empty: Equatable {}
        struct Filter: Equatable, Evolving {
            var limit: UInt8?
            static var edits: [TypeEdit] { [.added("limit")] }
        }
        #expect(try encoded([Filter(), Filter()]) == encoded([Empty(), Empty()]))
        for value in [[Filter(limit: 1), Filter()], [Filter(), Filter(limit: 1)]] {
            #expect(try Wire<[Filter]>().decode(encoded(value)) == value)
        }
    }

    /// Otherwise a client could have one release execute what another one refuses.
    @Test func anAddedFieldDoesNotChangeHowDeepAValueMayNest() throws {
        struct Old { var next: [Old] }
        struct New: Evolving {
            var next: [New]
            var tag: UInt8?
            static var edits: [TypeEdit] { [.added("tag")] }
        }
        var verdicts: Set<Bool> = []
        for depth in 60...68 {
            let bytes = Array(repeatElement(hex("01000000"), count: depth).joined()) + hex("00000000")
            let isValid = try Wire<Old>().value(fromUnaligned: bytes) != nil
            #expect(try (Wire<New>().value(fromUnaligned: bytes) != nil) == isValid)
            verdicts.insert(isValid)
        }
        #expect(verdicts.count == 2)
    }

    @Test func aDeclaredRenameKeepsSnapshotsAndDigests() throws {
        struct Before: Equatable { var balances: [Int: Int] }
        struct After: Equatable, Evolving {
            var accounts: [Int: Int]
            static var edits: [TypeEdit] { [.renamed("accounts", from: "balances")] }
        }
        let (before, after) = (Before(balances: [1: 2]), After(accounts: [1: 2]))
        #expect(try digest(before) == digest(after))
        #expect(
            try restore(snapshot(before), as: After.self) == after
                && restore(snapshot(after), as: Before.self) == before)
    }

    @Test func theDifferenceNamesTheFieldAndTheRemedy() throws {
        enum Base { case buy(seat: Int, price: Int, [Int: String?]) }
        enum Moved { case buy(price: Int, seat: Int, [Int: String?]) }
        enum Unlabeled { case buy(Int, seat: Int, [Int: String?]) }
        enum Retyped { case buy(seat: Int, price: Int, [Int: Int32?]) }
        enum Longer { case buy(seat: Int, price: Int, [Int: String?], memo: String?) }
        enum Shorter { case buy(price: Int, [Int: String?]) }
        enum Renamed { case purchase(seat: Int, price: Int, [Int: String?]) }
        #expect(try difference(Moved.self, from: Base.self).conflict?.hasPrefix("Command.buy.seat has moved") == true)
        #expect(
            try difference(Unlabeled.self, from: Base.self).conflict?.hasPrefix("Command.buy.seat has moved") == true)
        #expect(
            try difference(Retyped.self, from: Base.self).conflict?.hasPrefix(
                "Command.buy.2[].value was a String, and is an Int32") == true)
        #expect(
            try difference(Longer.self, from: Base.self).conflict?.contains("buy.memo is new: declare it in the edits")
                == true)
        #expect(try difference(Shorter.self, from: Base.self).conflict?.contains("Command.buy.seat is gone") == true)
        let renamed = try difference(Renamed.self, from: Base.self)
        #expect(renamed.conflict == nil && renamed.lacking == ["Command.buy"] && renamed.extra == ["Command.purchase"])
        let grown = try difference(Second.self, from: First.self)
        #expect(
            grown.conflict == nil && grown.relabeled == [] && !grown.acceptsLess
                && grown.extra.contains("Command.book.memo"))
    }

    @Test func theDeclarationsOfARemovedCaseMayStay() throws {
        enum Payment: Evolving {
            case card
            static var edits: [TypeEdit] {
                [.renamed("cheque", from: "check"), .added("cheque.memo"), .retired("cheque")]
            }
        }
        #expect(try Wire<Payment>().typeLayout.nodes[0].retired == ["check"])
    }

    @Test func aWrongDeclarationIsRefused() {
        struct Missing: Evolving { static var edits: [TypeEdit] { [.added("memo")] } }
        struct Required: Evolving {
            var memo: String
            static var edits: [TypeEdit] { [.added("memo")] }
        }
        enum Case: Evolving {
            case new
            static var edits: [TypeEdit] { [.added("new")] }
        }
        struct Head: Evolving {
            var memo: UInt8?
            var id: UInt8
            static var edits: [TypeEdit] { [.added("memo")] }
        }
        struct Tail: Evolving {
            var id: UInt8
            var memo: UInt8?
            static var edits: [TypeEdit] { [.added("memo")] }
        }
        #expect(failure { try Wire<Missing>() }.contains("\"memo\", which it does not have"))
        #expect(failure { try Wire<Required>() }.contains("which is not optional"))
        #expect(failure { try Wire<Case>() }.contains("a new case needs no declaration"))
        #expect(failure { try Wire<(Tail, Head)>() }.contains("from its neighbor"))
        #expect(failure { try Wire<[(Head, Tail)]>() }.contains("from its neighbor"))
    }

    @Test func dataIsAnArrayOfBytes() throws {
        let slice = Data([9, 1, 2, 3]).dropFirst()
        #expect(try encoded(slice) == encoded([UInt8](slice)) && digest(slice) == digest([UInt8](slice)))
        #expect(try Wire<[Data]>().decode(encoded([slice, Data()])) == [slice, Data()])
    }

    @Test func equalDecimalsHaveOneEncoding() throws {
        let wire = try Wire<Decimal>()
        let padded = Decimal(sign: .plus, exponent: -1, significand: 15) * 100 / 100
        #expect(
            wire.encode(padded) == wire.encode(Decimal(string: "1.50")!)
                && wire.encode(padded) == hex("0f" + String(repeating: "00", count: 15) + "ff 00"))
        #expect(wire.encode(-Decimal.zero) == [UInt8](repeating: 0, count: 18))
        for value in [
            0, -12.5, 100, .pi, .greatestFiniteMagnitude, .leastNonzeroMagnitude,
            Decimal(sign: .minus, exponent: 127, significand: 10),
        ] {
            let decoded = try wire.decode(wire.encode(value))
            #expect(decoded == value && decoded.hashValue == value.hashValue && decoded + 0 == value)
        }
        #expect(try wire.decode(wire.encode(.nan)).isNaN)
        // 150 with the exponent -2, and a zero with an exponent.
        for second in ["96", "00"] {
            #expect(wire.value(fromUnaligned: hex(second + String(repeating: "00", count: 15) + "fe 00")) == nil)
        }
    }
}
