// How replicas pace each other below cluster version 16, without receipts. Pure: time is a value, in nanoseconds.
import TriremeCore

/// Both halves of one replica: it keeps to the others' advice, and advises them.
package struct AdvisedPacing {
    package var pacer: Pacer
    package var advisor: RateAdvisor

    /// - Parameter ramps: false on loopback.
    package init(ramps: Bool, now: UInt64) { (pacer, advisor) = (Pacer(ramps: ramps), RateAdvisor(now: now)) }

    @_addressableSelf package func deadline(now: UInt64) -> UInt64 {
        min(advisor.deadline, pacer.mayLeave(now: now) ? .max : pacer.deadline)
    }
    /// Returns the advice that has to be multicast now.
    package mutating func tick(now: UInt64) -> RateAdvice? {
        pacer.tick(now: now)
        return advisor.tick(now: now)
    }
    mutating func note(_ batch: Framing.Batch, arrivedAt: UInt64, now: UInt64) {
        guard batch.sentAt > 0 else { return }
        let sentAt = batch.descriptor.due.isSet ? BatchHeader.wholeTime(batch.sentAt, near: arrivedAt) : batch.sentAt
        advisor.arrived(from: batch.from, bytes: batch.frameBytes, sentAt: sentAt, arrivedAt: arrivedAt, now: now)
    }
}
