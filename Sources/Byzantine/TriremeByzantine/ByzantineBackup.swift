// A stable snapshot in a file, with the signatures of the quorum that vouches for it.
import TriremeByzantineCore
import TriremeCore
import TriremeStorage

/// A state that a quorum of one cluster has signed, and with which another cluster can begin.
///
/// ```swift
/// let backup = try ByzantineBackup(path: "ledger.backup", of: formerConfiguration)
/// let replica = try await ByzantineReplica(configuration, id: 0, dataDirectory: directory, format: true, backup: backup, service: Ledger())
/// ```
public struct ByzantineBackup: Sendable {
    /// What the file has.
    struct Contents: Sendable {
        let terms: ClusterTerms
        let snapshot: Snapshot
        /// Only in a stale backup.
        let tail: MemberCoding.Tail?

        var slot: UInt64 { max(tail?.log.slot ?? 0, snapshot.slot) }

        func write(to path: String) throws(TriremeError) {
            // Another backup may have got the name while this one waited for its quorum.
            try refuseExisting(path)
            let parts = (tail.map(MemberCoding.parts) ?? []) + [MemberCoding.head(of: snapshot, terms), snapshot.state]
            do { try BackupWriter.write(parts, to: path) } catch {
                let hasAdvice = error.code == .full || error.isCaused(by: .fileExists)
                let advice = hasAdvice ? "" : ": name a new file in a readable and writable folder"
                throw TriremeError(.storage, error.description.printable + advice, cause: error)
            }
        }
    }

    /// The cluster whose state it is.
    public let cluster: ClusterID
    private let contents: Contents
    private let keys: ClusterKeys
    var snapshot: Snapshot { contents.snapshot }

    /// The last slot that its state has executed. All founders of a new cluster need a backup of the same slot.
    public var slot: UInt64 { contents.slot }

    /// Whether a new cluster should begin with this backup, and not with another one of the same cluster.
    ///
    /// Among stale backups the slot does not tell. One may end with blocks that a later leader has replaced.
    public func isNewer(than other: ByzantineBackup) -> Bool {
        // A cluster that was founded again uses the same views and slots.
        guard contents.terms == other.contents.terms else {
            return snapshot.checkpoint.block.time > other.snapshot.checkpoint.block.time
        }
        guard let view = contents.tail?.log.view, let otherView = other.contents.tail?.log.view else {
            return slot > other.slot
        }
        return (view, slot) > (otherView, other.slot)
    }

    /// Reads a backup, and checks its signatures. So it does not matter who has handed it over.
    ///
    /// - Parameter configuration: of the cluster that has written it. Only its ID and its members' public keys count.
    public init(path: String, of configuration: Configuration) throws(TriremeError) {
        keys = ClusterKeys(try configuration.publicKeys(), own: nil)
        func refusal(_ reason: String) -> TriremeError {
            TriremeError(.invalidArgument, "the backup \"\(path.printable)\" \(reason)")
        }
        guard let bytes = try SmallFile(path: path).read(code: .invalidArgument) else {
            throw refusal("does not exist: check its path")
        }
        guard let (tail, rest) = MemberCoding.split(backup: bytes),
            let (head, state) = MemberCoding.split(snapshot: rest)
        else {
            throw refusal(
                "is damaged, or was not written by a ByzantineReplica of this release: copy it again, byte for byte")
        }
        guard head.terms.identity == keys.identity(of: configuration.clusterID),
            head.terms.members == configuration.members.count
        else {
            throw refusal(
                "is of another clusterID or of other public keys: give the configuration of the cluster that has written it"
            )
        }
        let (signer, checkpoint) = (Signer(keys, head.terms), head.stable.checkpoint)
        // The service reads only what a quorum has signed ◆.
        guard head.stable.isValid(signer),
            case let snapshot = Snapshot(state, after: checkpoint.block, signatures: head.stable.signatures, signer),
            snapshot.checkpoint == checkpoint, tail.map({ $0.log.verified(after: snapshot, signer) != nil }) != false
        else {
            throw refusal("is not the state that its cluster has signed: copy it again, or get it from another member")
        }
        (cluster, contents) = (configuration.clusterID, Contents(terms: head.terms, snapshot: snapshot, tail: tail))
    }

    /// What a founder executes after the snapshot.
    func blocks(for sharedTypes: Hash) throws(TriremeError) -> [HeldBlock] {
        guard let tail = contents.tail, slot > snapshot.slot else { return [] }
        guard tail.sharedTypes == sharedTypes else {
            throw TriremeError(
                .stateMachine,
                "the backup has commands after its snapshot, and the service has other types than the one that wrote it: "
                    + "found a cluster with that service first, and take a backup of it")
        }
        return tail.log.verified(after: snapshot, Signer(keys, contents.terms)) ?? []
    }

    static func timedOut(needsQuorum: Bool) -> TriremeError {
        TriremeError(
            .unavailable,
            needsQuorum
                ? "no quorum has signed a snapshot in time, so no backup was written: see the member's status, and pass a longer timeout, or allowStale if the quorum is lost for good"
                : "this member has not answered in time, so no backup was written: pass a longer timeout, or try another member"
        )
    }

    static func refuseExisting(_ path: String) throws(TriremeError) {
        do { try Backup.checkNew(path) } catch { throw TriremeError(.invalidArgument, error.description.printable) }
    }
}
