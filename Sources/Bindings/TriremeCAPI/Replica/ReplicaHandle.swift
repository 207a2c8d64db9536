// What a trireme_replica is: its start and its end. Any thread.
import CCallbackGate
import CTriremeAPI
import Glibc
import Synchronization
import Trireme
import TriremeExecution

final class ReplicaHandle: @unchecked Sendable {
    let replica: Replica
    let listening: Listening = Listening()
    let admin: AdminPort = AdminPort()
    /// `nil` for a shard of a host, which owns the handle, the notices and the states.
    private let notices: Notices?
    private let states: CallbackStates?

    init(ofHost replica: Replica) { (self.replica, notices, states) = (replica, nil, nil) }

    /// - Parameter substitute: a state machine in Swift, in the place of the options' one.
    init(_ options: trireme_options, substitute: StateMachines?) throws(TriremeError) {
        let ((configuration, directory), id) = (try Self.checked(options), Int(options.id))
        guard configuration.shards.isEmpty else {
            throw TriremeError(.invalidConfiguration, "the cluster file has shards: open a host with trireme_open_host")
        }
        let role = configuration.member(id)?.role
        if options.machine == nil, let role, role != .witness {
            throw .argument(
                "machine is NULL, and member \(id) is a \(role.rawValue); only a witness needs no state machine")
        }
        let claim = try StartClaim(directory, flags: options.flags, makesParents: true)
        defer { extendLifetime(claim) }
        var states: CallbackStates?
        if let machine = options.machine, role != .witness, substitute == nil {
            states = try CallbackStates(
                trireme_machine(from: machine, "machine"), user: options.user, partitions: configuration.partitions)
        }
        let notices = Notices(options)
        do {
            replica = try Self.start(
                configuration, options, in: absolute(directory),
                substitute ?? states?.machines ?? StateMachines(NoStateMachine()), notices)
        } catch {
            notices.close()
            states?.destroy()
            throw error
        }
        (self.notices, self.states) = (notices, states)
        guard configuration.servesAdmin(at: id) else { return }
        do { try admin.serve(replica, on: nil) } catch {
            end()
            throw error
        }
    }

    static func checked(_ options: trireme_options) throws(TriremeError) -> (Configuration, directory: String) {
        try Callback.prepareToWait()
        guard !trm_callback_is_shut() else {
            throw TriremeError(
                .stopped, "the process is exiting, and has freed its replicas: open this one before that")
        }
        try check(flags: options.flags, known: TRIREME_FORMAT | TRIREME_JOIN, of: "the options")
        try check(reserved: options.reserved, of: "the options")
        let (configuration, directory) = (
            try configuration(options), try required(text(options.directory), "directory")
        )
        guard !directory.isEmpty else { throw .argument("directory is empty; the path of a data directory is needed") }
        return (configuration, directory)
    }

    /// These options take the place of the cluster file's settings.
    private static func configuration(_ options: trireme_options) throws(TriremeError) -> Configuration {
        var configuration = try clusterFile(options)
        let settings: [(value: UInt64, path: WritableKeyPath<Configuration, Int>)] = [
            (options.event_bytes, \.feeds.eventBytes), (options.command_bytes, \.feeds.commandBytes),
            (options.hold_bytes, \.feeds.holdBytes), (options.maximum_sessions, \.sessions.maximum),
            (options.session_reply_bytes, \.sessions.replyBytes),
            (options.session_kept_mebibytes, \.sessions.keptMebibytes),
        ]
        for (value, path) in settings where value != 0 { configuration[keyPath: path] = Int(clamping: value) }
        try configuration.validate()
        return configuration
    }
    private static func clusterFile(_ options: trireme_options) throws(TriremeError) -> Configuration {
        switch (text(options.cluster_file), text(options.cluster_json)) {
        case (let path?, nil): return try Configuration(file: path)
        case (nil, let json?): return try ClusterFile.parse(json.utf8)
        case (let path, _):
            throw .argument(
                "cluster_file and cluster_json are both \(path == nil ? "NULL" : "given"); one of them is needed")
        }
    }

