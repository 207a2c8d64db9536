// The registers of a cluster, as one of its hosts offers them (docs/coding/registers.md).

/// Small named values that any host can read and change. They have no leader, so no single death stops them.
///
/// ```swift
/// let lease = try await host.registers.read("leader")
/// let outcome = try await host.registers.compareAndSet("leader", token: lease?.token, to: Array("east".utf8))
/// ```
///
/// All calls are linearizable. After `outcomeUnknown` a change may have taken effect, or may still. After every other error it has none.
public struct HostRegisters: Sendable {
    fileprivate let host: ShardHost
    private var node: RegisterNode { host.local.base.registers }

    /// Returns `nil` where there is no such register.
    public func read(_ name: String, timeout: Duration = .seconds(10)) async throws(TriremeError) -> Register? {
        try await node.call(name, timeout: timeout, edit: nil).register
    }

    /// Sets or deletes a register if it still has a token. Otherwise the outcome has the register as it is.
    ///
    /// - Parameters:
    ///   - token: `nil` demands that the register does not exist.
    ///   - value: `nil` deletes it.
    public func compareAndSet(_ name: String, token: UInt64?, to value: [UInt8]?, timeout: Duration = .seconds(10))
        async throws(TriremeError) -> Register.Outcome
    {
        try await node.call(name, timeout: timeout, edit: try Register.comparison(token: token, value: value))
    }

    /// Changes a register by its present value, in one step. Hosts that contend for it take turns.
    ///
    /// - Parameter edit: must be quick and have no side effect, since it may run several times, also on a stale register.
    @discardableResult public func update(
        _ name: String, timeout: Duration = .seconds(10), _ edit: @escaping @Sendable (Register?) -> Register.Edit
    ) async throws(TriremeError) -> Register.Outcome {
        try await node.call(name, timeout: timeout, edit: edit)
    }

    /// Writes all registers to a new file. Name it `registers`, beside the backups of the shards. A cluster that has never used any writes none.
    /// Only ``ShardHost/backup(to:keyFile:pool:)`` takes the registers and the shards at one moment.
    ///
    /// - Parameter keyFile: encrypts the file, as it does the shards' backups.
    public func backup(to path: String, keyFile: String? = nil) async throws(TriremeError) {
        guard let contents = try await RegisterDuty(host.local.base).contentsForBackup(allowsStale: false) else {
            return
        }
        try await awayFromTasks {
            Result { () throws(TriremeError) in try RegisterBackup(path: path, keyFile: keyFile).write(contents) }
        }.get()
    }
}

extension ShardHost {
    /// The cluster's registers.
    public var registers: HostRegisters { HostRegisters(host: self) }
}

extension ServiceHost {
    /// The cluster's registers.
    public var registers: HostRegisters { raw.registers }
}
