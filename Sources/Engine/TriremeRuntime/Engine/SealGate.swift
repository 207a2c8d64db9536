// Whether own commands may be sealed now, and since when the clients have waited in vain. Time is a value, in nanoseconds.
import TriremeCore
import TriremeStorage

package struct SealGate {
    /// Turns come with each heartbeat whatever disks and links do, so a longer gap is a pause, or a rest in which nobody waited.
    private static var pauseNanoseconds: UInt64 { 100_000_000 }

    private let batchBytes: Int
    private let isWitness: Bool
    private let refuseAfterNanoseconds: UInt64
    package private(set) var brake: WriteBrake
    /// Why clients are refused at present, if they are.
    package private(set) var standstill: Standstill?
    /// Clients know that the disk is full.
    private(set) var diskIsFull: Bool = false
    /// Own batches that were executed when that was last looked at.
    private var executed: UInt64 = 0
    private var waitingSince: UInt64?
    private var lookedAt: UInt64 = 0

    package init(_ settings: EngineSettings) {
        (batchBytes, isWitness) = (settings.batchBytes, settings.core.isWitness)
        refuseAfterNanoseconds = settings.refuseAfterNanoseconds
        brake = WriteBrake(refuseAfterNanoseconds: refuseAfterNanoseconds)
    }

    // MARK: Sealing

    /// Whether the protocol, the window and the log allow another own batch.
    @inline(__always) func hasRoom<Device: StorageDevice & ~Copyable>(
        own: borrowing OwnLane, core: borrowing ReplicaCore, log: borrowing Log<Device>, batches: borrowing BatchCache,
        now: UInt64
    ) -> Bool {
        core.recalling.isProven && core.hasBaseLevel && !isWitness
            && own.isWindowOpen(recordsWaiting: log.recordsWaiting, core: core, store: batches.store, now: now)
            && log.canAppend(batchBytes)
            && own.hasRoom(logBytes: log.device.isDurable ? log.usableBytes : nil, core: core, batches: batches)
    }
    /// Whether no member that catches up, and no backup, holds the next batch back.
    package func isOpen(now: UInt64) -> Bool { now >= brake.opensAt }
    mutating func noteSealed(now: UInt64) { brake.noteSealed(now: now) }
    mutating func take(_ pace: CatchUpPace, now: UInt64) { brake.take(pace, now: now) }
    package mutating func take(_ request: PauseRequest, now: UInt64) { brake.take(request, now: now) }
    mutating func expirePaces(now: UInt64) { if !brake.pressed.isEmpty { brake.expire(now: now) } }

    /// Returns whether the clients have to be told: while the disk is full, and once when that is over.
    package mutating func note(diskIsFull isFull: Bool) -> Bool { exchange(&diskIsFull, with: isFull) || isFull }

    // MARK: Clients that wait in vain

    var isWaiting: Bool { waitingSince != nil }

    /// Once in a round. Returns whether own batches were executed since the last one.
    package mutating func noteProgress(executed count: UInt64, now: UInt64) -> Bool {
        // Time in which this process did not run does not count as waiting.
        let pause: UInt64 = now - min(now, exchange(&lookedAt, with: now))
        if pause > Self.pauseNanoseconds { excuse(pause, now: now) }
        return exchange(&executed, with: count) != count
    }
    /// So much of the time that has passed does not count as waiting.
    mutating func excuse(_ nanoseconds: UInt64, now: UInt64) {
        waitingSince = waitingSince.map { min(now, $0 + nanoseconds) }
    }
    /// Clients wait, and nothing of theirs is executed. Returns whether that has lasted too long.
    package mutating func noteWait(now: UInt64) -> Bool {
        let since: UInt64 = waitingSince ?? now
        waitingSince = since
        return now - since >= refuseAfterNanoseconds
    }
    package mutating func refuse(because reason: Standstill) { standstill = reason }
    /// Returns whether clients were refused until now.
    package mutating func endWait() -> Bool {
        waitingSince = nil
        return standstill.take() != nil
    }
}
