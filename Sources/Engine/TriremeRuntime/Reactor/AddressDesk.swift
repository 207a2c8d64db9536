// Where the reactor meets the thread that looks up members' names (PROTOCOL §10, addresses).
import Synchronization
import TriremeCore
import TriremeTransport

/// What a member says of itself, as its own copy of the cluster's file has it.
public struct Introduction: Equatable, Sendable {
    public var hostName: String?
    public var adminAddress: String?
    /// Where remote clients reach it.
    public var clientAddress: String?
    public var respPort: UInt16?
    public var site: String?
    /// Whether its clients need users and TLS, in one word.
    public var access: String?

    public init(hostName: String? = nil, adminAddress: String? = nil) {
        self.hostName = hostName
        self.adminAddress = adminAddress
    }
    /// Three words, any of which may be empty, and then words with names. The reader checks them.
    init(_ bytes: [UInt8]) {
        let words = bytes.split(separator: UInt8(ascii: " "), omittingEmptySubsequences: false)
            .map { $0.isEmpty ? nil : String(decoding: $0, as: UTF8.self) }
        self.init(hostName: words[0], adminAddress: words.count > 1 ? words[1] : nil)
        if words.count > 2 { clientAddress = words[2] }
        for case let word? in words.dropFirst(3) {
            if word.hasPrefix("resp=") { respPort = UInt16(word.dropFirst(5)) }
            if word.hasPrefix("access=") { access = String(word.dropFirst(7)) }
            if word.hasPrefix("site=") { site = String(word.dropFirst(5)) }
        }
    }
    var bytes: [UInt8] {
        let named: String = [
            respPort.map { " resp=\($0)" }, site.map { " site=\($0)" }, access.map { " access=\($0)" },
        ].compactMap(\.self).joined()
        return Array("\(hostName ?? "") \(adminAddress ?? "") \(clientAddress ?? "")\(named)".utf8)
    }
}

public final class AddressDesk: Sendable {
    private struct State {
        var told = [[UInt8]](repeating: [], count: Limits.members)
        /// Where each member was reached when it said that.
        var addresses = InlineArray<16, IPAddress>(repeating: 0)
        var sought: [(member: ReplicaID, address: IPAddress)] = []
        var tellAt: UInt64 = 0
        var own: [UInt8]?
    }
    private static let everyNanoseconds: UInt64 = 1_000_000_000
    private let start: UInt32 = .random(in: .min ... .max)
    private let state: Mutex<State>

    init(_ own: Introduction) {
        state = Mutex(State(own: own == Introduction() ? nil : own.bytes))
    }

    /// From now on this member tells the others that admin address.
    public func announce(adminAddress: String) { changeOwn { $0.adminAddress = adminAddress } }
    /// From now on this member tells the others that address for remote clients.
    public func announce(clientAddress: String) { changeOwn { $0.clientAddress = clientAddress } }
    public func announce(access: String) { changeOwn { $0.access = access } }
    private func changeOwn(_ change: (inout Introduction) -> Void) {
        state.withLock { state in
            var own = Introduction(state.own ?? [])
            change(&own)
            // The last word differs after each start, so the others see news, and answer it.
            (state.own, state.tellAt) = (own.bytes + " \(start)".utf8, 0)
        }
    }

    /// What the machine at `address` has said.
    public func introduction(of member: Int, at address: IPAddress) -> Introduction {
        Introduction(state.withLock { $0.addresses[member] == address ? $0.told[member] : [] })
    }
    /// Has the reactor try a silent member at this address, too.
    public func seek(_ member: Int, at address: IPAddress) {
        state.withLock { $0.sought.append((ReplicaID(member), address)) }
    }

    /// The reactor's thread.
    func exchange(_ network: inout UDPNetwork, mayTell: Bool, now: UInt64) {
        let told = network.senders.introductions
        var addresses = InlineArray<16, IPAddress>(repeating: 0)
        for member in told.indices { addresses[member] = network.address(of: ReplicaID(member)) }
        let (sought, due) = state.withLock { state in
            // A member that has just started needs the addresses before its clients do.
            if state.told != told { state.tellAt = 0 }
            let isDue = mayTell && now >= state.tellAt
            if isDue { state.tellAt = now + Self.everyNanoseconds }
            (state.told, state.addresses) = (told, addresses)
            defer { state.sought = [] }
            return (state.sought, isDue ? state.own : nil)
        }
        for (member, address) in sought { network.seek(member, at: address) }
        if let due { due.withUnsafeBytes { network.multicast(.introduction, $0) } }
    }
}
