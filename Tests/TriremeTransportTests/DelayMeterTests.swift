// Queueing delays from two hosts' clocks.
import Testing
import TriremeTransport

@Suite struct DelayMeterTests {
    @Test(arguments: [-8, 8] as [Int64]) func aStepOfTheSendersClockIsNoQueue(hours: Int64) {
        var meter = DelayMeter()
        var now: UInt64 = 100_000_000_000_000
        func wait(_ queued: UInt64, clockError: Int64) -> UInt64 {
            now += 1_000_000
            meter.arrived(sentAt: now &+ UInt64(bitPattern: clockError), arrivedAt: now + queued, now: now)
            return meter.takeLeast()
        }
        let step = hours * 3_600_000_000_000
        #expect([wait(0, clockError: 0), wait(0, clockError: step), wait(700, clockError: step)] == [0, 0, 700])
    }
}
