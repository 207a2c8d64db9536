// What a trireme_host is: its start, its shards and its end. Any thread.
import CTriremeAPI
import Synchronization
import Trireme
import TriremeClient
import TriremeExecution
import TriremeShards

final class HostHandle: @unchecked Sendable {
    /// The shards that have started, also those that have ended since.
    private final class Started: Sendable { let handles: Mutex<[Int: ReplicaHandle]> = Mutex([:]) }
    /// Each shard's start takes its own, once.
    private struct Machines: @unchecked Sendable { let byShard: [Int: CallbackStates] }

    private let host: ShardHost
    private let started: Started
    private let notices: Notices
    private let machines: Machines
    /// The hosts' ports, which tell where a shard is.
    private let guides: [String]

    init(_ options: trireme_options) throws(TriremeError) {
        let (configuration, directory) = try ReplicaHandle.checked(options)
        let (notices, started) = (Notices(options), Started())
        let machines = try Self.machines(options, configuration)
        let start = HostStart(
            configuration, Int(options.id), directory, Int(options.flags) & TRIREME_FORMAT != 0,
            Int(options.flags) & TRIREME_JOIN != 0, nil, notices.logger
        ) { _, error in notices.tell(failure: error, isLogged: true) }
        do {
            host = try blocking { () throws(TriremeError) in
                try await ShardHost(start) { (shard) throws(TriremeError) in
                    let replica = try await shard.replica(
                        machines.byShard[shard.id]?.machines ?? StateMachines(NoStateMachine()))
                    started.handles.withLock { $0[shard.id] = ReplicaHandle(ofHost: replica) }
                    return replica
                }
            }
        } catch {
            Self.end(started, notices, machines)
            throw error
        }
        (self.started, self.notices, self.machines) = (started, notices, machines)
        guides = configuration.guideAddresses
    }

    private static func machines(_ options: trireme_options, _ configuration: Configuration) throws(TriremeError)
        -> Machines
    {
        var states: [Int: CallbackStates] = [:]
        do throws(TriremeError) {
            for shard in configuration.shards where shard.seat(of: Int(options.id)).map({ $0.role != .witness }) == true
            {
                states[shard.id] = try CallbackStates(
                    trireme_machine(from: options.machine, "machine"), user: options.user,
                    partitions: configuration.partitions, shard: shard.id)
            }
        } catch {
            for made in states.values { made.destroy() }
            throw error
        }
        return Machines(byShard: states)
    }

    /// No callback is called after it.
    fileprivate func end() {
        host.stop()
        Self.end(started, notices, machines)
    }
    private static func end(_ started: Started, _ notices: Notices, _ machines: Machines) {
        for handle in started.handles.withLock({ $0.values }) { handle.end() }
        notices.close()
        for states in machines.byShard.values { states.destroy() }
    }

    fileprivate func stop(within timeout: Duration) throws(TriremeError) {
        try blocking { [host] in await host.stop(within: timeout) }
    }
    fileprivate func reloadAccess() throws(TriremeError) { try host.reloadAccess() }

    fileprivate func replica(of shard: Int) throws(TriremeError) -> ReplicaHandle {
        if let handle = started.handles.withLock({ $0[shard] }) { return handle }
        if let failure = host.failures[shard] { throw failure }
        guard host.map[shard] != nil else { throw host.map.unknown(shard) }
        throw .argument("shard \(shard) is on other hosts: ask one of those, or reach it with trireme_attach_host")
    }

    fileprivate func client(_ options: trireme_connect_options) throws(TriremeError) -> RoutedEnd {
        var settings = try RemoteSettings(options)
        if settings.addresses.isEmpty { settings.addresses = guides }
        let own = started.handles.withLock { $0.mapValues(\.replica) }.filter { !$0.value.host.isWitness }
        return try RoutedEnd(host.map) { [settings] (shard, use) throws(TriremeError) in
            guard let replica = own[shard.id], !replica.hasEnded || shard.addresses.count < 2 else {
                return try RemoteEnd(settings.reaching(shard))
            }
            var attaching = trireme_attach_options()
            attaching.outstanding = use == .feeds ? 1 : options.outstanding
            return try AttachedEnd(to: replica, attaching)
        }
    }

    fileprivate static func at(_ pointer: UnsafeRawPointer?) throws(TriremeError) -> HostHandle {
        Unmanaged.fromOpaque(try required(pointer, "host")).takeUnretainedValue()
    }
}

@_cdecl("trireme_open_host")
public func openHost(
    _ options: UnsafeRawPointer?, _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let result = try required(result, "host")
        result.pointee = nil
        result.pointee = Unmanaged.passRetained(try HostHandle(trireme_options(from: options, "options"))).toOpaque()
    }
}

@_cdecl("trireme_stop_host")
public func stopHost(_ pointer: UnsafeRawPointer?, _ timeout: UInt32, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in try HostHandle.at(pointer).stop(within: .milliseconds(timeout)) }
}

@_cdecl("trireme_host_free")
public func freeHost(_ pointer: UnsafeRawPointer?) {
    if let pointer { Unmanaged<HostHandle>.fromOpaque(pointer).takeRetainedValue().end() }
}

@_cdecl("trireme_reload_host_access")
public func reloadHostAccess(_ pointer: UnsafeRawPointer?, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in try HostHandle.at(pointer).reloadAccess() }
}

@_cdecl("trireme_host_replica")
public func replicaOfHost(
    _ pointer: UnsafeRawPointer?, _ shard: UInt32, _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?,
    _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let result = try required(result, "replica")
        result.pointee = nil
        result.pointee = Unmanaged.passUnretained(try HostHandle.at(pointer).replica(of: Int(shard))).toOpaque()
    }
}

@_cdecl("trireme_attach_host")
public func attachToHost(
    _ pointer: UnsafeRawPointer?, _ options: UnsafeRawPointer?,
    _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try ClientHandle.make(in: result) { () throws(TriremeError) in
            try HostHandle.at(pointer).client(
                options == nil ? trireme_connect_options() : trireme_connect_options(from: options, "options"))
        }
    }
}
