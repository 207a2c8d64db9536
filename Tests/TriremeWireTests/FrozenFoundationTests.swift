// What is stored of a `UUID` and a `Date` does not depend on their private fields.
import Foundation
import FoundationStandIn
import Testing
import TriremeWire

struct FrozenFoundationTests {
    private func expectSame<Today: Hashable, Later: Hashable>(_ today: Today, _ later: Later) throws {
        #expect(
            try encoded(today) == encoded(later) && snapshot(today) == snapshot(later) && digest(today) == digest(later)
        )
        #expect(
            try restore(snapshot(today), as: Later.self) == later
                && Wire<Today>().typeLayout == Wire<Later>().typeLayout)
        #expect(HashOrder.rank(of: today) == HashOrder.rank(of: later))
    }

    @Test func anotherLayoutStoresTheSame() throws {
        let text = "F1020304-0506-0708-090A-0B0C0D0E0F10"
        let id = Foundation.UUID(uuidString: text)!
        try expectSame(id, FoundationStandIn.UUID(text))
        try expectSame(id, Renamed.UUID(hex(text.replacing("-", with: ""))))
        try expectSame(Foundation.Date(timeIntervalSinceReferenceDate: -1.25), FoundationStandIn.Date(seconds: -1.25))
    }

    @Test func theStoredNamesAreThoseOfTheReleases() throws {
        #expect(try Wire<Foundation.Date>().typeLayout.nodes[0].members.map(\.name) == ["_time"])
        #expect(
            try Wire<Foundation.UUID>().typeLayout.nodes.map { $0.members.map(\.name) } == [
                ["uuid"], (0..<16).map(String.init), [],
            ])
    }
}
