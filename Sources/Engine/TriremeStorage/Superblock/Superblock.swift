// What a replica must know before it reads its log: four copies of one page (PROTOCOL §9).
import CTrireme
import TriremeCore

/// A durable snapshot: what it is of and where it lies.
public struct SnapshotDescription: Equatable, Sendable {
    /// Which of the two snapshot files, 0 or 1.
    public var file: Int
    public var slot: UInt64
    /// `C(slot)` with its timestamp.
    public var cut: Cut
    public var lengthBytes: UInt64
    /// Chained over the checksums of the file's blocks.
    public var checksum: UInt32

    public init(file: Int, slot: UInt64, cut: Cut, lengthBytes: UInt64, checksum: UInt32) {
        self.file = file
        self.slot = slot
        self.cut = cut
        self.lengthBytes = lengthBytes
        self.checksum = checksum
    }
}

public struct Superblock: Equatable, Sendable {
    public static let magic: UInt32 = 0x424D_5254  // "TRMB"
    public static let version: UInt32 = 1
    /// The version where the log is on a raw device, so that a release that would look for files refuses the directory.
    public static let deviceVersion: UInt32 = 2
    /// The version where the history is not ``ClusterHistory/unnamed``. An earlier release would drop it, so it has to refuse the directory.
    public static let historyVersion: UInt32 = 3
    static let copies = 4

    public var identity: LogIdentity
    public var geometry: LogGeometry
    /// Counts updates; the highest readable copy is the newest.
    public var sequence: UInt64 = 0
    /// Epoch of joining in the high half, counter of starts in the low half. Above that of every record when the log opens.
    public var generation: Generation
    /// Stream offset of the first segment that is still needed; the scan begins there.
    public var logStart: UInt64 = 0
    /// Everything before this stream offset was durable when the superblock was written: it vouches like a record.
    public var durableMark: UInt64 = 0
    /// A promise, a vote or a vow may be lost (PROTOCOL §9 ◆), until the others have readmitted this replica.
    public var isForgetful = false
    /// The cluster was founded by one member, and has had others since.
    public var hasHadOthers = false
    /// When the others last readmitted this replica, in seconds since 1970; 0: never.
    public var readmittedAt: UInt32 = 0
    /// The slot after which this replica's state was found to differ from a majority's; 0: it was not, or has been replaced since.
    public var divergedSlot: UInt64 = 0
    package var doubt: StoredDoubt = StoredDoubt()
    public var snapshot: SnapshotDescription?
    /// The state comes from another member's snapshot, and no comparison has shown yet that this was right.
    public var isCopy: Bool = false
    /// Of the cluster that this log is part of; nil until a start has told.
    public var quorums: QuorumFingerprint?
    /// For each segment, its place on the log's raw device; nil where the segments are files.
    public var devicePlaces: [UInt16]?
    public var history: ClusterHistory = .unnamed
    /// After the places of the longest log. A new directory has no ID yet, so its first superblock still fits one sector.
    private static let historyOffset = placesOffset + 2 * DeviceLayout.segmentsMaximum
    /// A release before 0.10.0 ignores them, and writes zeros in their place.
    public var sightings: Sightings = Sightings()
    private static let sightingsOffset = historyOffset + 8
    /// Each place is stored XOR its segment's number, so that the first superblock still fits one sector.
    private static let placesOffset = 512
    private static let doubtOffset: Int = Limits.pageBytes - 8
    private static let quorumsOffset = 484
    private static let saltOffset = 492
    private static let readmittedOffset = 502
    /// Six bytes, so that a copy still lies in one sector.
    private static let divergedOffset = 506
    private static let divergedMaximum: UInt64 = 1 << 48 - 1

    public init(identity: LogIdentity, geometry: LogGeometry, generation: Generation) {
        self.identity = identity
        self.geometry = geometry
        self.generation = generation
    }

    /// Whether no other member has ever depended on this log's promises and votes, or held its batches.
    public var isAlone: Bool { quorums?.members == 1 && !hasHadOthers }

