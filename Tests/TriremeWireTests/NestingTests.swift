import Foundation
import Testing
import TriremeWire

struct NestingTests {
    /// As large as a part of a recursive type may be.
    private struct Table {
        var next: [Int: Table] = [:]
        var filling = InlineArray<504, UInt8>(repeating: 0)
    }
    private struct List { var next: [List] = [] }
    private struct Wrong: Error { var type: String }
    private indirect enum Chain {
        case link(Chain)
        case end
    }

    /// The stack that the limit is meant for.
    private func onSmallStack(_ body: @escaping @Sendable () throws -> Void) async throws {
        try await withCheckedThrowingContinuation { continuation in
            let thread = Thread { continuation.resume(with: Result(catching: body)) }
            // The address sanitizer makes frames several times larger.
            thread.stackSize = dlsym(nil, "__asan_init") == nil ? 512 << 10 : 8 << 20
            thread.start()
        }
    }

    private static func nested<Value>(_ levels: Int, _ innermost: Value, _ wrap: (Value) -> Value) -> Value {
        (1..<levels).reduce(innermost) { value, _ in wrap(value) }
    }

    private static func checkLimit<Value>(_ innermost: Value, level: String, _ wrap: (Value) -> Value) throws {
        let wire = try Wire<Value>()
        let deepest = nested(64, innermost, wrap)
        let bytes = wire.encode(deepest)
        let deep = nested(500, innermost, wrap)
        guard try wire.encode(wire.decode(bytes)) == bytes, wire.encode(wrap(deepest)).isEmpty,
            failure({ try wire.decode(hex(level) + bytes) }).hasSuffix("nests more than 64 levels deep"),
            try digest(restore(snapshot(deep), as: Value.self)) == digest(deep), try digest(deep) != digest(wrap(deep)),
            try digest(restore(snapshot((a: deep, b: 0)), as: (a: Value, c: Int).self).a) == digest(deep)
        else { throw Wrong(type: "\(Value.self)") }
    }

    @Test func aCommandHas64LevelsAndAStateHasMore() async throws {
        try await onSmallStack {
            try Self.checkLimit(Table(), level: "01000000 0000000000000000") { Table(next: [0: $0]) }
            try Self.checkLimit(List(), level: "01000000") { List(next: [$0]) }
            try Self.checkLimit(Chain.end, level: "6906db0d") { .link($0) }
        }
    }

    @Test func aStateThatCouldNotBeReadIsNotWritten() throws {
        struct Endless: WireRepresentable {
            var representation: [Endless] { [self] }
            init(representation: [Endless]) {}
        }
        let endless = Endless(representation: [])
        #expect(failure { try snapshot(endless) }.hasPrefix("the state nests more than 16384 levels deep"))
        #expect(try digest(endless) == 0)
    }
}
