// What a replica knows to be decided (PROTOCOL §4 decide, §8). ReplicaCore+Learner.swift has the functions.

public struct Learner: ~Copyable {
    public internal(set) var commitIndex: UInt64 = 0
    /// `C(commitIndex)` without the timestamp's step bound: what is decided, not what was executed.
    public internal(set) var committed = Cut()
    /// What is in force at least: a log that was cut short tells of more than its last slot.
    var versions = Versions.first
    /// What of it this life has noted in the log, and where.
    var notedVersions = Versions.first
    var versionsIndex: LogIndex = 0
    var isNoteAwaited = false
    package internal(set) var history: EntryHistory
    public internal(set) var oldestEntry: UInt64 = 1
    var lastCommitAt: UInt64 = 0
    /// Slots up to here are noted in the log as decided.
    public internal(set) var noted: UInt64 = 0
    var notedAt: UInt64 = 0
    /// The last of these notes.
    var notedIndex: LogIndex = 0
    var fetch = Retry()
    /// Nobody has the entries that this replica lacks any more.
    var lacksEntries = false
    /// The decided slot whose batches nobody gives any more, until it is executed.
    public internal(set) var lackedSlot: UInt64 = 0
    var entryWait = VainWait()
    var batchWait = VainWait()
    // See ``Fact``.
    var followsStream: Bool = false
    var keptAbove: UInt64 = .max

    mutating func join(_ entry: @_addressable Entry) {
        committed.join(entry)
        versions.join(committed.versions)
    }

    init(historySlots: Int, laneCapacity: Int, prefaults: Bool) {
        history = EntryHistory(slots: historySlots, laneCapacity: laneCapacity, prefaults: prefaults)
    }
}
