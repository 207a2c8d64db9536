// A stable snapshot in a file, with the signatures of the quorum that vouches for it.
import Glibc
import TriremeByzantineCore

/// A state that a quorum of one cluster has signed, and with which another cluster can begin.
///
/// ```swift
/// let backup = try ByzantineBackup(path: "ledger.backup", of: formerConfiguration)
/// let replica = try await ByzantineReplica(configuration, id: 0, dataDirectory: directory, format: true, backup: backup, service: Ledger())
/// ```
public struct ByzantineBackup: Sendable {
    /// The cluster whose state it is.
    public let cluster: ClusterID
    let snapshot: Snapshot

    /// The last slot that its state has executed. All founders of a new cluster need a backup of the same slot.
    public var slot: UInt64 { snapshot.slot }

    /// Reads a backup, and checks its signatures. So it does not matter who has handed it over.
    ///
    /// - Parameter configuration: of the cluster that has written it. Only its ID and its members' public keys count.
    public init(path: String, of configuration: Configuration) throws(TriremeError) {
        let keys = ClusterKeys(try configuration.publicKeys(), own: nil)
        func refusal(_ reason: String) -> TriremeError {
            TriremeError(.invalidArgument, "the backup \(path.printable) \(reason)")
        }
        guard let bytes = try SmallFile(path: path).read(code: .invalidArgument) else {
            throw refusal("does not exist: check its path")
        }
        guard let (head, state) = MemberCoding.split(snapshot: bytes) else {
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
            snapshot.checkpoint == checkpoint
        else {
            throw refusal("is not the state that its cluster has signed: copy it again, or get it from another member")
        }
        (cluster, self.snapshot) = (configuration.clusterID, snapshot)
    }

    static func refuseExisting(_ path: String) throws(TriremeError) {
        if access(path, F_OK) == 0 { throw existing(path) }
    }
    private static func existing(_ path: String) -> TriremeError {
        TriremeError(.invalidArgument, "\(path.printable) exists, and may be an earlier backup: name a new file")
    }

    static func write(_ snapshot: Snapshot, _ terms: ClusterTerms, to path: String) -> TriremeError? {
        // Another backup may have got the name while this one waited for its quorum. The unfinished file serves as a lock.
        let unfinished = path + ".new"
        let taken = open(unfinished, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard taken >= 0 else { return errno == EEXIST ? existing(unfinished) : unwritable(path) }
        close(taken)
        let isFree = access(path, F_OK) != 0
        if isFree, SmallFile(path: path).write(MemberCoding.head(of: snapshot, terms) + snapshot.state) { return nil }
        defer { unlink(unfinished) }
        return isFree ? unwritable(path) : existing(path)
    }
    private static func unwritable(_ path: String) -> TriremeError {
        let reason = String(cString: strerror(errno))
        return TriremeError(
            .storage, "\(path.printable) cannot be written (\(reason)): name a file in a writable folder with room")
    }
}