    /// Fills one page.
    public func encode(to page: UnsafeMutableRawPointer) {
        page.initializeMemory(as: UInt8.self, repeating: 0, count: Limits.pageBytes)
        var out = WireWriter(UnsafeMutableRawBufferPointer(start: page, count: Limits.pageBytes))
        out.put(Self.magic)
        let isNamed: Bool = history != .unnamed
        out.put(isNamed ? Self.historyVersion : devicePlaces == nil ? Self.version : Self.deviceVersion)
        out.put(UInt32(0))  // checksum
        out.put(UInt32(identity.group))
        out.put(identity.clusterLow)
        out.put(identity.clusterHigh)
        out.put(UInt64(identity.replica.rawValue))
        out.put(sequence)
        out.put(generation.rawValue)
        out.put(UInt64(geometry.segmentBytes))
        out.put(UInt64(geometry.segments))
        out.put(logStart)
        out.put(durableMark)
        let namedFlags: UInt8 = history.stage.rawValue << 2 | (devicePlaces == nil ? 0 : 16)
        out.put(UInt8(isForgetful ? 1 : 0) | (hasHadOthers ? 2 : 0) | (isNamed ? namedFlags : 0))
        out.put(UInt8(snapshot == nil ? 0 : isCopy ? 3 : 1))
        if let snapshot {
            out.put(UInt8(snapshot.file))
            out.put(snapshot.slot)
            out.put(snapshot.lengthBytes)
            out.put(snapshot.checksum)
            out.put(Entry(snapshot.cut), members: Limits.members)
        }
        quorums?.write(to: page + Self.quorumsOffset)
        page.put(identity.salt, at: Self.saltOffset)
        page.put(readmittedAt, at: Self.readmittedOffset)
        page.put(min(divergedSlot, Self.divergedMaximum), at: Self.divergedOffset)
        for i in 0..<(devicePlaces?.count ?? 0) {
            page.put(devicePlaces![i] ^ UInt16(i), at: Self.placesOffset + 2 * i)
        }
        page.put(history.id, at: Self.historyOffset)
        var tail = WireWriter(
            UnsafeMutableRawBufferPointer(
                start: page + Self.sightingsOffset, count: Self.doubtOffset - Self.sightingsOffset))
        sightings.encode(into: &tail)
        page.put(doubt.word, at: Self.doubtOffset)
        page.put(trm_crc32c(0, page, Limits.pageBytes), at: 8)
    }

    /// The superblock in one page whose checksum holds; nil for any other page. `scratch` is changed.
    public init?(_ scratch: UnsafeMutableRawPointer) {
        let page = UnsafeRawPointer(scratch)
        let (version, stored) = (page.get(UInt32.self, at: 4), page.get(UInt32.self, at: 8))
        scratch.put(UInt32(0), at: 8)
        guard page.get(UInt32.self, at: 0) == Self.magic, trm_crc32c(0, page, Limits.pageBytes) == stored,
            (Self.version...Self.historyVersion).contains(version)
        else { return nil }
        var reader = WireReader(UnsafeRawBufferPointer(start: page, count: Limits.pageBytes))
        _ = reader.take(UInt64.self)
        _ = reader.take(UInt32.self)
        let group: UInt32 = reader.take()
        let low: UInt64 = reader.take()
        let high: UInt64 = reader.take()
        identity = LogIdentity(
            clusterLow: low, clusterHigh: high, replica: ReplicaID(Int(truncatingIfNeeded: reader.take(UInt64.self))),
            group: UInt16(truncatingIfNeeded: group), salt: page.get(UInt64.self, at: Self.saltOffset))
        sequence = reader.take()
        generation = Generation(rawValue: reader.take())
        let segmentBytes: UInt64 = reader.take()
        geometry = LogGeometry(
            segmentBytes: Int(truncatingIfNeeded: segmentBytes),
            segments: Int(truncatingIfNeeded: reader.take(UInt64.self)))
        logStart = reader.take()
        durableMark = reader.take()
        let flags: UInt8 = reader.take()
        (isForgetful, hasHadOthers) = (flags & 1 != 0, flags & 2 != 0)
        history = ClusterHistory(
            ClusterHistory.Stage(rawValue: flags >> 2 & 3)!, id: page.get(UInt64.self, at: Self.historyOffset))
        if case let named = reader.take(UInt8.self), named != 0 {
            isCopy = named & 2 != 0
            let file: UInt8 = reader.take()
            let slot: UInt64 = reader.take()
            let length: UInt64 = reader.take()
            let checksum: UInt32 = reader.take()
            snapshot = SnapshotDescription(
                file: Int(file & 1), slot: slot, cut: reader.takeCut(members: Limits.members),
                lengthBytes: length,
                checksum: checksum)
        }
        quorums = QuorumFingerprint(page + Self.quorumsOffset)
        readmittedAt = page.get(UInt32.self, at: Self.readmittedOffset)
        divergedSlot = page.get(UInt64.self, at: Self.divergedOffset) & Self.divergedMaximum
        let rest = UnsafeRawBufferPointer(
            start: page + Self.sightingsOffset, count: Self.doubtOffset - Self.sightingsOffset)
        var tail = WireReader(rest)
        sightings = Sightings(from: &tail)
        doubt = StoredDoubt(word: page.get(UInt64.self, at: Self.doubtOffset))
        guard !reader.failed, !tail.failed, (try? geometry.check()) != nil else { return nil }
        guard version == Self.deviceVersion || flags & 16 != 0 else { return }
        guard geometry.segments <= DeviceLayout.segmentsMaximum else { return nil }
        devicePlaces = (0..<geometry.segments).map {
            page.get(UInt16.self, at: Self.placesOffset + 2 * $0) ^ UInt16($0)
        }
    }
}
