// What ``LogStream`` keeps of its records and writes.
import TriremeCore

/// A record that is queued, under way, or written behind one that is not.
struct QueuedRecord {
    var frame: UnsafeMutableRawPointer
    var kind: RecordKind
    /// Whole pages.
    var bytes: Int32
    /// The caller's buffer of a batch, or the log's own page.
    var buffer: UInt32
    var offset: UInt64
    /// The last append up to and including this record.
    var lastIndex: LogIndex
}

/// One vectored write of neighbouring records.
struct StreamWrite {
    var number: UInt64 = 0
    /// Queue numbers first ..< end.
    var first: UInt64 = 0
    var end: UInt64 = 0
    var offset: UInt64 = 0
    var bytes = 0
    var pieces = 0
    var endOffset: UInt64 { offset + UInt64(bytes) }
    var isDone = false
    var begunAt: UInt64 = 0
}

/// What has been handed to the device as log writes since the start; snapshots and superblocks not counted.
public struct LogWriteCounters: Sendable {
    public var writes: UInt64 = 0
    public var bytes: UInt64 = 0
    public var batches: UInt64 = 0
    /// The most writes that were in flight at once.
    public var inFlightPeak: UInt64 = 0
}

/// Where a scan ended and a writer goes on.
struct StreamEnd: Equatable, Sendable {
    var offset: UInt64 = 0
    /// Header checksum of the last record before it; 0 if there is none.
    var predecessor: UInt32 = 0
    /// Highest low-water mark read.
    var durableMark: UInt64 = 0
    /// End of the last record that is not empty.
    var contentEnd: UInt64 = 0
}
