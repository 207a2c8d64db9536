// Members' host names become addresses when a replica starts.
import Glibc

extension Configuration {
    /// The addresses that are written as numbers decide the family. Where all members have names, an IPv6 group does.
    /// `nil`: the names decide, and IPv4 comes first.
    private var usesV6: Bool? {
        members.lazy.compactMap { IPAddress($0.address) }.first?.isV6
            ?? (IPAddress(group.address)?.isV6 == true ? true : nil)
    }
    package var prefersV6: Bool { usesV6 == true }

    /// The one address of a member's name or number, in this cluster's family; `nil` where it has none now. It may take seconds.
    package func address(of host: String) -> IPAddress? { try? HostName.onlyAddress(host, "", Self.lookUp(v6: usesV6)) }

    /// A name that has only the other family counts as unknown, since its record may still be on its way.
    private static func lookUp(v6: Bool?, by other: HostName.LookUp? = nil) -> HostName.LookUp {
        { (name) throws(HostName.Failure) in
            let found: [IPAddress]
            if let other { found = try other(name) } else { found = try IPAddress.all(of: name, prefersV6: v6 == true) }
            guard let v6, let first = found.first, first.isV6 != v6 else { return found }
            throw HostName.Failure("it has only \(first), and the cluster uses \(v6 ? "IPv6" : "IPv4")")
        }
    }

    /// Waits until the name of the member that starts can be looked up. A pod gets its DNS record only after it has started.
    /// It gives up after two minutes, or when `goesOn` says no. The start then fails with the reason.
    package func awaitOwnName(of id: Int, tell: (String) -> Void, goesOn: () -> Bool = { true }) {
        guard let name = member(id)?.address, HostName.isNeeded(name), HostName.isValid(name) else { return }
        let end: ContinuousClock.Instant = .now + .seconds(120)
        var hasTold: Bool = false
        while .now < end, goesOn() {
            do {
                _ = try IPAddress.all(of: name, prefersV6: prefersV6)
                return
            } catch {
                if !exchange(&hasTold, with: true) {
                    tell(
                        "members: this machine cannot look up \"\(name)\", its own address (\(error.reason)), so it waits up to two minutes for that name; if the name is wrong, correct it"
                            + (usesV6 == nil
                                ? ", and if it has only an IPv6 address, set group.address to ff15::1:0" : "")
                    )
                }
            }
            usleep(250_000)
        }
    }

    /// The same configuration with an address wherever a member has a host name. Asks the machine's resolver (`/etc/hosts`,
    /// DNS), so it may take seconds; without host names it costs nothing.
    /// - Parameter replica: the one that starts. Names of other members that this machine cannot look up then stay names.
    /// - Parameter lookUp: a name's addresses; throws a reason in words. `nil`: the resolver.
    /// - Throws: ``TriremeError/Code/invalidConfiguration`` for a name that does not lead to one address which every member can use.
    package func resolved(
        for replica: Int? = nil, _ lookUp: HostName.LookUp? = nil
    ) throws(TriremeError) -> Configuration {
        guard members.contains(where: { HostName.isNeeded($0.address) || HostName.isNeeded($0.formerAddress) }) else {
            return self
        }
        try validate()
        var resolved = self
        let own: String? = replica.flatMap(member)?.address
        let v6: Bool? = usesV6 ?? own.flatMap { try? Self.lookUp(v6: nil, by: lookUp)($0).first?.isV6 }
        // In words, so that all places for one name get one answer.
        var known: [String: String] = [:]
        for (index, member) in members.enumerated() {
            for (setting, name) in [("address", member.address), ("formerAddress", member.formerAddress)] {
                guard let name, HostName.isNeeded(name), known[name] == nil else { continue }
                do {
                    known[name] = try HostName.onlyAddress(
                        name, "members: member \(member.id) has \(setting) \"\(name)\"", Self.lookUp(v6: v6, by: lookUp)
                    ).description
                } catch {
                    let isNeeded = replica == nil || (member.id == replica && setting == "address")
                    guard !isNeeded, error.cause is HostName.Failure else { throw error }
                }
            }
            resolved.members[index].address = known[member.address] ?? member.address
            resolved.members[index].formerAddress = member.formerAddress.map { known[$0] ?? $0 }
        }
        try resolved.checkLoopback(known)
        // Two names may be one machine.
        try resolved.validate()
        return resolved
    }