    /// On the caller's thread, so that the replica's threads inherit its CPUs and its signal mask.
    private static func start(
        _ configuration: Configuration, _ options: trireme_options, in directory: String, _ machines: StateMachines,
        _ notices: Notices
    ) throws(TriremeError) -> Replica {
        var start = ReplicaStart(
            configuration, id: Int(options.id), dataDirectory: directory,
            format: Int(options.flags) & TRIREME_FORMAT != 0, joins: Int(options.flags) & TRIREME_JOIN != 0,
            machine: machines, logger: notices.logger)
        start.wording = .c
        start.onFailure = { notices.tell(failure: $0) }
        return try Replica(blocking: start)
    }

    var isOfHost: Bool { notices == nil }
    fileprivate var isOwnedByCaller: Bool { notices?.isInChild == false }

    /// No callback is called after it.
    func end() {
        replica.stop()
        listening.stop()
        admin.stop()
        // An earlier stop may have given up on a callback that still uses its state.
        while replica.host.isLeftBehind { usleep(10_000) }
        replica.stop()
        notices?.close()
        states?.destroy()
    }

    /// In the place of ``end()``, when the process exits and the replica's threads can no longer reach a callback.
    static func leaveBehind(_ handles: [ReplicaHandle]) {
        for handle in handles { handle.replica.host.leaveBehind() }
        guard !Callback.isRunning else { return }
        // An idle replica ends within this time. A busy one waits at the gate for ever, and its next start must not report a crash.
        let deadline = ContinuousClock.now + .milliseconds(500)
        while .now < deadline, handles.contains(where: \.replica.host.isLeftBehind) { usleep(1_000) }
        for handle in handles {
            handle.replica.host.calls.close()
            handle.states?.destroyAtExit()
        }
    }

    static func at(_ pointer: UnsafeRawPointer?) throws(TriremeError) -> ReplicaHandle {
        try Callback.prepareToWait()
        return try withoutWaiting(at: pointer)
    }
    /// For the calls that a callback may make.
    static func withoutWaiting(at pointer: UnsafeRawPointer?) throws(TriremeError) -> ReplicaHandle {
        Unmanaged.fromOpaque(try required(pointer, "replica")).takeUnretainedValue()
    }
}

/// `trireme_open`. The benchmark gives it a state machine in Swift.
package func openReplica(
    _ options: UnsafeRawPointer?, substitute: StateMachines?, _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?,
    _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let result = try required(result, "replica")
        result.pointee = nil
        let handle = try ReplicaHandle(trireme_options(from: options, "options"), substitute: substitute)
        result.pointee = Unmanaged.passRetained(handle).toOpaque()
        trm_callback_watch_exit()
    }
}

@_cdecl("trireme_open")
public func openReplica(
    _ options: UnsafeRawPointer?, _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?, _ error: ErrorPointer
) -> Int32 {
    openReplica(options, substitute: nil, result, error)
}

@_cdecl("trireme_stop")
public func stopReplica(_ pointer: UnsafeRawPointer?, _ timeout: UInt32, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let replica = try ReplicaHandle.at(pointer).replica
        blocking { await replica.stop(within: .milliseconds(timeout)) }
    }
}

@_cdecl("trireme_replica_free")
public func freeReplica(_ pointer: UnsafeRawPointer?) {
    guard let pointer, (try? ReplicaHandle.withoutWaiting(at: pointer))?.isOwnedByCaller == true else { return }
    let handle = Unmanaged<ReplicaHandle>.fromOpaque(pointer)
    Callback.free(
        end: { handle.takeRetainedValue().end() },
        leaveBehind: { ReplicaHandle.leaveBehind([handle.takeUnretainedValue()]) })
}
