// Whose log it is, how large, and how it is written. Told once, when the log is formatted or opened.
import TriremeCore

/// Whose log: a record or a superblock of any other cluster, replica or group is never taken (PROTOCOL §9).
public struct LogIdentity: Hashable, Sendable {
    /// The 128-bit cluster identifier, as in every datagram's header.
    public var clusterLow: UInt64
    public var clusterHigh: UInt64
    public var replica: ReplicaID
    public var group: UInt16
    /// Drawn when a log is founded, and in each of its records: nobody else knows it, so that no bytes that a client has written pass for
    /// a record. 0 where it is not known, as in a configuration, or where the log has none.
    public var salt: UInt64

    public init(clusterLow: UInt64, clusterHigh: UInt64, replica: ReplicaID, group: UInt16 = 0, salt: UInt64 = 0) {
        self.clusterLow = clusterLow
        self.clusterHigh = clusterHigh
        self.replica = replica
        self.group = group
        self.salt = salt
    }

    /// The cluster's identifier as in its configuration: 32 hexadecimal digits.
    public var cluster: String { clusterHigh.hex() + clusterLow.hex() }

    /// Whether it is the same but for a salt that one of both does not know.
    func matches(_ other: LogIdentity) -> Bool {
        var other = other
        if salt == 0 || other.salt == 0 { other.salt = salt }
        return self == other
    }
    /// Whether a record with that identity is of this log.
    func owns(_ record: LogIdentity) -> Bool { salt == 0 ? matches(record) : self == record }
}

/// How the stream is laid over files. Stream offset `x` lies in stream segment `x / segmentBytes`, and that in the file
/// of that number modulo `segments`. Offsets never wrap.
public struct LogGeometry: Hashable, Sendable {
    /// A multiple of 4,096, at least the largest record.
    public var segmentBytes: Int
    public var segments: Int

    public init(segmentBytes: Int = 64 << 20, segments: Int = 16) {
        self.segmentBytes = segmentBytes
        self.segments = segments
    }
    public func check() throws(StorageError) {
        guard segmentBytes % Limits.pageBytes == 0, segmentBytes >= Limits.batchBytesMaximum, segments >= 2,
            segments < 1 << 20
        else {
            throw StorageError(
                .settings,
                "log: \(segments) segments of \(segmentBytes) bytes; needed are at least 2, each a multiple of "
                    + "\(Limits.pageBytes) and not below \(Limits.batchBytesMaximum) bytes")
        }
    }
    public var totalBytes: UInt64 { UInt64(segmentBytes) * UInt64(segments) }
    /// Number of the stream segment that holds an offset.
    public func segment(_ offset: UInt64) -> UInt64 { offset / UInt64(segmentBytes) }
    /// Stream offset at which that segment begins.
    public func segmentStart(_ offset: UInt64) -> UInt64 { offset - offset % UInt64(segmentBytes) }
    public func file(_ offset: UInt64) -> Int { Int(segment(offset) % UInt64(segments)) }
    public func place(_ offset: UInt64) -> UInt64 { offset % UInt64(segmentBytes) }
    /// Bytes from an offset to the end of its segment.
    public func room(_ offset: UInt64) -> Int { segmentBytes - Int(offset % UInt64(segmentBytes)) }
}

/// How the log is written.
public struct LogOptions: Sendable {
    /// Writes that may be under way at once. `make bench` is slower with four.
    public var writesInFlight = 2
    /// Whether the log keeps more in flight on a slow disk that works on many at once (``WriteDepth``). It then needs ``Log/advanceClock(to:)``.
    public var findsDepth: Bool = false
    var writeSlots: Int { findsDepth ? max(writesInFlight, WriteDepth.maximum) : writesInFlight }
    /// A write begins beside others only if they hold no more bytes than this, or if a whole write waits. Beside larger ones, `make bench` lost
    /// 5 % of its throughput, and the median latency at half load rose by a sixth. Without any overlap, a single command takes 6 % longer.
    public var overlapBytes = 16 << 10
    /// Most batches in one write, and most bytes of it: the windows of four members. With one batch a write, `make bench` is less than half as fast.
    public var batchesPerWrite = 64
    public var bytesPerWrite = 4 << 20
    /// Most pieces of memory in one write.
    public static let piecesPerWrite = 256
    /// Records that may be queued or under way; a power of two.
    public var queuedRecords = 4_096
    /// Pages for items, fillers and vouching records that are queued or under way.
    public var itemPages = 512
    /// Of them, those that ``Log/canAppend(_:)`` keeps free: one step of the core appends at most 512 items, about ten
    /// in a page, and a batch between two items starts a new page.
    public var reservedItemPages = 128
    /// Bytes that ``Log/canAppend(_:)`` keeps free for what must always fit: promises, votes, batches that execution waits
    /// for, and what is carried forward out of the oldest segment. `nil`: two segments, of which the last one and a quarter
    /// is for the latter alone.
    public var reserveBytes: Int? = nil
    /// Blocks of a snapshot that may be under way beside the log's own writes (another one is filled meanwhile), and the bytes
    /// of each: whole pages, less than 16 MiB, the same at all members.
    public var snapshotWritesInFlight = 1
    public var snapshotBlockBytes = 1 << 20
    /// Reads of records that may be under way.
    public var readsInFlight = 32

    public init() {}
}

public func roundedToPages(_ bytes: Int) -> Int { (bytes + Limits.pageBytes - 1) & ~(Limits.pageBytes - 1) }