    /// Many systems give their own name an address such as 127.0.1.1, where no other machine finds them.
    private func checkLoopback(_ known: [String: String]) throws(TriremeError) {
        func isLoopback(_ address: String) -> Bool { IPAddress.isLoopback(address) }
        guard members.contains(where: { !isLoopback($0.address) && !HostName.isNeeded($0.address) }) else { return }
        for (name, address) in known.sorted(by: { $0.key < $1.key }) where isLoopback(address) {
            throw TriremeError(
                .invalidConfiguration,
                "members: \"\(name)\" is \(address) on this machine, where the other members do not reach it: give it its address in "
                    + "the network in /etc/hosts, or write that address", cause: PassingCause())
        }
    }
}

/// A machine's name, as a configuration may have it in place of an address.
package enum HostName {
    package typealias LookUp = (String) throws(Failure) -> [IPAddress]

    /// Why a name was not found, in the resolver's words.
    package struct Failure: Error {
        package var reason: String
        package init(_ reason: String) { self.reason = reason }
    }

    /// Labels of letters, digits, `-` and `_` with points between; the last one is no number, so that a mistyped address is no name.
    package static func isValid(_ text: String) -> Bool {
        let labels = text.split(separator: ".", omittingEmptySubsequences: false)
        guard text.utf8.count <= 253, let last = labels.last, !last.utf8.allSatisfy({ (48...57).contains($0) }) else {
            return false
        }
        return labels.allSatisfy { label in
            (1...63).contains(label.utf8.count) && label.first != "-" && label.last != "-"
                && label.utf8.allSatisfy { byte in
                    switch byte {
                    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                        UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "_"):
                        true
                    default: false
                    }
                }
        }
    }

    /// The one address that a member is reached at.
    ///
    /// - Parameter subject: what the name belongs to, as a refusal begins.
    package static func onlyAddress(
        _ name: String, _ subject: String, prefersV6: Bool = false, _ lookUp: LookUp? = nil
    ) throws(TriremeError) -> IPAddress {
        if let address = IPAddress(name) { return address }
        let found: [IPAddress]
        do {
            if let lookUp {
                found = try lookUp(name)
            } else {
                found = try IPAddress.all(of: name, prefersV6: prefersV6)
            }
        } catch {
            throw TriremeError(
                .invalidConfiguration,
                "\(subject), which this machine cannot look up (\(error.reason)): correct it, add it to /etc/hosts or the DNS, or "
                    + "write the address", cause: error)
        }
        guard let first = found.first else {
            throw TriremeError(
                .invalidConfiguration,
                "\(subject), which has no address: add one to /etc/hosts or the DNS, or write the address",
                cause: PassingCause())
        }
        // Each replica might take another one.
        guard found.count == 1 else {
            let list = found.map(\.description).joined(separator: ", ")
            throw TriremeError(
                .invalidConfiguration,
                "\(subject), which has \(found.count) \(first.isV6 ? "IPv6" : "IPv4") addresses (\(list)): write the one that the other members reach it at",
                cause: PassingCause()
            )
        }
        return first
    }

    /// The kernel refuses to connect a socket to such an address. Nothing is sent.
    package static func isBroadcast(_ address: IPAddress) -> Bool {
        guard !address.isV6 else { return false }
        let probe = socket(AF_INET, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        defer { close(probe) }
        return address.withSocketAddress(port: 9) { connect(probe, $0, $1) == 0 ? 0 : errno } == EACCES
    }

    package static func isNeeded(_ address: String?) -> Bool { address.map { IPAddress($0) == nil } ?? false }
}
