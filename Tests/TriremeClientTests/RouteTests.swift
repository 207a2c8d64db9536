// Which replica a client tries, and what it knows of that one's clock.
import Testing
import TriremeClient
import TriremeClientProtocol

@Suite struct RouteTests {
    private let a = Endpoint("a:1")!
    private let b = Endpoint("b:1")!
    private let c = Endpoint("c:1")!
    private let down = TriremeError(.unavailable, "down")
    private let wrongSecret = TriremeError(.unauthenticated, "wrong")

    @Test func itGoesRoundTheMembersAndThenPauses() {
        var route = Route(seeds: [a], salt: 5)
        route.learn([.init(id: 0, address: "a:1"), .init(id: 1, address: "B:1"), .init(id: 2, address: "c:1")])
        var tried: [Endpoint?] = []
        for _ in 0..<3 {
            tried.append(route.next(now: 0))
            #expect(route.fail(down, now: 0) == nil)
        }
        #expect(tried.first == a && Set(tried) == [a, b, c])
        #expect(route.next(now: 0) == nil && route.next(now: 1_000_000_000) == a)
        #expect(!route.isChoosy && route.report.contains("b:1: down"))
    }

    @Test func itLeavesAnOverloadedReplicaThatAnswersNothing() {
        var route = Route(seeds: [a, b], salt: 0)
        _ = route.next(now: 0)
        let tried: [Endpoint?] = [true, false, true, false, false].map { wasAnswered in
            route.noteOverload(wasAnswered: wasAnswered)
            return route.next(now: 0)
        }
        #expect(tried == [a, a, a, a, b])
    }

    @Test func itForgetsARemovedMemberAndKeepsAnAddressThatAReplicaLacks() {
        var route = Route(seeds: [a], salt: 5)
        route.learn([.init(id: 1, address: "b:1"), .init(id: 2, address: "c:1")])
        route.learn([.init(id: 1, address: "")])
        #expect(route.all == [a, b])
    }

    @Test(arguments: [false, true]) func oneRefusalEndsOnlyAClientThatWasNeverLetIn(wasWelcomed: Bool) {
        var route = Route(seeds: [a, b], salt: 0)
        if wasWelcomed { route.noteWelcome() }
        let verdicts = [wrongSecret, down, wrongSecret, wrongSecret].enumerated().map { turn, error in
            _ = route.next(now: UInt64(turn) << 40)
            return route.fail(error, now: UInt64(turn) << 40)?.code
        }
        #expect(verdicts == [nil, wasWelcomed ? nil : .unauthenticated, nil, .unauthenticated])
    }

    @Test(arguments: [true, false]) func theReplicasClockIsLearntAgainOnlyAfterAJump(hasJumped: Bool) {
        let (second, hour): (UInt64, UInt64) = (1_000_000, 3_600_000_000)
        var clock = ReplicaClock()
        clock.note(7 * second, now: 0)
        // The client's clock shows an hour more. Without a jump, these statuses have waited in the socket.
        for status in 1...3 as ClosedRange<UInt64> {
            clock.note((7 + status) * second, now: (hour + (hasJumped ? status * second : 0)) * 1_000)
        }
        let deadline = clock.translate(Deadline.localBit | (hour + 4 * second)) & ~Deadline.localBit
        #expect((deadline + second / 2) / second == (hasJumped ? 11 : 3_610))
    }

    @Test func aDeadlineIsNeverLateOnTheReplicasClock() {
        var clock = ReplicaClock()
        // The replica's clock is 7 s ahead, and its messages take 900, 100 and 500 µs.
        for (sent, delay) in [(1_000, 900), (2_000, 100), (3_000, 500)] as [(UInt64, UInt64)] {
            clock.note(7_000_000 + sent, now: (sent + delay) * 1_000)
        }
        let deadline = clock.translate(Deadline.localBit | 9_000) & ~Deadline.localBit
        #expect((7_008_890...7_008_900).contains(deadline))
        #expect(clock.translate(Deadline.localBit | 5) == Deadline.localBit && clock.translate(5) == 5)
    }

    @Test(arguments: [
        "", "a", "a:", ":1", "a:0", "a:65536", "tcp://a:1", "a:1,b:1", "10.0.0:1", "::1:1", "[a]:1", "a b:1",
    ])
    func aWrongAddressIsNamed(text: String) {
        let error = #expect(throws: TriremeError.self) { try RemoteClient(RemoteSettings(addresses: [text])) }
        #expect(error?.code == .invalidArgument && error?.message.contains("\"\(text)\"") == true)
    }

    @Test func settingsDoNotShowTheSecret() {
        let settings = RemoteSettings(addresses: ["a:1"], user: "shop", secret: "hidden")
        var dumped = ""
        dump(settings, to: &dumped)
        #expect(dumped.contains("shop") && !"\(settings) \(String(reflecting: settings)) \(dumped)".contains("hidden"))
    }
}
