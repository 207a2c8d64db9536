// What a trireme_host is: its start, its shards and its end. Any thread.
import CCallbackGate
import CTriremeAPI
import Synchronization
import Trireme
import TriremeClient
import TriremeExecution
import TriremeShards

final class HostHandle: @unchecked Sendable {
    private final class Started: Sendable {
        /// The shards that have started, also those that have ended since.
        let handles: Mutex<[Int: ReplicaHandle]> = Mutex([:])
        /// Of shards that have left the host and come back. The caller may still hold them.
        let former: Mutex<[ReplicaHandle]> = Mutex([])
    }
    /// The states of the shards. Each start takes its own.
    private final class Machines: @unchecked Sendable {
        private struct Made: @unchecked Sendable {
            var unused: [Int: CallbackStates] = [:]
            var used: [CallbackStates] = []
        }
        private let make: (Int) throws(TriremeError) -> CallbackStates
        private let made: Mutex<Made> = Mutex(Made())

        /// Makes those of the configuration on the caller's thread.
        init(_ options: trireme_options, _ configuration: Configuration) throws(TriremeError) {
            let callbacks = Result { () throws(TriremeError) in try trireme_machine(from: options.machine, "machine") }
            make = { [user = options.user] (shard) throws(TriremeError) in
                try CallbackStates(callbacks.get(), user: user, partitions: configuration.partitions, shard: shard)
            }
            var first = Made()
            defer { made.withLock { [first] in $0 = first } }
            do throws(TriremeError) {
                for shard in configuration.shards
                where shard.seat(of: Int(options.id)).map({ $0.role != .witness }) == true {
                    first.unused[shard.id] = try make(shard.id)
                }
            } catch {
                for states in exchange(&first.unused, with: [:]).values { states.destroy() }
                throw error
            }
        }

        func take(_ shard: Int) throws(TriremeError) -> StateMachines {
            let taken = try made.withLock { (made) throws(TriremeError) in
                if made.unused[shard] == nil {
                    made.unused[shard] = try Callback.run { () throws(TriremeError) in try make(shard) }
                }
                let taken = Made(used: made.unused.removeValue(forKey: shard).map { [$0] } ?? [])
                made.used += taken.used
                return taken
            }
            return taken.used[0].machines
        }
        func destroy() {
            let all = made.withLock { exchange(&$0, with: Made()) }
            for states in all.used + all.unused.values { states.destroy() }
        }
        /// A start that waits for its callback holds the lock for ever.
        func destroyAtExit() {
            guard let all = made.withLockIfAvailable({ exchange(&$0, with: Made()) }) else { return }
            for states in all.used + all.unused.values { states.destroyAtExit() }
        }
    }

    private let host: ShardHost
    private let started: Started
    fileprivate let notices: Notices
    private let machines: Machines
    private let admin: AdminPort = AdminPort()
    /// The hosts' ports, which tell where a shard is.
    private let guides: [String]

    init(_ options: trireme_options) throws(TriremeError) {
        let (configuration, directory) = try ReplicaHandle.checked(options)
        let claim = try StartClaim(directory, flags: options.flags)
        defer { extendLifetime(claim) }
        let (notices, started) = (Notices(options), Started())
        let machines = try Machines(options, configuration)
        var start = HostStart(
            configuration, Int(options.id), directory, Int(options.flags) & TRIREME_FORMAT != 0,
            Int(options.flags) & TRIREME_JOIN != 0, nil, notices.logger
        ) { _, error in notices.tell(failure: error) }
        start.wording = .c
        do {
            host = try blocking { [start] () throws(TriremeError) in
                try await ShardHost(start) { (shard) throws(TriremeError) in
                    let replica = try await shard.replica(
                        shard.isWitness ? StateMachines(NoStateMachine()) : machines.take(shard.id))
                    let former = started.handles.withLock {
                        $0.updateValue(ReplicaHandle(ofHost: replica), forKey: shard.id)
                    }
                    if let former { started.former.withLock { $0.append(former) } }
                    return replica
                }
            }
        } catch {
            Self.end(started, notices, machines)
            throw error
        }
        (self.started, self.notices, self.machines) = (started, notices, machines)
        guides = configuration.guideAddresses
        guard configuration.servesAdmin(at: host.id) else { return }
        do { try admin.serve(host, on: nil) } catch {
            end()
            throw error
        }
    }

