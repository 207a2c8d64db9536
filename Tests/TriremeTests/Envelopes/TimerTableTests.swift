// `Timers` beside a dictionary, while its table grows and shrinks.
import Testing
import TriremeStateMachine

@Test(arguments: [4, 100, 600, 601] as [UInt64], [false, true])
func timersAgreeWithADictionary(ids: UInt64, timesMostlyRise: Bool) throws {
    var (timers, model): (Timers, [UInt64: UInt64]) = (Timers(), [:])
    var state: UInt64 = ids
    func draw(_ bound: UInt64) -> UInt64 {
        state = state &* 6_364_136_223_846_793_005 &+ 1
        return (state >> 33) % bound
    }
    for step in 0..<8_000 {
        // Both include 0 and `UInt64.max`.
        var (id, time): (UInt64, UInt64) = (
            draw(ids) &- 2, timesMostlyRise && draw(16) > 0 ? UInt64(step) : draw(20) &- 2
        )
        let sets: Bool = step % 4_000 < 1_800 && draw(3) > 0
        // With an odd count, most new timers have rising numbers.
        if ids % 2 == 1 { (id, time) = (UInt64(step + 9) - (sets && draw(8) > 0 ? 0 : draw(9)), time % 8_000) }
        let first: (key: UInt64, value: UInt64)? = model.min { ($0.value, $0.key) < ($1.value, $1.key) }
        try #require(timers.next == first?.value && timers.count == model.count && timers[id] == model[id])
        if sets {
            timers.set(id, at: time)
            model[id] = time
        } else if draw(8) > 0 {
            let wasSet: Bool = timers.cancel(id)
            try #require(wasSet == (model.removeValue(forKey: id) != nil))
        } else {
            let due: UInt64? = timers.takeDue(at: time)
            try #require(due == first.flatMap { $0.value <= time ? $0.key : nil })
            if let due { model[due] = nil }
        }
        guard step % 500 == 0 else { continue }
        var fresh: Timers = Timers()
        for (id, time) in model { fresh.set(id, at: time) }
        try #require(timers.times == model && timers.digest == fresh.digest)
    }
}

/// So many that they need several runs or many parts. A copy keeps its timers meanwhile.
@Test(arguments: [false, true]) func manyTimersFireInTheirOrder(rise: Bool) throws {
    var (timers, model): (Timers, [UInt64: UInt64]) = (Timers(), [:])
    func mixed(_ number: UInt64) -> UInt64 { (number &* 0x9E37_79B9_7F4A_7C15) >> 40 }
    func set(_ id: UInt64, at time: UInt64) {
        timers.set(id, at: time)
        model[id] = time
    }
    for round in 0..<2 as Range<UInt64> {
        for number in 0..<24_000 as Range<UInt64> {
            set(round << 20 + 2 * number, at: rise ? number / 3 : mixed(number) % 5_000)
        }
        set(.max, at: .max)
        let copy: (timers: Timers, model: [UInt64: UInt64]) = (timers, model)
        // One whole run goes too.
        for id in (0..<3_000).map({ round << 20 + mixed($0) % 48_000 }) + (8_000..<17_000).map({ round << 20 + $0 }) {
            try #require(timers[id] == model[id])
            let wasSet: Bool = timers.cancel(id)
            try #require(wasSet == (model.removeValue(forKey: id) != nil))
            if id > round << 20 + 17_000, id % 3 == 0 { set(id, at: mixed(id) % 5_000) }
        }
        #expect(timers.times == model && timers.count == model.count && copy.timers.times == copy.model)
        let fired: [UInt64] = Array(AnyIterator { timers.takeDue(at: .max) })
        #expect(fired == exchange(&model, with: [:]).sorted { ($0.value, $0.key) < ($1.value, $1.key) }.map(\.key))
        #expect(timers.isEmpty && timers.digest == 0 && timers.next == nil)
    }
}
