// Which changes of the delay count as a longer route.
import Testing
import TriremeTransport

@Suite struct RouteWatchTests {
    /// A packet leaves every 2 ms. The closures get its number, which is 0 at the change.
    private func findsRoute(inflow: (Int) -> Int = { _ in 10_000 }, addedMilliseconds: (Int) -> Int) -> Bool {
        var watch = RouteWatch()
        return (-10..<40).contains { packet in
            let sent = 1_000 + 2 * packet
            watch.note(inflowBytes: inflow(packet))
            return watch.note(
                sentAt: UInt64(sent) * 1_000_000,
                arrivedAt: UInt64(sent + 5 + (packet < 0 ? 0 : addedMilliseconds(packet))) * 1_000_000) != nil
        }
    }

    @Test func aDelayThatJumpsAndStaysIsARoute() { #expect(findsRoute { _ in 20 }) }
    @Test func aPauseIsNot() { #expect(!findsRoute { max(0, 20 - 2 * $0) }) }
    @Test func aGrowingQueueIsNot() { #expect(!findsRoute { 4 * $0 }) }
    @Test func theBurstOfAnotherMemberIsNot() {
        #expect(!findsRoute(inflow: { $0 == 0 ? 110_000 : 10_000 }, addedMilliseconds: { _ in 20 }))
    }
}