    /// No callback is called after it.
    fileprivate func end() {
        host.stop()
        admin.stop()
        // A shard that the directory has just brought may still be starting.
        host.waitForStarts()
        Self.end(started, notices, machines)
    }
    fileprivate func leaveBehind() {
        ReplicaHandle.leaveBehind(started.handles.withLock { Array($0.values) })
        machines.destroyAtExit()
    }
    private static func end(_ started: Started, _ notices: Notices, _ machines: Machines) {
        for handle in started.former.withLock({ $0 }) + started.handles.withLock({ $0.values }) { handle.end() }
        notices.close()
        machines.destroy()
    }

    fileprivate func stop(within timeout: Duration) {
        blocking { [host] in await host.stop(within: timeout) }
    }
    fileprivate func reloadAccess() throws(TriremeError) {
        let admin = Result { () throws(TriremeError) in try self.admin.reloadAccess() }
        try host.reloadAccess()
        _ = try admin.get()
    }
    fileprivate func serveAdmin(on address: String?) throws(TriremeError) -> Int { try admin.serve(host, on: address) }

    fileprivate func replica(of shard: Int) throws(TriremeError) -> ReplicaHandle {
        if let handle = started.handles.withLock({ $0[shard] }), host.hasSeat(in: shard) { return handle }
        if let failure = host.failures[shard] { throw failure }
        guard host.map[shard] != nil else { throw host.map.unknown(shard) }
        throw .argument("shard \(shard) is on other hosts: ask one of those, or reach it with trireme_attach_host")
    }

    fileprivate func client(_ options: trireme_connect_options) throws(TriremeError) -> RoutedEnd {
        var settings = try RemoteSettings(options)
        if settings.addresses.isEmpty { settings.addresses = guides }
        let map: @Sendable () -> ShardMap = { [host] in host.map }
        return try RoutedEnd(following: map) {
            [settings, host, started] (shard, _, use) throws(TriremeError) in
            let own = started.handles.withLock { $0[shard.id] }?.replica
            let detour = host.detour(of: shard.id)
            guard let replica = own, !replica.host.isWitness, !detour.isOn, host.hasSeat(in: shard.id),
                !replica.hasEnded || host.isAlone(in: shard.id)
            else {
                let present = host.map[shard.id] ?? shard
                // Without client ports only a host gets in.
                return try RemoteEnd(
                    present.addresses.isEmpty
                        ? host.linkSettings(to: present, like: settings) : settings.ofShard(present))
            }
            var attaching = trireme_attach_options()
            attaching.outstanding = use == .feeds ? 1 : options.outstanding
            let end = try AttachedEnd(to: replica, attaching)
            end.detour = detour
            return end
        }
    }

    fileprivate static func at(_ pointer: UnsafeRawPointer?) throws(TriremeError) -> HostHandle {
        try Callback.prepareToWait()
        return try withoutWaiting(at: pointer)
    }
    fileprivate static func withoutWaiting(at pointer: UnsafeRawPointer?) throws(TriremeError) -> HostHandle {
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
        trm_callback_watch_exit()
    }
}

@_cdecl("trireme_stop_host")
public func stopHost(_ pointer: UnsafeRawPointer?, _ timeout: UInt32, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in try HostHandle.at(pointer).stop(within: .milliseconds(timeout)) }
}

@_cdecl("trireme_host_free")
public func freeHost(_ pointer: UnsafeRawPointer?) {
    guard let pointer, (try? HostHandle.withoutWaiting(at: pointer))?.notices.isInChild == false else { return }
    let handle = Unmanaged<HostHandle>.fromOpaque(pointer)
    Callback.free(
        end: { handle.takeRetainedValue().end() }, leaveBehind: { handle.takeUnretainedValue().leaveBehind() })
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
        result.pointee = Unmanaged.passUnretained(try HostHandle.withoutWaiting(at: pointer).replica(of: Int(shard)))
            .toOpaque()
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

@_cdecl("trireme_serve_host_admin")
public func serveHostAdmin(
    _ pointer: UnsafeRawPointer?, _ address: UnsafePointer<CChar>?, _ port: UnsafeMutablePointer<UInt16>?,
    _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let found = try HostHandle.at(pointer).serveAdmin(on: text(address))
        port?.pointee = UInt16(found)
    }
}
