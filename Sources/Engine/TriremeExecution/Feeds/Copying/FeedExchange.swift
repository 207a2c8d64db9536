// The engine's way to the feeds' files: messages from other members, a full disk, and the end. The reactor's thread.
import TriremeConfiguration
import TriremeCore
import TriremeRuntime

final class FeedExchange: FeedKeeper {
    private let archive: FeedArchive
    private unowned let feeds: Feeds
    private var copier: FeedCopier
    private var donor: FeedDonor

    init(_ archive: FeedArchive, feeds: Feeds, tell: @escaping @Sendable (LogLine) -> Void) {
        (self.archive, self.feeds) = (archive, feeds)
        (copier, donor) = (FeedCopier(archive, tell: tell), FeedDonor(archive))
    }

    var hasWork: Bool { copier.hasWork || donor.hasOrders }
    /// Whether it waits for the archive's thread, or for a short timeout.
    var wantsTurns: Bool { archive.isBusy || hasWork && (copier.wantsTurns || donor.owesAnswer) }
    var isCopying: Bool { copier.isCopying }
    var lacksHeld: Bool {
        [feeds.events, feeds.commands].contains { journal in
            archive.view(of: journal.kind).lacksHeld
                || journal.outlet?.hasRefused == true && feeds.facts.holds.contains { $0.kind == journal.kind }
        }
    }

    func take(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, from member: ReplicaID, now: UInt64) {
        if kind == .feedPiece, let piece = FeedPiece.decode(body) {
            copier.take(piece, .init(rebasing: body[FeedPiece.headerBytes...]), from: member, now: now)
        } else if kind == .feedPull, let pull = FeedPull.decode(body) {
            let journal = pull.gap.kind == .events ? feeds.events : feeds.commands
            // Entries that a majority has outvoted must not spread ◆. A replica that waits for its state cannot tell which files count.
            let mayGive = !feeds.hasSuspectEntries && journal.outlet?.hasCut == true
            donor.take(pull, from: member, journal: mayGive ? journal : nil, now: now)
        }
    }

    func turn(now: UInt64, donors: FeedDonors, send: Send) {
        copier.turn(now: now, donors: donors, send: send)
        donor.turn(now: now, send: send)
    }

    func restart() {
        copier.restart()
        forgetOrders()
    }
    func forgetOrders() { donor.forget() }

    func distrustEntries() { feeds.distrustEntries() }

    func giveWay(bytes: UInt64) {
        for kind in FeedKind.allCases {
            archive.change(kind) { shelf in
                shelf.giveWay(bytes: Int(clamping: bytes))
                return true
            }
        }
    }

    func noteDurableSnapshot() {
        for kind in FeedKind.allCases where archive.view(of: kind).lacksRoom {
            archive.change(kind) { shelf in
                shelf.noteDurableSnapshot()
                return true
            }
        }
    }

    func close() { archive.close() }
}
