// An orderly end: what was acknowledged last is vouched for, like everything before it (PROTOCOL §1).
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Tells the others not to wait for this replica any more. No turn may follow.
    public mutating func sayLastStatus() {
        guard failure == nil else { return }
        step(.end)
        sendStatus()
        network.flush()
    }

    /// Ends the log with an empty record, so that rot in the last records is found at the next start and does not pass for a
    /// torn end. An engine that failed writes nothing more.
    ///
    /// - Parameter drain: waits until the disk has done what is under way; returns false when it stands still.
    public mutating func end(_ drain: (inout Device) -> Bool) {
        defer { endReads() }
        sayLastStatus()
        if failure == nil {
            disk.copies.store(core: core, log: &log)
            states.end(
                slot: executedSlot == core.executor.slot && !executionWaits ? wholeSlot : nil, core: core, log: &log)
        }
        // What is queued becomes durable first, then the record that says so.
        while failure == nil, log.failure == nil {
            log.pump()
            guard drain(&log.device) else { return }
            endReads()
            guard log.isIdle, !log.writesSuperblock else { continue }
            guard log.device.isDurable, log.wantsVouching, log.canCarry(Limits.pageBytes) else { return }
            log.vouch()
        }
        _ = drain(&log.device)
    }
}
