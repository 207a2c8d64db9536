// Whether the disk has room for the next snapshot, and what gives way where it has not. The reactor's thread.
import TriremeCore
import TriremeStorage

struct SnapshotSpace {
    private let application: any Application
    /// Bytes for which the disk had no room, without the feeds' entries, and when to look again.
    private var refused: (bytes: UInt64, until: UInt64)?
    /// The disk has refused a part of one with entries, so the next has none.
    private var hasRefusedEntries: Bool = false
    /// Whether the next one leaves the entries out, and whether the last one did.
    private var omitsEntries: Bool = false
    private var hasOmittedEntries: Bool = false
    /// From a refusal until a snapshot is durable.
    private(set) var isDiskFull: Bool = false

    init(_ application: any Application) { self.application = application }

    var isRefused: Bool { refused != nil }

    /// For the least that the snapshot is expected to need. The feeds' entries give way, so that no hold stops the cluster.
    mutating func hasRoom<Device: StorageDevice & ~Copyable>(
        formerStateBytes: UInt64, now: UInt64, log: borrowing Log<Device>, tally: inout Tally
    ) -> Bool {
        guard now >= refused?.until ?? 0 else { return false }
        let bytes = max(refused?.bytes ?? 0, SnapshotEstimate.leastLength(former: formerStateBytes))
        guard let refusal = log.snapshotRefusal(lengthBytes: bytes) else {
            refused = nil
            let entries = application.snapshotEntryBytes.next
            omitsEntries =
                entries > 0 && (hasRefusedEntries || log.snapshotRefusal(lengthBytes: bytes + entries) != nil)
            return true
        }
        refuse(bytes, entries: 0, refusal, now: now, tally: &tally)
        return false
    }

    /// - Parameter entries: the bytes of the feeds' entries among `bytes`.
    mutating func refuse(_ bytes: UInt64, entries: UInt64, _ refusal: StorageError, now: UInt64, tally: inout Tally) {
        if entries > 0 { hasRefusedEntries = true }
        // The caller has added an eighth.
        refused = (bytes - min(bytes, entries + entries / 8), now + SnapshotTaker.retryNanoseconds)
        application.feedKeeper?.giveWay(bytes: max(bytes / 8, 4 << 20))
        if !isDiskFull { tally.note(refusal.sentence) }
        isDiskFull = true
    }

    /// A snapshot begins. Returns how many bytes of the feeds' entries it gets.
    mutating func settleEntries(tally: inout Tally) -> UInt64 {
        let bytes = application.snapshotEntryBytes.next
        let wasTold = exchange(&hasOmittedEntries, with: omitsEntries)
        guard omitsEntries else { return bytes }
        application.omitEntriesFromSnapshot()
        if !wasTold {
            tally.note(
                "the disk has no room for the \(bytes) bytes of kept events and commands, so snapshots leave them out, and after a restore "
                    + "their consumers get the error trimmed: free disk space, or advance or release the holds")
        }
        return 0
    }

    mutating func noteDurable() { (isDiskFull, refused, hasRefusedEntries) = (false, nil, false) }
}
