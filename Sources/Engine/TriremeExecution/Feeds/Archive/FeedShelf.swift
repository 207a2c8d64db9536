// What a replica keeps of one feed in files, and which entries it lacks (PROTOCOL §17). The archive's thread.
import TriremeConfiguration
import TriremeRuntime
import TriremeStorage

/// What the reactor knows about a feed.
struct FeedNeeds: Equatable, Sendable {
    var limitBytes: Int = 0
    var holds: [Hold] = []
    /// Memory has every entry after this place, and so many bytes.
    var memoryAfter: FeedPlace = .start
    var memoryBytes: Int = 0
    /// Entries through this place were dropped on purpose.
    var floor: FeedPlace = .start
}

/// Entries that a replica should have, and has not.
struct FeedGap: Equatable, Sendable {
    let kind: FeedKind
    let span: FeedSpan
    /// So much of the span's end is enough.
    let bytes: Int
}

final class FeedShelf {
    /// What other threads see.
    struct View: Sendable {
        /// Oldest first. No two touch.
        var spans: [FeedSpan] = []
        var bytes: Int = 0
        /// Newest first.
        var gaps: [FeedGap] = []
        /// The disk has refused entries, or files have given way. The shelf wants to look again now and then.
        var lacksRoom: Bool = false
    }

    /// Files beyond this size leave an eighth of their own free, for the snapshots of other shards on the same disk.
    private static var modestBytes: Int { 64 << 20 }

    private let kind: FeedKind
    private let disk: any FeedDisk
    private let tell: @Sendable (LogLine) -> Void
    private let holds: HoldTable
    private var files: FeedFiles?
    /// Nothing is read or written until the entries after this position are removed ◆.
    private var pendingCut: UInt128?
    /// `nil` below the cluster version of files.
    private var needs: FeedNeeds?
    private var floor: UInt128 = 0
    /// The ends of the gaps that no member fills at present.
    private var hopeless: Set<UInt128> = []
    private var waiting: [BlockLoad] = []
    private var isFailing: Bool = false
    /// While the disk refuses entries, no gap is filled or awaited.
    private var isPaused: Bool = false
    /// What has given way to snapshots. It is copied again once the disk has ample room.
    private var yielded: (through: UInt128, bytes: Int) = (0, 0)
    private(set) var view: View = View()

    init(_ kind: FeedKind, on disk: any FeedDisk, tell: @escaping @Sendable (LogLine) -> Void) {
        (self.kind, self.disk, self.tell) = (kind, disk, tell)
        holds = HoldTable(tell: tell)
    }

    private func opened() throws(StorageError) -> FeedFiles {
        let files = if let files { files } else { try FeedFiles(feed: kind.number, on: disk) }
        self.files = files
        if let pendingCut { try files.cut(after: pendingCut) }
        pendingCut = nil
        return files
    }

    /// Returns whether the change has worked. The log warns of the first one that fails.
    @discardableResult
    private func change(_ body: (FeedFiles) throws(StorageError) -> Void) -> Bool {
        do {
            try body(opened())
            return true
        } catch {
            isPaused = true
            guard !exchange(&isFailing, with: true) else { return false }
            tell(
                .warning(
                    "feeds: \(error), so this replica may lose kept \(kind), and their consumers then get the error trimmed: "
                        + (error.code == .full ? "free disk space, or advance or release the holds" : "check the disk"))
            )
            return false
        }
    }

    // MARK: Changes

    func cut(after place: FeedPlace) {
        (pendingCut, floor) = (min(pendingCut ?? .max, place.number128), min(floor, place.number128))
        hopeless = []
        change { _ in }
    }

    func store(_ header: FeedBlock.Header, _ entries: UnsafeRawBufferPointer) -> Bool {
        let keptBytes = max(needs?.limitBytes ?? 0, needs?.memoryBytes ?? 0)
        let isStored = change { (files) throws(StorageError) in
            let reserve = files.bytes > Self.modestBytes ? min(files.bytes / 8, 4 << 30) : 0
            guard reserve == 0 || disk.freeBytes >= reserve else {
                throw StorageError(
                    .full, "\(disk.path) has to leave \(reserve >> 20) MiB of its disk free for snapshots")
            }
            try files.append(header, entries, keptBytes: keptBytes)

        }
        if isStored { isPaused = false }
        if isStored, exchange(&isFailing, with: false) { tell(.info("feeds: the disk takes the kept \(kind) again")) }
        return isStored
    }

    func commit() { change { (files) throws(StorageError) in try files.commit() } }

    func follow(_ needs: FeedNeeds) {
        self.needs = needs
        floor = max(floor, needs.floor.number128)
        holds.replace(by: needs.holds)
        if view.lacksRoom, disk.freeBytes >= 2 * (yielded.bytes + Self.modestBytes) {
            (isPaused, yielded) = (false, (0, 0))
        }
        change { (files) throws(StorageError) in
            var rest = countedBytes(of: files, needs)
            while let oldest = files.all.first, oldest.span.last <= needs.memoryAfter.number128 {
                rest -= oldest.bytes
                guard rest >= needs.limitBytes,
                    holds.letGo(of: kind, through: FeedPlace(oldest.span.last), leavingBytes: rest)
                else { return }
                try files.removeOldest()
                floor = max(floor, oldest.span.last)
            }
        }
    }

