// The connections of one port that have not authenticated, and which of them gives way.

/// The address with the most connections loses its oldest. To refuse the newest would let idle connections lock everybody out, and to
/// close the oldest of all would let one busy address do so.
package struct UnknownCallers<Connection> {
    private struct Entry {
        let id: ObjectIdentifier
        let arrival: UInt64
        let connection: Connection
    }

    private let maximum: Int
    /// The oldest comes first. No list is empty.
    private var byAddress: [String: [Entry]] = [:]
    private var addresses: [ObjectIdentifier: String] = [:]
    private var arrivals: UInt64 = 0

    package init(maximum: Int) { self.maximum = maximum }

    package var connections: [Connection] { byAddress.values.flatMap { $0.map(\.connection) } }

    /// Returns the connection that has lost its place. The caller closes it.
    package mutating func add(_ connection: Connection, id: ObjectIdentifier, from address: String?) -> Connection? {
        arrivals += 1
        addresses[id] = address ?? ""
        byAddress[address ?? "", default: []].append(Entry(id: id, arrival: arrivals, connection: connection))
        guard addresses.count > maximum else { return nil }
        let longest = byAddress.values.max { ($0.count, $1[0].arrival) < ($1.count, $0[0].arrival) }
        guard let loser = longest?.first else { return nil }
        remove(loser.id)
        return loser.connection
    }

    package mutating func remove(_ id: ObjectIdentifier) {
        guard let address = addresses.removeValue(forKey: id) else { return }
        byAddress[address]?.removeAll { $0.id == id }
        if byAddress[address]?.isEmpty == true { byAddress[address] = nil }
    }
}
