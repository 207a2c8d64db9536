// The registers of a cluster on other hosts, for tasks (docs/coding/registers.md).
import TriremeAwaits

/// Reads and changes registers through one host, and goes on at the next address when that host fails. Any number of tasks may share it.
///
/// All calls are linearizable. After `outcomeUnknown` a change may have taken effect, or may still. After every other error it has none.
public final class RemoteRegisters: Sendable {
    private static let calls: Wire<RegisterCall> = TransactionCoding.wire()
    private static let replies: Wire<RegisterCall.Reply> = TransactionCoding.wire()

    private let thread: ClientThread

    /// Returns once a host has let the client in.
    ///
    /// - Parameter settings: its addresses are the `clientPort` of hosts, the nearest first. The client uses no others.
    /// - Throws: as ``RemoteCluster/init(_:)``.
    public init(_ settings: RemoteSettings) async throws(TriremeError) {
        var settings = settings
        settings.wantsRegisters = true
        thread = try await ClientThread(settings)
    }
    deinit { thread.post(.close(.zero, nil)) }

    /// Returns `nil` where there is no such register.
    public func read(_ name: String, timeout: Duration = .seconds(10)) async throws(TriremeError) -> Register? {
        let end = ContinuousClock.now + timeout
        while true {
            do { return try await call(name, .read, timeout: end - .now).register } catch {
                // Its connection has ended, and a read may be repeated.
                guard error.code == .outcomeUnknown else { throw error }
            }
        }
    }

    /// Sets or deletes a register if it still has a token. Otherwise the outcome has the register as it is.
    ///
    /// - Parameters:
    ///   - token: `nil` demands that the register does not exist.
    ///   - value: `nil` deletes it.
    public func compareAndSet(_ name: String, token: UInt64?, to value: [UInt8]?, timeout: Duration = .seconds(10))
        async throws(TriremeError) -> Register.Outcome
    {
        try Register.check(value ?? [])
        return try await call(name, .compareAndSet(token: token, value: value), timeout: timeout)
    }

    /// Ends the connection. Later calls throw `stopped`.
    public func close() async { await withCheckedContinuation { thread.post(.close(.zero, $0)) } }

    private func call(_ name: String, _ action: RegisterCall.Action, timeout: Duration) async throws(TriremeError)
        -> Register.Outcome
    {
        _ = try Register.name(name)
        // The host gives up a little earlier, so that its reason arrives.
        let bytes = Self.calls.encode(RegisterCall(name, action, timeout: timeout * 0.9))
        let strength: ReadStrength? = if case .read = action { .linearizable } else { nil }
        let reply = try await thread.call(ofRegisterReading: strength, timeout: timeout).reply(to: bytes, keeping: self)
            .reply
        switch try? Self.replies.decode(reply) {
        case .done(let outcome): return outcome
        case .failed(let code, let message): throw TriremeError(TriremeError.Code(code), message)
        case nil:
            throw TriremeError(
                strength == nil ? .outcomeUnknown : .network, "the host's reply does not decode: upgrade the client")
        }
    }
}
