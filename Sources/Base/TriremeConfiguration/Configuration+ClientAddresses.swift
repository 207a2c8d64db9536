// Where a member listens for clients, and which of its addresses it names to them.

extension Configuration.Member {
    private static let clientAddressesMaximum: Int = 8

    /// One for each of ``clientAddresses``, and never none. No client can connect to a wildcard, so another address stands in for it.
    package var advertisedAddresses: [String] {
        let real = clientAddresses.filter { IPAddress($0)?.isAny != true }
        guard !clientAddresses.isEmpty else { return [address] }
        return clientAddresses.map { text in
            let named =
                real.contains(text)
                ? text : real.first { IPAddress($0)?.family == IPAddress(text)?.family } ?? real.first ?? address
            return IPAddress(named)?.description ?? named
        }
    }

    /// What to bind for ``clientAddresses`` and `others`. A wildcard covers the addresses of its kind, which then are only advertised, as behind NAT.
    package func listeningAddresses(and others: [String] = []) throws(TriremeError) -> [IPAddress] {
        var all: [IPAddress] = []
        for host in others + clientAddresses {
            do {
                for address in try IPAddress.all(of: host) where !all.contains(address) { all.append(address) }
            } catch {
                throw TriremeError(
                    .invalidConfiguration,
                    "clientAddresses has \"\(host)\", which this machine cannot look up (\(error.reason)): correct it, or write the address",
                    cause: error)
            }
        }
        return all.filter { address in address.isAny || !all.contains { $0.isAny && $0.family == address.family } }
    }

    func validateClientAddresses() throws(TriremeError) {
        guard clientAddresses.count <= Self.clientAddressesMaximum else {
            throw TriremeError(
                .invalidConfiguration,
                "members: member \(id) has \(clientAddresses.count) clientAddresses, and may have \(Self.clientAddressesMaximum): write 0.0.0.0 or :: for all of a kind"
            )
        }
        guard let wrong = clientAddresses.first(where: { IPAddress($0) == nil && !HostName.isValid($0) }) else {
            return
        }
        throw TriremeError(
            .invalidConfiguration,
            "members: member \(id) has \"\(wrong.prefix(100))\" in clientAddresses; an address or a host name is needed, without a port or brackets, such as 10.1.0.1 or fd00::1"
        )
    }
}
