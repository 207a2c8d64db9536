import Foundation
import Testing
import TriremeWire

struct RefusedTypeTests {
    private final class Account {}
    private struct State<Field> { var field: Field }
    private struct Weak { weak var field: Counted? }
    private struct Unowned { unowned var field: Counted }
    private struct Unsafe { unowned(unsafe) var field: Counted }
    private struct Large { var bytes: InlineArray<512, UInt8>, children: [Int: Large] }
    private enum Colliding { case costarring, liquid }
    private struct Endless<Element>: WireRepresentable {
        var representation: Endless<[Element]>? { nil }
        init(representation: Endless<[Element]>?) {}
    }
    private final class Loop: WireRepresentable {
        var representation: (Int, Loop) { (0, self) }
        init(representation: (Int, Loop)) {}
    }

    private func refusal<Value>(_ type: Value.Type) -> String { failure { try Wire<Value>() } }

    @Test func theErrorNamesThePathAndTheFix() {
        enum Holder {
            case a(Int)
            case b(owner: Account?)
        }
        struct Bank { var holders: [Int: [Holder]] }
        let sentence =
            "Bank.holders[].value[].b.owner cannot be encoded: Account is a class; use a struct, or conform it to WireRepresentable"
        #expect([refusal(Bank.self), refusal(Bank.self)] == [sentence, sentence])
    }

    @Test func typesThatBytesCouldBreakAreRefused() {
        let reasons = [
            (refusal(State<() -> Int>.self), "is a closure"), (refusal(State<Any>.self), "is an existential"),
            (refusal(State<any Sequence<Int>>.self), "is an existential"),
            (refusal(Result<Int, any Error>.self), "is an existential"),
            (refusal(State<Int.Type>.self), "not plain data"),
            (refusal(State<UnsafePointer<Int>>.self), "is a pointer"),
            (refusal(State<OpaquePointer>.self), "is a pointer"),
            (refusal(State<Substring>.self), "a standard type"),
            (refusal(State<ArraySlice<Int>>.self), "a standard type"),
            (refusal(State<Unicode.Scalar>.self), "a standard type"),
            (refusal(State<ObjectIdentifier>.self), "a standard type"),
            (refusal(State<ContinuousClock.Instant>.self), "a standard type"),
            (refusal(Set<IndexPath>.self), "Foundation"), (refusal(State<DateInterval>.self), "Foundation"),
            (refusal(State<timespec>.self), "imported from C"),
            (refusal(State<DateComponents>.self), "WireRepresentable"), (refusal(Weak.self), "weak or unowned"),
            (refusal(Unowned.self), "weak or unowned"), (refusal(Unsafe.self), "weak or unowned"),
            (refusal(Large.self), "it takes 520 bytes"),
            (refusal(Colliding.self), "costarring and liquid have the same hash"),
            (refusal(Endless<Int>.self), "nest more than 100"), (refusal(Loop.self), "always contains another one"),
        ]
        #expect(reasons.filter { !$0.0.contains($0.1) }.map(\.0) == [])
    }

    @Test func threadsThatMeetANewTypeTogetherAllGetItsPlan() {
        struct Fresh { var a: [Int8: String] }
        DispatchQueue.concurrentPerform(iterations: 8) { _ in
            #expect((try? encoded(Fresh(a: [:]))) == [0, 0, 0, 0])
        }
    }
}
