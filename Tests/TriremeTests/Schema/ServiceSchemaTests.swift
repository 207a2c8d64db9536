// Schemas without a cluster: as JSON, against a saved one, and which one the members adopt.
import Foundation
import Testing
import Trireme
import TriremeExecution

@Suite struct ServiceSchemaTests {
    private typealias Holding<Command: Sendable> = Tills.Shaped<Command, Tills.Receipt>
    private indirect enum Everything {
        struct Payment { var id: UUID, amount: Decimal, blob: Data, when: Duration }
        case pay(Payment, urgent: Bool)
        case many([String: Set<Int8>], InlineArray<2, Float>)
        case nested(Everything?)
        case nothing
    }

    private func complaint(_ new: (some ReplicatedService).Type, after old: (some ReplicatedService).Type) throws
        -> String?
    {
        let saved = try ServiceSchema(json: ServiceSchema(old).json)
        do { try ServiceSchema(new).check(after: saved) } catch { return error.message }
        return nil
    }

    @Test func aSchemaSurvivesItsJSON() throws {
        for schema in try [
            ServiceSchema(Holding<Everything>.self), ServiceSchema(Tills.Grown.self), ServiceSchema(Vault.self),
            ServiceSchema(Holding<Tills.Removed>.self),
        ] {
            let saved = try ServiceSchema(json: "\u{FEFF}" + schema.json.replacing("\n", with: "\r\n"))
            #expect(saved.json == schema.json && schema.additions(to: saved) == [])
            try schema.check(after: saved)
            #expect(throws: Never.self) { try JSONSerialization.jsonObject(with: Data(schema.json.utf8)) }
        }
    }

    /// The reader drops what follows a `#`, so these types have no names.
    @Test(arguments: [1, 40]) func typesWithoutNamesThatRecurOrDoubleHaveAShortText(levels: Int) throws {
        let types = (0..<levels).map {
            let next = $0 + 1 < levels ? "#\($0 + 1)" : levels == 1 ? "#0" : "Bool"
            return "\"#\($0)\": {\"dictionary\": [\"\(next)\", \"\(next)\"]},"
        }
        let text = try ServiceSchema(Tills.First.self).json
            .replacing(/"query": [^\n]*/, with: "\"query\": \"#0\",")
            .replacing("\"types\": {", with: "\"types\": {" + types.joined())
        let written = try ServiceSchema(json: text).json
        #expect(written.contains("\"#") && written.utf8.count < 1 << 20)
        #expect(throws: Never.self) { try ServiceSchema(json: written) }
    }

    @Test func aLongNameThatIsUsedOftenHasAShortText() throws {
        let fields = (0..<200).map { "{\"name\": \"f\($0)\", \"type\": \"#0\"}" }.joined(separator: ",")
        let types = """
            "#0": {"fields": [{"name": "\(String(repeating: "n", count: 20_000))", "type": "Bool"}]},
            "Wide": {"fields": [\(fields)]},
            """
        let text = try ServiceSchema(Tills.First.self).json
            .replacing(/"query": [^\n]*/, with: "\"query\": \"Wide\",")
            .replacing("\"types\": {", with: "\"types\": {" + types)
        let bytes = try ServiceSchema(json: text).json.utf8.count
        #expect(bytes < 100_000)
    }

    @Test(arguments: [
        ("", "it is empty"), ("{", "line 1"), ("{}", "trireme-schema/1"), ("Int64", "\"types\" lacks Integer"),
        ("cases", "needs one of"),
    ])
    func aDamagedTextIsRefused(change: String, reason: String) throws {
        let whole = try ServiceSchema(Tills.First.self).json
        let text = change.count < 3 ? change : whole.replacing(change, with: "Integer")
        #expect(#expect(throws: TriremeError.self) { try ServiceSchema(json: text) }?.message.contains(reason) == true)
    }

