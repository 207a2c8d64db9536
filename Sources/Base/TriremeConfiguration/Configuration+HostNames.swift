// Members' host names become IPv4 addresses when a replica starts.
import Glibc

extension Configuration {
    /// The same configuration with an IPv4 address wherever a member has a host name. Asks the machine's resolver (`/etc/hosts`,
    /// DNS), so it may take seconds; without host names it costs nothing.
    /// - Parameter replica: the one that starts. Names of other members that this machine cannot look up then stay names.
    /// - Parameter lookUp: a name's IPv4 addresses; throws a reason in words.
    /// - Throws: ``TriremeError/Code/invalidConfiguration`` for a name that does not lead to one address which every member can use.
    package func resolved(
        for replica: Int? = nil, _ lookUp: (String) throws(HostName.Failure) -> [UInt32] = HostName.addresses
    ) throws(TriremeError) -> Configuration {
        guard members.contains(where: { HostName.isNeeded($0.address) || HostName.isNeeded($0.formerAddress) }) else {
            return self
        }
        try validate()
        var resolved = self
        // In words, so that all places for one name get one answer.
        var known: [String: String] = [:]
        for (index, member) in members.enumerated() {
            for (setting, name) in [("address", member.address), ("formerAddress", member.formerAddress)] {
                guard let name, HostName.isNeeded(name), known[name] == nil else { continue }
                do {
                    known[name] = IPv4.description(
                        try HostName.onlyAddress(
                            name, "members: member \(member.id) has \(setting) \"\(name)\"", lookUp))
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
        func isLoopback(_ address: String) -> Bool { address.hasPrefix("127.") }
        guard members.contains(where: { !isLoopback($0.address) && !HostName.isNeeded($0.address) }) else { return }
        for (name, address) in known.sorted(by: { $0.key < $1.key }) where isLoopback(address) {
            throw TriremeError(
                .invalidConfiguration,
                "members: \"\(name)\" is \(address) on this machine, where the other members do not reach it: give it its address in "
                    + "the network in /etc/hosts, or write that address", cause: PassingCause())
        }
    }
}

/// A machine's name, as a configuration may have it in place of an IPv4 address.
package enum HostName {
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
        _ name: String, _ subject: String, _ lookUp: (String) throws(Failure) -> [UInt32] = addresses
    ) throws(TriremeError) -> UInt32 {
        if let address = IPv4.parse(name) { return address }
        let found: [UInt32]
        do {
            found = try lookUp(name)
        } catch {
            throw TriremeError(
                .invalidConfiguration,
                "\(subject), which this machine cannot look up (\(error.reason)): correct it, add it to /etc/hosts or the DNS, or "
                    + "write the IPv4 address", cause: error)
        }
        guard let first = found.first else {
            throw TriremeError(
                .invalidConfiguration,
                "\(subject), which has no IPv4 address: add one to /etc/hosts or the DNS, or write the address",
                cause: PassingCause())
        }
        // Each replica might take another one.
        guard found.count == 1 else {
            let list = found.map(IPv4.description).joined(separator: ", ")
            throw TriremeError(
                .invalidConfiguration,
                "\(subject), which has \(found.count) IPv4 addresses (\(list)): write the one that the other members reach it at",
                cause: PassingCause()
            )
        }
        return first
    }

    /// The kernel refuses to connect a socket to such an address. Nothing is sent.
    package static func isBroadcast(_ address: UInt32) -> Bool {
        let probe = socket(AF_INET, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        defer { close(probe) }
        var target = sockaddr_in()
        (target.sin_family, target.sin_port, target.sin_addr.s_addr) = (sa_family_t(AF_INET), 9, address.bigEndian)
        return withUnsafeBytes(of: &target) {
            connect(probe, $0.baseAddress!.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count)) != 0
                && errno == EACCES
        }
    }

    package static func isNeeded(_ address: String?) -> Bool { address.map { IPv4.parse($0) == nil } ?? false }

    /// A name's IPv4 addresses, each once, as the machine's resolver knows them.
    package static func addresses(_ name: String) throws(Failure) -> [UInt32] {
        var hints = addrinfo()
        hints.ai_family = AF_INET
        hints.ai_socktype = Int32(SOCK_DGRAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        let status = getaddrinfo(name, nil, &hints, &list)
        guard status == 0 else {
            throw Failure(
                status == EAI_SYSTEM ? String(cString: strerror(errno)) : String(cString: gai_strerror(status)))
        }
        defer { freeaddrinfo(list) }
        var found: [UInt32] = []
        var next = list
        while let entry = next {
            next = entry.pointee.ai_next
            guard entry.pointee.ai_family == AF_INET, let address = entry.pointee.ai_addr else { continue }
            let number = UInt32(
                bigEndian: UnsafeRawPointer(address).loadUnaligned(as: sockaddr_in.self).sin_addr.s_addr)
            if !found.contains(number) { found.append(number) }
        }
        return found
    }
}