    /// Memory and files without their overlap. It errs low, so nothing is dropped early.
    private func countedBytes(of files: FeedFiles, _ needs: FeedNeeds) -> Int {
        files.all.reduce(needs.memoryBytes) { $0 + ($1.span.last <= needs.memoryAfter.number128 ? $1.bytes : 0) }
    }

    /// A snapshot has no room. The oldest files give way, so that no consumer stops the cluster.
    func giveWay(bytes: Int) {
        change { (files) throws(StorageError) in
            var freed = 0
            while freed < bytes, let oldest = files.all.first {
                try files.removeOldest()
                freed += oldest.bytes
                yielded = (max(yielded.through, oldest.span.last), yielded.bytes + oldest.bytes)
            }
            guard freed > 0 else { return }
            tell(
                .warning(
                    "feeds: the disk has no room for a snapshot, so this replica has dropped the oldest \(freed) bytes of kept \(kind), and "
                        + "their consumers get the error trimmed: free disk space, or advance or release the holds"))
        }
    }

    func note(_ gap: FeedGap, isHopeless: Bool) {
        if isHopeless { hopeless.insert(gap.span.last) } else { hopeless.remove(gap.span.last) }
    }

    // MARK: Loads

    func add(_ load: BlockLoad) { waiting.append(load) }

    /// Call it after each change. Returns whether a load has ended.
    ///
    /// - Parameter isClosed: another replica may own the files by now, so nothing is changed or awaited.
    func review(isClosed: Bool) -> Bool {
        look()
        let count = waiting.count
        waiting.removeAll { load in
            guard let outcome = load.isAbandoned ? .closed : outcome(of: load, isClosed: isClosed) else { return false }
            load.end(outcome)
            return true
        }
        return waiting.count < count
    }

    /// `nil` while another member may still give the entries.
    private func outcome(of load: BlockLoad, isClosed: Bool) -> BlockLoad.Outcome? {
        var position = load.span.after
        if let bytes = load.lastBytes { position = start(ofLast: bytes, in: load.span) }
        guard position < load.span.last else { return .missing(until: .max) }
        do {
            guard let files = isClosed ? (pendingCut == nil ? files : nil) : try opened() else { return .closed }
            if let block = try files.block(after: position, repairs: !isClosed) { return .block(block) }
        } catch {
            guard !isClosed else { return .closed }
            guard error.code == .damaged, pendingCut == nil else { return .failed(error.message) }
            tell(.warning("feeds: \(error), so this replica asks the others for those \(kind): check the disk"))
            look()
            return outcome(of: load, isClosed: false)
        }
        if view.gaps.contains(where: { $0.span.continues(position) && !hopeless.contains($0.span.last) }) {
            return isClosed ? .closed : nil
        }
        return .missing(until: view.spans.first { $0.after > position }?.after ?? .max)
    }

    /// The first position of a span that a file continues, and after which no more files follow than it takes for so many bytes.
    private func start(ofLast bytes: Int, in span: FeedSpan) -> UInt128 {
        var (start, left) = (span.last, bytes)
        for file in files?.all.reversed() ?? [] where left > 0 && !file.span.clipped(to: span).isEmpty {
            start = max(file.span.after, span.after)
            if file.span.last <= span.last { left -= file.bytes }
        }
        return start
    }

    private func look() {
        view = View(lacksRoom: isPaused || yielded.bytes > 0)
        guard let files, pendingCut == nil else { return }
        view.bytes = files.bytes
        for file in files.all {
            if view.spans.last?.last == file.span.after {
                view.spans[view.spans.count - 1].last = file.span.last
            } else {
                view.spans.append(file.span)
            }
        }
        guard let needs, !isPaused else { return }
        var (end, later) = (needs.memoryAfter.number128, needs.memoryBytes)
        for file in files.all.reversed() where file.span.after < end {
            addGap(FeedSpan(after: file.span.last, last: end), laterBytes: later, needs)
            if file.span.last <= needs.memoryAfter.number128 { later += file.bytes }
            end = file.span.after
        }
        addGap(FeedSpan(after: 0, last: end), laterBytes: later, needs)
        hopeless.formIntersection(view.gaps.map(\.span.last))
    }

    private func addGap(_ span: FeedSpan, laterBytes: Int, _ needs: FeedNeeds) {
        var wants = needs.holds.map { (after: $0.place.number128, bytes: $0.boundBytes) }
        wants.append((0, needs.limitBytes))
        wants.removeAll { $0.after >= span.last || $0.bytes <= laterBytes }
        guard let after = wants.map(\.after).min(), let bytes = wants.map(\.bytes).max() else { return }
        let wanted = span.clipped(to: FeedSpan(after: max(after, floor, yielded.through), last: .max))
        if !wanted.isEmpty { view.gaps.append(FeedGap(kind: kind, span: wanted, bytes: bytes - laterBytes)) }
    }
}