    @Test func aSavedSchemaFindsTheSlip() throws {
        enum Replaced {
            case book(account: Int, euros: Int, Tills.First.Currency)
            case reset
        }
        enum Grouped {
            struct Entry { var cents: Int, account: Int }
            case book(entry: Entry, Tills.First.Currency)
            case reset
        }
        struct ID { var raw: Int }
        struct Transfer { var from: ID, to: ID }
        struct Wrapped { var entry: (to: ID, from: ID) }
        #expect(try ServiceSchema(Holding<Wrapped>.self).conflict(with: ServiceSchema(Holding<Transfer>.self)) != nil)
        struct Stateless: ReplicatedService {
            mutating func execute(_ command: Tills.First.Command, in context: inout Context) -> Tills.Receipt { .zero }
            func answer(_ account: Int) -> Int { 0 }
        }
        #expect(
            try ServiceSchema(Holding<Grouped>.self).conflict(with: ServiceSchema(Tills.First.self))?.contains(
                "has moved") == true)
        #expect(try complaint(Stateless.self, after: Tills.First.self)?.contains("State.balances is gone") == true)
        #expect(try complaint(Tills.Grown.self, after: Tills.First.self) == nil)
        #expect(try complaint(Tills.First.self, after: Tills.Grown.self)?.contains("is missing") == true)
        #expect(try complaint(Holding<Tills.Swapped>.self, after: Tills.First.self)?.contains("has moved") == true)
        #expect(try complaint(Holding<Replaced>.self, after: Tills.First.self)?.contains("Command.book.euros") == true)
        #expect(try complaint(Tills.Renamed.self, after: Tills.First.self)?.contains("State.balances is gone") == true)
        #expect(try complaint(Holding<Tills.Removed>.self, after: Tills.First.self)?.contains("still in force") == true)
        #expect(try complaint(Holding<Tills.Removed>.self, after: Holding<Tills.Retiring>.self) == nil)
    }

    @Test func anEditThatKeepsTheBytesAndChangesTheirMeaningIsRefused() throws {
        struct Typed<Command: Sendable, Event: Sendable, State>: ReplicatedService {
            var state: State?
            mutating func execute(_ command: Command, in context: inout Context) {}
        }
        struct Purse: Hashable, Evolving {
            var account: Int, name: String?
            static var edits: [TypeEdit] { [.addedAsZero("name")] }
        }
        struct Money: Shops.Number { var raw: Int }
        typealias Pair = (Shops.Account, Shops.Euros)
        typealias Table = LargeDictionary<Int, Int>
        typealias Totals = [Shops.Narrow: Int]
        let base = Typed<(Pair, due: Double), Totals, Table>.self
        let edits: [(any ReplicatedService.Type, complaint: String?, runs: Bool)] = [
            (
                Typed<((Shops.Euros, Shops.Account), due: Double), Totals, Table>.self,
                "had the type Account, and has Euros", false
            ),
            (
                Typed<((Shops.Euros, Shops.Euros), due: Double), Totals, Table>.self,
                "had the type Account, and has Euros", true
            ),
            (Typed<((Shops.Account, Money), due: Double), Totals, Table>.self, nil, true),
            (Typed<((Int, Int), due: Double), Totals, Table>.self, nil, true),
            (Typed<(Pair, due: Date), Totals, Table>.self, "Command.due was a number, and is a Date", false),
            (Typed<(Pair, due: Double), [Purse: Int], Table>.self, "Event[].key.name is added to a key", false),
            (
                Typed<(Pair, due: Double), Totals, LargeSortedDictionary<Int, Int>>.self,
                "State.state was a LargeDictionary", true
            ),
        ]
        for (service, expected, runs) in edits {
            let (found, schema) = (try complaint(service, after: base), try ServiceSchema(service))
            #expect(expected.map { found?.contains($0) == true } ?? (found == nil), "\(found ?? "")")
            #expect(try (schema.misfit(in: ServiceSchema(base), version: 1, isLatest: true) == nil) == runs)
            #expect(try (schema.refusal(ofUpgradeFrom: ServiceSchema(base), version: 1) == nil) == (found == nil))
            guard runs else { continue }
            try schema.check(after: ServiceSchema(base), accepting: ["State.state", "Command.0.0"])
            let accepting = try ServiceSchema(json: schema.with(acceptedPaths: ["State.state", "Command.0.0"]).json)
            #expect(try accepting.refusal(ofUpgradeFrom: ServiceSchema(base), version: 1) == nil)
        }
        #expect(
            try ServiceSchema(base).conflict(asClientOf: ServiceSchema(edits[5].0))?.contains(
                "give this program that field") == true)
    }

    private enum Buyer { struct ID { var raw: Int } }
    private enum Seller { struct ID { var raw: Int } }

    @Test func namesakesAndReorderedKeysAndLateMigrationsAreSeen() throws {
        enum Rising: Comparable { case low, high }
        enum Falling: Comparable { case high, low }
        struct Unmigrated: ReplicatedService {
            typealias Event = Shops.Plain
            var books = Shops.InBoth()
            static var newestVersion: Int { 2 }
            mutating func execute(_ command: Shops.Plain, in context: inout Context) {}
            func answer(_: Int) -> Int { 0 }
        }
        enum Of<Owner> { struct ID { var raw: Int } }
        struct ID { var raw: Int }
        enum Before { case buy(Buyer.ID) }
        enum After {
            case buy(Buyer.ID)
            case sell(ID)
        }
        #expect(try complaint(Holding<After>.self, after: Holding<Before>.self) == nil)
        #expect(
            try complaint(
                Holding<(Of<Seller>.ID, Of<Buyer>.ID)>.self, after: Holding<(Of<Buyer>.ID, Of<Seller>.ID)>.self)?
                .contains("the type Of<Buyer>.ID") == true)
        let migrated = Shops.Service<Shops.Plain, Shops.InBoth>.self
        let first = try ServiceSchema(Shops.Service<Shops.Plain, Shops.InEuros>.self)
        #expect(
            try SchemaChoice.next(
                among: [ServiceSchema(Unmigrated.self), ServiceSchema(migrated)], inForce: (first, 1)) == nil)
        #expect(
            try complaint(Holding<(Seller.ID?, Buyer.ID?)>.self, after: Holding<(Buyer.ID?, Seller.ID?)>.self)?
                .contains("had the type Buyer.ID") == true)
        #expect(
            try complaint(
                Holding<LargeSortedDictionary<Falling, Int>>.self,
                after: Holding<LargeSortedDictionary<Rising, Int>>.self)?.contains("another order") == true)
        #expect(try complaint(migrated, after: Unmigrated.self)?.contains("without a migration") == true)
        #expect(try complaint(Unmigrated.self, after: migrated)?.contains("version 2 is gone") == true)
    }

    @Test func datesAndUUIDsHaveTheirUsualFormsOnRequest() throws {
        let coder = JSONCoder(try ServiceSchema(Holding<(id: UUID, at: Date)>.self))
        let id = UUID()
        func line(_ time: String) -> String { #"{"id": "\#(id.uuidString.lowercased())", "at": \#(time)}"# }
        let bytes = try Wire().encode((id: id, at: Date(timeIntervalSince1970: 1_800_000_000.25)))
        let forms = [#""2027-01-15T08:00:00.250Z""#, #"{"_time": 821692800.25}"#, #""2027-01-15 02:30:00.25-05:30""#]
        for form in forms { #expect(try coder.encode(Array(line(form).utf8), as: .command) == bytes) }
        #expect(
            try bytes.withUnsafeBytes { try coder.decode($0, as: .command, isReadable: true).line } == line(forms[0]))
        #expect(try bytes.withUnsafeBytes { try coder.decode($0, as: .command).line }.contains("_time"))
        for time in [#""0001-02-03T04:05:06Z""#, #""2001-01-01T00:00:00.000000007Z""#] {
            let encoded: [UInt8] = try coder.encode(Array(line(time).utf8), as: .command)
            #expect(
                try encoded.withUnsafeBytes { try coder.decode($0, as: .command, isReadable: true).line } == line(time))
        }
        for wrong in [#""2027-02-30T08:00:00Z""#, #""2027-01-15T08:00:00""#, "1800000000"] {
            #expect(
                #expect(throws: TriremeError.self) { try coder.encode(Array(line(wrong).utf8), as: .command) }?.message
                    .contains("with its zone") == true)
        }
    }

    @Test func theLargestOfferThatAllKnowComesIntoForce() throws {
        let (first, grown) = (try ServiceSchema(Tills.First.self), try ServiceSchema(Tills.Grown.self))
        let (swapped, retiring) = (
            try ServiceSchema(Holding<Tills.Swapped>.self), try ServiceSchema(Holding<Tills.Retiring>.self)
        )
        #expect(SchemaChoice.next(among: [grown, first, grown], inForce: nil) == 1)
        #expect(SchemaChoice.next(among: [grown, first, grown], inForce: (first, 1)) == nil)
        #expect(SchemaChoice.next(among: [grown, grown, grown], inForce: (first, 1)) == 0)
        #expect(SchemaChoice.next(among: [retiring, first, retiring], inForce: (first, 1)) == nil)
        #expect(SchemaChoice.next(among: [retiring, retiring], inForce: (retiring, 1)) == nil)
        #expect(SchemaChoice.next(among: [swapped, first, first], inForce: nil) == 1)
        #expect(SchemaChoice.next(among: [swapped, first], inForce: nil) == nil)
        #expect(SchemaChoice.next(among: [swapped, swapped, first], learners: [0, 1], inForce: nil) == 2)
    }

    @Test func aCommandIsShownByItsFields() throws {
        let printer = CommandPrinter(try ServiceSchema(Holding<Everything>.self))
        let payment = Everything.Payment(
            id: UUID(uuidString: "00000000-0000-0000-0000-0000000000FF")!, amount: -12.5, blob: Data([1, 171]),
            when: .zero)
        let shown = try [Everything.pay(payment, urgent: true), .nested(.many(["é\n": [-1]], [0.1, .nan])), .nothing]
            .map { printer.json(try Wire().encode($0))?.line }
        #expect(
            shown == [
                #"{"pay": {"0": {"id": "000000000000000000000000000000ff", "amount": "-12.5", "blob": "01ab", "when": 0}, "urgent": true}}"#,
                #"{"nested": {"many": {"0": [["é\n", [-1]]], "1": [0.1, "nan"]}}}"#, #""nothing""#,
            ])
        #expect(printer.json([1, 2, 3]) == nil)
    }
}
