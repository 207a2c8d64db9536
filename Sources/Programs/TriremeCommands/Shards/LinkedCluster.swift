// How `trireme backup` reaches the shards and the registers that it takes at one moment.
import Synchronization
import Trireme
import TriremeCore
import TriremeShards
import TriremeStorage
import TriremeTerminal

struct LinkedCluster: CapturedCluster {
    /// A host that the backup needs cannot pause its writes.
    struct EarlierRelease: Error, CustomStringConvertible {
        var description: String {
            "a host runs a release before 0.10.0, which cannot pause its writes: finish the upgrade"
        }
    }

    let shards: ShardSources
    let copier: SnapshotCopier
    let registers: RegisterCopier
    let directory: String
    let beginPause: () throws -> BackupPause
    let place: @Sendable (_ shard: Int) throws -> BackupPlace

    func sources() throws -> [Int: any MomentSource] {
        let (begun, copier, place, shards) = (Begun(), copier, place, shards)
        do {
            return try shards.eachShard { (shard, host, link) throws -> any MomentSource in
                // A replica that is behind catches up first, and one without a quorum fails before anything is paused.
                try copier.checkIsCurrent(link)
                do {
                    let source = try LinkedSource(link, copier, to: place(shard)) { shards.noteFailure(of: host) }
                    begun.sources.withLock { $0.append(source) }
                    return source
                } catch let error where error.isCaused(by: .requestUnknown) {
                    begun.hasMetEarlierRelease.store(true, ordering: .relaxed)
                    throw EarlierRelease()
                }
            }
        } catch {
            for source in begun.sources.withLock({ $0 }) { source.end() }
            try checkIsWanted()
            throw begun.hasMetEarlierRelease.load(ordering: .relaxed) ? EarlierRelease() : error
        }
    }
    private final class Begun: Sendable {
        let sources: Mutex<[LinkedSource]> = Mutex([])
        let hasMetEarlierRelease: Atomic<Bool> = Atomic(false)
    }

    func pausingTransactions(_ body: () throws -> Void) throws {
        let pause = try beginPause()
        defer { try? pause.end() }
        do { try body() } catch let miss as SetCapture.NoMoment {
            // A pause that has run out shows a fault which another attempt would only hide.
            try pause.end()
            throw miss
        }
        try pause.end()
    }

    func usesRegisters() throws -> Bool { try registers.contents() != nil }
    func pauseRegisters() throws -> RegisterReading { try registers.reading("pause-registers") }
    func resumeRegisters() throws -> RegisterReading { try registers.reading("resume-registers") }

    func checkIsWanted() throws { if Interruption.isPending { throw SnapshotCopier.Interrupted() } }
    func discardAttempt(_ reason: String) {
        Terminal.complain("\(reason): beginning again")
        BackupSet.empty(directory)
    }
}

/// One thread at a time uses it.
private final class LinkedSource: MomentSource, @unchecked Sendable {
    private let link: any ReplicaLink
    private let copier: SnapshotCopier
    private let place: BackupPlace
    private let noteFailure: () -> Void
    private let ticket: String
    private var snapshot: String = ""
    private var hasEnded: Bool = false
    private var progress: ByteProgress = ByteProgress()

    init(_ link: any ReplicaLink, _ copier: SnapshotCopier, to place: BackupPlace, noteFailure: @escaping () -> Void)
        throws
    {
        (self.link, self.copier, self.place, self.noteFailure) = (link, copier, place, noteFailure)
        ticket = try link.ask("moment")
    }

    func isReady() throws -> Bool {
        guard try ask("moment-ready") == "no" else { return true }
        progress.wait("waiting until a replica has written or sent its last snapshot")
        return false
    }
    func pause() throws -> UInt64? { UInt64(try ask("moment-pause")) }
    func confirm() throws -> Bool {
        snapshot = try ask("moment-confirm")
        return snapshot != "no"
    }
    func copy() throws -> BackupDescription {
        do { return try copier.copy(snapshot, from: link, to: place) } catch {
            noteFailure()
            throw error
        }
    }
    func end() { if !exchange(&hasEnded, with: true) { _ = try? link.ask("moment-end \(ticket)") } }

    /// A replica that has failed is not asked to end, which could cost another timeout. Its errand ends by itself.
    private func ask(_ step: String) throws -> String {
        do { return try link.ask("\(step) \(ticket)") } catch {
            hasEnded = !Interruption.isPending
            noteFailure()
            throw error
        }
    }
}
