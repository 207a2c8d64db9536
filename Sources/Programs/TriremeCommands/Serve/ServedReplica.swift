// Serves one replica that runs: its service's front, its client port, its page and its control. It is the process's only one, or one shard of a host.
import Trireme
import TriremeControl
import TriremeCore
import TriremeRuntime
import TriremeServer
import TriremeShards

struct ServedReplica: Sendable {
    let place: ReplicaPlace
    let front: any ReplicaFront
    let port: ClientPort
    /// Of a shard: the whole cluster file, with the members in force.
    var hostFile: (@Sendable () -> Configuration)?

    /// Returns once `end` gives a reason, and the ports are closed. The caller then stops the replica.
    ///
    /// - Parameters:
    ///   - serves: told what serves from now on, such as "resp 10.0.0.1:6379" or "witness".
    ///   - ends: called before anything is stopped, which may take long on a disk that fails. It gets the replica's failure, if any.
    /// - Throws: where a port cannot be opened, or the replica or its front has ended by itself.
    func serve(_ replica: Replica, until end: () -> ShardEnd?, serves: (String) -> Void, ends: (Sentence?) -> Void)
        throws
    {
        let (host, directory) = (replica.host, replica.dataDirectory)
        let listener: ClientListener? = try listen(for: replica)
        defer { listener?.stop() }
        let open: any OpenFront = try front.open(replica)
        defer { open.close() }
        // The site gets the replica after its ports are open, so a replica that waits for a port is not ready.
        place.site?.attach(host)
        let control = ReplicaControl(
            host, directory: directory, logger: place.logger, lead: hostFile.map { HostLead(file: $0) })
        place.site?.control.attach(control)
        let address: String? = port == .resp ? open.address : open.address ?? listener?.address
        serves(address.map { "\(port.label) \($0)" } ?? (host.isWitness ? "witness" : "without a \(port.setting)"))
        var watch = AccessWatch(host, place.access, directory: directory)
        var (reason, frontFailure): (ShardEnd?, (any Error)?) = (end(), nil)
        while reason == nil {
            do { try open.review() } catch {
                frontFailure = error
                break
            }
            watch.review()
            control.serve(milliseconds: host.isResting ? 250 : 100)
            guard let failure = host.failure else {
                reason = end()
                continue
            }
            ends(failure)
            open.noteFailure()
            control.finish(serves: true)
            throw TriremeError(.stopped, failure)
        }
        ends(nil)
        open.retire(reason ?? .hostEnds)
        if let frontFailure { throw frontFailure }
    }

    /// A host opens the ports of its shards itself.
    private func listen(for replica: Replica) throws(TriremeError) -> ClientListener? {
        guard hostFile == nil, !replica.host.isWitness, place.configuration.member(place.id)?.clientPort != nil else {
            return nil
        }
        do {
            // ◆ The key-value store's own commands pass by the permissions that RESP checks.
            let listener = try ClientListener(atClientPortOf: replica, onlyAdministrators: port == .resp)
            // The process's own reload reports the same errors.
            place.access.onReload { [weak listener] in try? listener?.reloadAccess() }
            return listener
        } catch {
            // The replica's own failure tells why, as it does a moment later.
            guard replica.host.failure == nil else { return nil }
            throw error
        }
    }
}
