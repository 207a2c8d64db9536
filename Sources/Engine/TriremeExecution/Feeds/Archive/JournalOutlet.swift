// Moves a journal's chunks from memory to the archive (PROTOCOL §17). The reactor's thread.
import TriremeConfiguration

final class JournalOutlet {
    private let archive: FeedArchive
    private let kind: FeedKind
    /// Below the cluster version of files, entries stay in memory and go into snapshots.
    private(set) var isOpen: Bool = false
    /// Whether the files' entries after the place where this process began are removed. Execution produces those again ◆.
    private(set) var hasCut: Bool = false
    /// The journal's oldest chunks, in their order.
    private var handed: [(chunk: JournalChunk, ticket: FeedArchive.Ticket)] = []
    private var handedBytes: Int = 0
    /// What memory had when the outlet opened. Execution does not wait for that.
    private var inheritedBytes: Int = 0
    private var told: FeedNeeds?
    private var hasUncommitted: Bool = false

    init(_ archive: FeedArchive, kind: FeedKind) { (self.archive, self.kind) = (archive, kind) }

    private var backlogBytesMaximum: Int { 4 * archive.memoryBytes }
    /// Whether execution has to wait for the disk.
    var isBackedUp: Bool { archive.backlogBytes(of: kind) > backlogBytesMaximum + inheritedBytes }
    var hasHanded: Bool { !handed.isEmpty }
    /// Whether memory has entries that the disk has refused.
    var hasRefused: Bool { handed.contains { $0.ticket.state == .failed } }
    var hasStored: Bool { handed.first?.ticket.state == .done }
    var fileBytes: Int { archive.view(of: kind).bytes }

    func open(keptBytes: Int) { (isOpen, inheritedBytes) = (true, keptBytes) }

    /// The journal goes on after a place. Chunks that were handed over are still written.
    ///
    /// - Parameter isTrusted: whether the entries before that place stay.
    func restart(after place: FeedPlace, isTrusted: Bool) {
        if !isTrusted || !hasCut {
            archive.cutAtOnce(kind, after: isTrusted ? place : .start)
        } else {
            archive.change(kind) { shelf in
                shelf.cut(after: place)
                return true
            }
        }
        (hasCut, handed, handedBytes, told) = (true, [], 0, nil)
    }

    /// The journal has an entry, or a hold. Without a snapshot before that, execution has begun with the first slot.
    func noteUse() { if !hasCut { restart(after: .start, isTrusted: true) } }

    /// Whether memory can do without its oldest chunk, although a consumer may need it.
    func isDone(with oldest: JournalChunk, leavingBytes bytes: Int) -> Bool {
        guard let first = handed.first, first.chunk === oldest else { return false }
        let state = first.ticket.state
        return state == .done || state == .failed && bytes > backlogBytesMaximum
    }
    func noteDropped(_ oldest: JournalChunk) {
        guard handed.first?.chunk === oldest else { return }
        handed.removeFirst()
        handedBytes -= oldest.filled
        inheritedBytes = max(0, inheritedBytes - oldest.filled)
    }

    /// Hands over the sealed chunks that memory has no room for, or all of them.
    func handOver(from oldest: JournalChunk?, keptBytes: Int, isAll: Bool) {
        guard isOpen else { return }
        // Memory rides out a short lack of room, as long as it is half empty.
        let hasFailed = handed.first?.ticket.state == .failed && keptBytes > backlogBytesMaximum / 2
        var next = handed.isEmpty ? oldest : handed.last?.chunk.next?.takeUnretainedValue()
        while let chunk = next, chunk.isSealed, isAll || keptBytes - handedBytes - chunk.filled >= archive.memoryBytes {
            handed.append((chunk, archive.store(chunk, of: kind, evicts: isAll || hasFailed)))
            (handedBytes, hasUncommitted) = (handedBytes + chunk.filled, true)
            next = chunk.next?.takeUnretainedValue()
        }
    }

    func retryFailed() {
        for place in handed.indices where handed[place].ticket.state == .failed {
            handed[place].ticket = archive.store(handed[place].chunk, of: kind, evicts: true)
            hasUncommitted = true
        }
    }

    /// Returns `nil` where all that was handed over is durable already.
    func commit() -> FeedArchive.Ticket? {
        guard exchange(&hasUncommitted, with: false) || archive.isBusy else { return nil }
        return archive.change(kind) { shelf in
            shelf.commit()
            return true
        }
    }

    func tell(_ needs: FeedNeeds) {
        guard isOpen, hasCut, exchange(&told, with: needs) != needs || archive.view(of: kind).lacksRoom else { return }
        archive.change(kind) { shelf in
            shelf.follow(needs)
            return true
        }
    }
}
