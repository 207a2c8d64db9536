import Testing
import TriremeStateMachine
import TriremeWire

/// What a release reads from the snapshot of another one.
struct SnapshotTests {
    private struct Order: Equatable { var id: Int, note: String }
    private struct State<Field> { var field: Field }

    /// Restores a value as another type, which must not change its digest.
    private func convert<Old, New>(_ value: Old, to type: New.Type, at place: SourceLocation = #_sourceLocation) throws
        -> New
    {
        let restored = try restore(snapshot(value), as: New.self)
        #expect(try digest(restored) == digest(value), sourceLocation: place)
        return restored
    }

    private func refusal<Old, New>(_ value: Old, as type: New.Type) -> String {
        failure { try restore(snapshot(State(field: value)), as: State<New>.self) }.replacing(
            /State<.*>/, with: "State")
    }

    @Test func fieldsAreMatchedByNameAtAnyDepth() throws {
        let old = [1: [(note: "a", id: 2), nil, (note: "bc", id: 3)]]
        #expect(
            try convert(old, to: [Int: [Order?]].self) == [1: [Order(id: 2, note: "a"), nil, Order(id: 3, note: "bc")]])
    }

    @Test func aNewFieldGetsItsZeroValue() throws {
        struct New: Equatable {
            var a = 5, b = true, id = 0, c = "c", d = [1], e = [1: 1], f: Side? = .buy, g = Order(id: 1, note: "g")
            var h = 1.5, i = Duration.seconds(1), j = 1..<2, note = ""
        }
        let zero = New(
            a: 0, b: false, id: 7, c: "", d: [], e: [:], f: nil, g: Order(id: 0, note: ""), h: 0, i: .zero, j: 0..<0,
            note: "n")
        #expect(try convert(Order(id: 7, note: "n"), to: New.self) == zero)
        #expect(try convert(zero, to: Order.self) == Order(id: 7, note: "n"))
        #expect(try convert(State(field: 1), to: (field: Int, timers: Timers).self).timers.isEmpty)
    }

    @Test func anEmptyStructMayGetFieldsAndLoseThem() throws {
        #expect(try convert([(), ()], to: [Order].self) == [Order(id: 0, note: ""), Order(id: 0, note: "")])
        #expect(try convert([Order(id: 0, note: "")], to: [Void].self).count == 1)
    }

    @Test func casesMayBeAddedReorderedExtendedAndRemoved() throws {
        enum Old {
            case a
            case b(id: Int)
            case unused(String)
        }
        enum New: Equatable {
            case c
            case b(note: String, id: Int)
            case a(count: Int)
        }
        #expect(try convert([Old.b(id: 1), .a], to: [New].self) == [.b(note: "", id: 1), .a(count: 0)])
        #expect(
            refusal([Old.unused("")], as: [New].self)
                == "the snapshot has State.field[].unused, a case that this release lacks; run a release that has the case"
        )
    }

    @Test func aTypeMayBecomeOneThatItRepresents() throws {
        #expect(
            try convert(Array(UInt8(0)...10), to: ContiguousArray<Counted>.self).map(\.representation) == Array(0...10))
        #expect(
            refusal([UInt8(255)], as: [Counted].self)
                == "State.field[0] in the snapshot does not decode: the type refuses this value; run the release that wrote it, "
                + "or let the type's init?(representation:) accept what it gives")
    }

    @Test func nothingIsLostOrInventedSilently() {
        #expect(
            refusal([(id: 1, note: "", price: -0.0)], as: [Order].self).hasPrefix(
                "the snapshot has a value in State.field[].price, a field that this release lacks; run a release that has the field"
            )
        )
        #expect(refusal((id: 1, note: "", side: Side.buy), as: Order.self).contains("a value in State.field.side"))
        #expect(
            refusal(Order(id: 1, note: ""), as: (id: Int, note: String, side: Side).self)
                == "the snapshot lacks State.field.side, whose type has no zero value; make the new field optional")
    }

    @Test func aChangedTypeIsAnErrorEvenWithoutAValue() {
        #expect(
            refusal([(id: Int32, note: String)](), as: [Order].self)
                == "State.field[].id is an Int32 in the snapshot and an Int64 in this release; "
                + "keep its type, and add a field with another name for the new type")
        #expect(refusal(UInt(1), as: Int.self).contains("is a UInt64 in the snapshot"))
        #expect(refusal([1], as: Set<Int>.self).contains("is an array in the snapshot and a set"))
    }

    @Test func otherBytesAreNotTakenForASnapshot() throws {
        var bytes = try snapshot(1)
        #expect(failure { try restore(Array(bytes.dropLast()), as: Int.self) }.contains("cut short"))
        bytes[4] = 2
        #expect(failure { try restore(bytes, as: Int.self) }.contains("has format 2, and this release reads format 1"))
        bytes[0] = 0
        #expect(failure { try restore(bytes, as: Int.self) }.contains("was not written by Wire"))
    }

    @Test func valuesMayFollowOneAnother() throws {
        var timers = Timers()
        for id in 0..<20 as Range<UInt64> { timers.set(id, at: 100 - id / 2) }
        var reader = SnapshotReader(try snapshot("first") + snapshot(timers))
        #expect(try Wire<String>().read(from: &reader) == "first")
        var restored = try Wire<Timers>().read(from: &reader)
        #expect(restored.digest == timers.digest)
        #expect((0..<21).map { _ in restored.takeDue(at: 100) } == (0..<21).map { _ in timers.takeDue(at: 100) })
    }
}
