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
        /// The gaps for which some member has not answered yet.
        var doubtful: [FeedSpan] = []
        /// A hold covers one of those, or entries that this disk has had no room for.
        var lacksHeld: Bool = false
    }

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
    /// By their ends, the gaps that no member fills at present. Of a lost one, all members have said that they have nothing.
    private var hopeless: [UInt128: (after: UInt128, isLost: Bool)] = [:]
    private var waiting: [BlockLoad] = []
    private var isFailing: Bool = false
    /// While the disk refuses entries, no gap is filled or awaited.
    private var isPaused: Bool = false
    private var room: FeedRoom = FeedRoom()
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
        hopeless = [:]
        change { _ in }
    }

    /// - Parameter evicts: whether the oldest file gives way where the disk has no room. Otherwise memory can keep the entries for now.
    func store(_ header: FeedBlock.Header, _ entries: UnsafeRawBufferPointer, evicts: Bool) -> Bool {
        let isStored = change { (files) throws(StorageError) in
            do throws(StorageError) {
                try append(header, entries, to: files)
            } catch {
                guard error.code == .full, evicts || room.isEvicting,
                    files.all.first?.span.last ?? .max < header.span.after,
                    let bytes = room.beginEviction(
                        blockBytes: entries.count, fileBytes: files.bytes, freeBytes: disk.freeBytes)
                else { throw error }
                try yield(bytes, of: files)
                try append(header, entries, to: files)
            }
        }
        guard isStored else { return false }
        isPaused = false
        room.noteStored()
        if exchange(&isFailing, with: false), !room.isEvicting {
            tell(.info("feeds: the disk takes the kept \(kind) again"))
        }
        return true
    }

    private func append(_ header: FeedBlock.Header, _ entries: UnsafeRawBufferPointer, to files: FeedFiles)
        throws(StorageError)
    {
        let reserve = room.reserve(besideFileBytes: files.bytes)
        guard reserve == 0 || disk.freeBytes >= reserve else {
            throw StorageError(
                .full, "the feeds' files have to leave \(reserve >> 20) MiB of the disk free for snapshots")
        }
        try files.append(header, entries, keptBytes: max(needs?.limitBytes ?? 0, needs?.memoryBytes ?? 0))
    }

    func commit() { change { (files) throws(StorageError) in try files.commit() } }

    func follow(_ needs: FeedNeeds) {
        self.needs = needs
        floor = max(floor, needs.floor.number128)
        holds.replace(by: needs.holds)
        let wanted = needs.holds.reduce(needs.limitBytes) { max($0, $1.boundBytes) }
        if view.lacksRoom, room.recover(fileBytes: view.bytes, freeBytes: disk.freeBytes, wantedBytes: wanted) {
            isPaused = false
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
            guard !files.all.isEmpty else { return }
            try yield(room.noteRefusedSnapshot(leastBytes: bytes, freeBytes: disk.freeBytes), of: files)
        }
    }
    func noteDurableSnapshot() { room.noteDurableSnapshot() }

    private func yield(_ bytes: Int, of files: FeedFiles) throws(StorageError) {
        let former = room.yielded.bytes
        while room.yielded.bytes - former < bytes, let oldest = files.all.first {
            try files.removeOldest()
            room.noteYielded(through: oldest.span.last, bytes: oldest.bytes)
        }
        guard former == 0 else { return }
        tell(
            .warning(
                "feeds: the disk is full, so this replica drops its oldest kept \(kind), and their consumers get the error trimmed: "
                    + "free disk space, at least 64 MiB more than was dropped, and it copies them from members that have them; or give them up everywhere: advance or release the holds"
            ))
    }

    func note(_ gap: FeedGap, isHopeless: Bool, isLost: Bool) {
        let wasLost = hopeless[gap.span.last]?.isLost == true
        hopeless[gap.span.last] = isHopeless ? (gap.span.after, isLost || wasLost) : nil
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
        if view.gaps.contains(where: { $0.span.continues(position) && hopeless[$0.span.last] == nil }) {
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
        view = View(lacksRoom: isPaused || room.yielded.bytes > 0)
        guard let files, pendingCut == nil else { return }
        view.bytes = files.bytes
        for file in files.all {
            if view.spans.last?.last == file.span.after {
                view.spans[view.spans.count - 1].last = file.span.last
            } else {
                view.spans.append(file.span)
            }
        }
        guard let needs else { return }
        view.lacksHeld = needs.holds.contains { isPaused && isFailing || $0.place.number128 < room.yielded.through }
        guard !isPaused else {
            hopeless = [:]
            return
        }
        var (end, later) = (needs.memoryAfter.number128, needs.memoryBytes)
        for file in files.all.reversed() where file.span.after < end {
            addGap(FeedSpan(after: file.span.last, last: end), laterBytes: later, needs)
            if file.span.last <= needs.memoryAfter.number128 { later += file.bytes }
            end = file.span.after
        }
        addGap(FeedSpan(after: 0, last: end), laterBytes: later, needs)
        // A gap that has grown at its start is a new one.
        hopeless = hopeless.filter { end, known in
            view.gaps.contains { $0.span.last == end && $0.span.after >= known.after }
        }
        view.doubtful = view.gaps.map(\.span).filter { hopeless[$0.last]?.isLost == false }
        view.lacksHeld =
            view.lacksHeld || view.doubtful.contains { gap in needs.holds.contains { $0.place.number128 < gap.last } }
    }

    private func addGap(_ span: FeedSpan, laterBytes: Int, _ needs: FeedNeeds) {
        var wants = needs.holds.map { (after: $0.place.number128, bytes: $0.boundBytes) }
        wants.append((0, needs.limitBytes))
        wants.removeAll { $0.after >= span.last || $0.bytes <= laterBytes }
        guard let after = wants.map(\.after).min(), let bytes = wants.map(\.bytes).max() else { return }
        let wanted = span.clipped(to: FeedSpan(after: max(after, floor, room.yielded.through), last: .max))
        if !wanted.isEmpty { view.gaps.append(FeedGap(kind: kind, span: wanted, bytes: bytes - laterBytes)) }
    }
}
